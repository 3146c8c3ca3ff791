//! What the last events of a history say.

use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use sdks::marker::LocalActivity;
use sdks::{failure, session};

use crate::values::ids::EventId;
use crate::values::time::Timestamp;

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
    /// Whether it has opened or ended a session.
    pub has_session: bool,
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
        let has_session = events.iter().any(is_of_session);
        let is_own = |signal: &Signal| !(has_session && session::is_session_id(&signal.name));
        let signal = latest_first().filter_map(received).find(is_own);
        let is_later = |(sent, _): &(Signal, String)| {
            signal.as_ref().is_none_or(|received| received.event_id < sent.event_id)
        };
        Self {
            unhandled: unhandled(events),
            sent: latest_first().find_map(sent).filter(is_later),
            failed: latest_first().find_map(|event| ended(event, events)).flatten(),
            signal,
            has_session,
        }
    }
}

fn is_of_session(event: &HistoryEvent) -> bool {
    let Some(Attributes::ActivityTaskScheduledEventAttributes(scheduled)) = &event.attributes
    else {
        return false;
    };
    scheduled.activity_type.as_ref().is_some_and(|kind| session::is_internal_activity(&kind.name))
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
                let error = failure::summary(failure.as_ref()?);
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
            let error = failure::summary(a.failure.as_ref()?);
            Some(Failed { what: "its child", name, error })
        }
        Attributes::MarkerRecordedEventAttributes(marker) => {
            let name = LocalActivity::read(marker)?.name.unwrap_or_else(|| "?".to_owned());
            let error = marker.failure.as_ref().map(failure::summary);
            error.map(|error| Failed { what: "the local activity", name, error })
        }
        _ => return None,
    })
}
