//! The small SDK, `steadfast-workflows`: its errors, its warnings, and the ids of its timers.
//! Its stack frames are those of TypeScript.

use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, MarkerRecordedEventAttributes};
use proto::temporal::api::sdk::v1::WorkflowTaskCompletedMetadata;
use serde_json::Value;

use crate::marker::fact;
use crate::said::Phrases;
use crate::{Sdk, USUAL};

/// The source of its failures, and its name in the metadata of a workflow task.
pub const NAME: &str = "steadfast-workflows";
/// The signal with which a worker causes a workflow task. The workflow's code never sees it.
pub const WAKE_SIGNAL: &str = "__steadfast_wake";

pub(crate) const SDK: Sdk = Sdk {
    source: NAME,
    phrases: Phrases {
        mismatch: &["the workflow's code has changed: call "],
        before_step: &[
            " was step \"",
            " was activity \"",
            " was child \"",
            " is now step \"",
            " is now activity \"",
            " is now child \"",
        ],
        unknown_workflow: &["the worker has no workflow \""],
        unknown_activity: &["the worker has no activity \""],
        ..Phrases::NONE
    },
    ..USUAL
};

/// The sticky queue of a worker, whose identity is `PID@HOST#QUEUE`. `None` for the identities of other SDKs.
pub fn sticky_queue_in(identity: &str) -> Option<&str> {
    const QUEUE_DIGITS: usize = 12;
    let ((pid, _), (_, queue)) = (identity.split_once('@')?, identity.rsplit_once('#')?);
    let is_queue =
        queue.len() == QUEUE_DIGITS && queue.bytes().all(|digit| digit.is_ascii_hexdigit());
    (is_queue && pid.parse::<u32>().is_ok()).then_some(queue)
}

/// What a timer is for, by its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer<'i> {
    /// `3-retry-2-charge`: the pause after attempt 2 of call 3. The name of the step may be cut, or empty.
    Retry { call: u32, attempt: i32, step: &'i str },
    /// `4-sleep`
    Sleep,
    /// `5-signal-approve`: the timeout of the wait for a signal.
    Signal(&'i str),
    /// `6-until`: the timeout of the wait for a condition.
    Until,
}

impl<'i> Timer<'i> {
    /// `None` for the timers of other SDKs.
    pub fn read(id: &'i str) -> Option<Self> {
        let (call, rest) = id.split_once('-')?;
        let call = call.parse().ok()?;
        match rest.split_once('-') {
            None if rest == "until" => Some(Self::Until),
            None => (rest == "sleep").then_some(Self::Sleep),
            Some(("signal", name)) => Some(Self::Signal(name)),
            Some(("retry", rest)) => {
                let (attempt, step) = rest.split_once('-').unwrap_or((rest, ""));
                let attempt = attempt.parse().ok().filter(|it| (1..i32::MAX).contains(it))?;
                Some(Self::Retry { call, attempt, step })
            }
            Some(_) => None,
        }
    }
}

/// Whether an event ends a workflow task that this SDK has run.
pub fn has_completed(event: &HistoryEvent) -> bool {
    let Some(Attributes::WorkflowTaskCompletedEventAttributes(task)) = &event.attributes else {
        return false;
    };
    is_named_in(task.sdk_metadata.as_ref())
}

/// Whether this SDK has sent the completion that has this metadata.
pub fn is_named_in(metadata: Option<&WorkflowTaskCompletedMetadata>) -> bool {
    metadata.is_some_and(|sdk| sdk.sdk_name == NAME)
}

/// Whether the run of a completion with this metadata has edition 2, whose flag is its number.
pub fn has_edition_2(metadata: Option<&WorkflowTaskCompletedMetadata>) -> bool {
    is_named_in(metadata) && metadata.is_some_and(|sdk| sdk.lang_used_flags.contains(&2))
}

/// What a marker says that is no [attempt of a step](crate::step::Marker).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// Something has gone wrong without failing the run. This is the message.
    Warning(String),
    /// The run takes the new code of the patch with this name.
    Patch(String),
    /// Only a replay needs it.
    Internal,
}

impl Note {
    pub fn read(marker: &MarkerRecordedEventAttributes) -> Option<Self> {
        let text = |place| match fact(marker, place) {
            Some(Value::String(text)) => text,
            _ => "(not readable)".to_owned(),
        };
        match marker.marker_name.as_str() {
            "steadfast-warning" => Some(Self::Warning(text(("warning", "/message")))),
            "steadfast-patch" => Some(Self::Patch(text(("patch", "")))),
            "steadfast-cancellation" | "steadfast-kept-signal" => Some(Self::Internal),
            _ => None,
        }
    }
}

