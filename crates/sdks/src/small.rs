//! The small SDK, `steadfast-workflows`: its errors, and the ids of its timers. Its stack frames are those of TypeScript.

use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;

use crate::said::Phrases;
use crate::{Sdk, USUAL};

/// The source of its failures, and its name in the metadata of a workflow task.
pub const NAME: &str = "steadfast-workflows";

pub(crate) const SDK: Sdk = Sdk {
    source: NAME,
    phrases: Phrases {
        mismatch: &["the workflow's code has changed: call "],
        before_step: &[
            " was step \"",
            " was activity \"",
            " is now step \"",
            " is now activity \"",
        ],
        unknown_workflow: &["the worker has no workflow \""],
        ..Phrases::NONE
    },
    ..USUAL
};

/// What a timer is for, by its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer<'i> {
    /// `3-retry-2-charge`: the pause after attempt 2 of call 3. The name of the step may be cut, or empty.
    Retry { call: u32, attempt: i32, step: &'i str },
    /// `4-sleep`
    Sleep,
    /// `5-signal-approve`: the timeout of the wait for a signal.
    Signal(&'i str),
}

impl<'i> Timer<'i> {
    /// `None` for the timers of other SDKs.
    pub fn read(id: &'i str) -> Option<Self> {
        let (call, rest) = id.split_once('-')?;
        let call = call.parse().ok()?;
        match rest.split_once('-') {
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
    task.sdk_metadata.as_ref().is_some_and(|sdk| sdk.sdk_name == NAME)
}

/// A call of the workflow's code that has failed for good.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCall {
    /// Otherwise it is an activity.
    pub is_step: bool,
    pub name: String,
}

impl FailedCall {
    /// Reads the link of a failure that says `step "charge" failed…`, or the same of an activity. The name is JSON.
    pub fn read(link: &Failure) -> Option<Self> {
        let is_step = is_of_type(link, "StepError");
        let before = if is_step { "step " } else { "activity " };
        let rest = link
            .message
            .strip_prefix(before)
            .filter(|_| is_step || is_of_type(link, "ActivityError"))?;
        let name = serde_json::Deserializer::from_str(rest).into_iter().next()?.ok()?;
        Some(Self { is_step, name })
    }
}

/// Whether the code has called two steps with the same name.
pub fn is_duplicate_step(link: &Failure) -> bool {
    is_of_type(link, "DuplicateStep")
}

fn is_of_type(link: &Failure, kind: &str) -> bool {
    let Some(FailureInfo::ApplicationFailureInfo(info)) = &link.failure_info else { return false };
    link.source == NAME && info.r#type == kind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_timer_says_what_it_is_for() {
        let retry = |attempt, step| Some(Timer::Retry { call: 3, attempt, step });
        assert_eq!(Timer::read("3-retry-2"), retry(2, ""));
        assert_eq!(Timer::read("3-retry-12-send-mail"), retry(12, "send-mail"));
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
