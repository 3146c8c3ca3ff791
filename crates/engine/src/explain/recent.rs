//! What the last events of a history say.

use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{HistoryEvent, MarkerRecordedEventAttributes};

use crate::ids::EventId;
use crate::machine::error;
use crate::time::Timestamp;

/// A signal that a workflow has received or sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signal {
    pub name: String,
    pub time: Timestamp,
    pub event_id: EventId,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recent {
    /// The last signal that it has received.
    pub signal: Option<Signal>,
    /// The signal for which its code was to run again, if it has not completed a workflow task since.
    pub unhandled: Option<Signal>,
    /// The last signal that it has sent, and to which workflow, if it has received none since.
    pub sent: Option<(Signal, String)>,
    /// The activity or child that ended last, if it has failed.
    pub failed: Option<Failed>,
}

/// A step that has failed. The server does not try it again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    /// "the activity", "the local activity" or "its child"
    pub what: &'static str,
    pub name: String,
    pub error: String,
}

impl Recent {
    /// Reads the last events of a history, the latest last.
    pub fn read(events: &[HistoryEvent]) -> Self {
        let latest_first = || events.iter().rev();
        let signal = latest_first().find_map(received);
        let is_later = |(sent, _): &(Signal, String)| {
            signal.as_ref().is_none_or(|received| received.event_id < sent.event_id)
        };
        Self {
            unhandled: unhandled(events),
            sent: latest_first().find_map(sent).filter(is_later),
            failed: latest_first().find_map(|event| ended(event, events)).flatten(),
            signal,
        }
    }
}

fn signal(name: &str, event: &HistoryEvent) -> Signal {
    let time = event.event_time.as_ref().map(Timestamp::from_proto).unwrap_or_default();
    Signal { name: name.to_owned(), time, event_id: event.event_id }
}

fn received(event: &HistoryEvent) -> Option<Signal> {
    match event.attributes.as_ref()? {
        Attributes::WorkflowExecutionSignaledEventAttributes(received) => {
            Some(signal(&received.signal_name, event))
        }
        _ => None,
    }
}

fn sent(event: &HistoryEvent) -> Option<(Signal, String)> {
    match event.attributes.as_ref()? {
        Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(sent) => {
            let to = sent.workflow_execution.clone().unwrap_or_default().workflow_id;
            Some((signal(&sent.signal_name, event), to))
        }
        _ => None,
    }
}

fn unhandled(events: &[HistoryEvent]) -> Option<Signal> {
    let is = |event: &HistoryEvent, kind: EventType| event.event_type() == kind;
    let completed = events.iter().rposition(|it| is(it, EventType::WorkflowTaskCompleted))?;
    let news = events.get(completed + 1..)?;
    let scheduled = news.iter().position(|it| is(it, EventType::WorkflowTaskScheduled))?;
    // The event just before a workflow task is the reason for it.
    received(news.get(scheduled.checked_sub(1)?)?)
}

/// `None` if nothing ended with this event, `Some(None)` if it succeeded.
fn ended(event: &HistoryEvent, events: &[HistoryEvent]) -> Option<Option<Failed>> {
    let activity = |scheduled: EventId, failure: &Option<Failure>| {
        let scheduled = events.iter().find(|event| event.event_id == scheduled)?;
        match scheduled.attributes.as_ref()? {
            Attributes::ActivityTaskScheduledEventAttributes(a) => {
                let name = a.activity_type.clone().unwrap_or_default().name;
                let error = error::summary(failure.as_ref()?);
                Some(Failed { what: "the activity", name, error })
            }
            _ => None,
        }
    };
    Some(match event.attributes.as_ref()? {
        Attributes::ActivityTaskCompletedEventAttributes(_)
        | Attributes::ChildWorkflowExecutionCompletedEventAttributes(_) => None,
        Attributes::ActivityTaskFailedEventAttributes(a) => {
            activity(a.scheduled_event_id, &a.failure)
        }
        Attributes::ActivityTaskTimedOutEventAttributes(a) => {
            activity(a.scheduled_event_id, &a.failure)
        }
        Attributes::ChildWorkflowExecutionFailedEventAttributes(a) => {
            let name = a.workflow_execution.clone().unwrap_or_default().workflow_id;
            let error = error::summary(a.failure.as_ref()?);
            Some(Failed { what: "its child", name, error })
        }
        // TypeScript, Python, .NET, Ruby and Rust share the first name; Go, Java and PHP the second one.
        Attributes::MarkerRecordedEventAttributes(marker)
            if matches!(&*marker.marker_name, "core_local_activity" | "LocalActivity") =>
        {
            marker.failure.as_ref().map(|failure| Failed {
                what: "the local activity",
                name: local_activity(marker).unwrap_or_else(|| "?".to_owned()),
                error: error::summary(failure),
            })
        }
        _ => return None,
    })
}

/// The type of a local activity, unless it is encrypted.
fn local_activity(marker: &MarkerRecordedEventAttributes) -> Option<String> {
    let places = [("data", "/activity_type"), ("data", "/ActivityType"), ("type", "")];
    places.into_iter().find_map(|(detail, path)| {
        let payload = marker.details.get(detail)?.payloads.first()?;
        let value: serde_json::Value = crate::json_tree::parse(&payload.data).ok()?;
        Some(value.pointer(path)?.as_str()?.to_owned())
    })
}