/// Whether an event only serves the SDK, and says nothing to the workflow's author.
pub fn is_internal(event: &HistoryEvent) -> bool {
    match &event.attributes {
        Some(Attributes::MarkerRecordedEventAttributes(marker)) => {
            Note::read(marker) == Some(Note::Internal)
        }
        Some(Attributes::WorkflowExecutionSignaledEventAttributes(signal)) => {
            signal.signal_name == WAKE_SIGNAL
        }
        _ => false,
    }
}

/// The names in `Unread signals: "aprove" (2), "stop" (1)`, from an answer to the metadata query.
/// `None` for a worker that does not report them. Such a worker lists no queries either.
pub fn unread_signals(metadata: &Value) -> Option<Vec<String>> {
    let details = metadata["currentDetails"].as_str().unwrap_or_default();
    let Some(mut rest) = details.lines().find_map(|line| line.strip_prefix("Unread signals: "))
    else {
        return metadata["definition"]["queryDefinitions"].is_array().then(Vec::new);
    };
    let mut names = Vec::new();
    while let Some((name, after)) = rest.find('"').and_then(|at| split_name(&rest[at..])) {
        names.push(name);
        rest = after;
    }
    Some(names)
}

/// The JSON string with which a text begins, and what follows it.
fn split_name(text: &str) -> Option<(String, &str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let name = values.next()?.ok()?;
    Some((name, text.get(values.byte_offset()..)?))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    Step,
    Activity,
    Child,
}

/// A call of the workflow's code that has failed for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCall {
    pub kind: CallKind,
    /// For a child, this is its workflow id.
    pub name: String,
}

impl FailedCall {
    /// Reads the link of a failure that says `step "charge" failed…`, or the same of an activity
    /// or a child. The name is JSON.
    pub fn read(link: &Failure) -> Option<Self> {
        const FORMS: [(CallKind, &str, &str); 3] = [
            (CallKind::Step, "StepError", "step "),
            (CallKind::Activity, "ActivityError", "activity "),
            (CallKind::Child, "ChildError", "child workflow "),
        ];
        let (kind, _, before) = FORMS.into_iter().find(|(_, error, _)| is_of_type(link, error))?;
        let (name, _) = split_name(link.message.strip_prefix(before)?)?;
        Some(Self { kind, name })
    }
}

/// The reasons for a failed workflow task that the server tells apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The code has called two steps with the same name.
    DuplicateStep,
    /// The worker lacks the workflow, or its code or its SDK does not fit the history.
    Deployment,
    /// The worker holds the run back, because the server would soon terminate it.
    HistoryLimit,
    /// Workers have died in this run again and again.
    CrashLoop,
}

impl Fault {
    pub fn read(link: &Failure) -> Option<Self> {
        const TYPES: [(Fault, &str); 6] = [
            (Fault::DuplicateStep, "DuplicateStep"),
            (Fault::Deployment, "UnknownWorkflow"),
            (Fault::Deployment, "ChangedCode"),
            (Fault::Deployment, "UnknownMarker"),
            (Fault::HistoryLimit, "HistoryLimit"),
            (Fault::CrashLoop, "CrashLoop"),
        ];
        TYPES.into_iter().find_map(|(fault, kind)| is_of_type(link, kind).then_some(fault))
    }
}

fn is_of_type(link: &Failure, kind: &str) -> bool {
    let Some(FailureInfo::ApplicationFailureInfo(info)) = &link.failure_info else { return false };
    link.source == NAME && info.r#type == kind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_signals_can_have_any_name() {
        let details = r#"Unread signals: "aprove" (2), "ä \"b\", (1)" (1), "cu"#;
        let names = unread_signals(&serde_json::json!({ "currentDetails": details }));
        assert_eq!(names.unwrap(), ["aprove", r#"ä "b", (1)"#]);
        let all_read = serde_json::json!({ "definition": { "queryDefinitions": [] } });
        assert_eq!(unread_signals(&all_read), Some(Vec::new()));
        assert_eq!(unread_signals(&serde_json::json!({ "definition": {} })), None);
    }

    #[test]
    fn the_id_of_a_timer_says_what_it_is_for() {
        let retry = |attempt, step| Some(Timer::Retry { call: 3, attempt, step });
        assert_eq!(Timer::read("3-retry-2"), retry(2, ""));
        assert_eq!(Timer::read("3-retry-12-send-mail"), retry(12, "send-mail"));
        assert_eq!(Timer::read("6-until"), Some(Timer::Until));
        assert_eq!(Timer::read("4-sleep"), Some(Timer::Sleep));
        assert_eq!(Timer::read("5-signal-go-on"), Some(Timer::Signal("go-on")));
        for other in [
            "",
            "7",
            "-",
            "a-sleep",
            "4-sleep-1",
            "3-retry-",
            "3-retry-0",
            "3-retry--1",
            "3-retry-2147483647",
        ] {
            assert_eq!(Timer::read(other), None, "{other}");
        }
    }
}
