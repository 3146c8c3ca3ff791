//! Checks the history of one run.

use std::collections::{BTreeMap, BTreeSet};

use proto::temporal::api::enums::v1::EventType as T;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;

/// The state of a task, activity, timer or another thing with a beginning and an end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Open,
    /// The id of the event that started it.
    Started(i64),
    Closed,
}

/// Why an event does not fit those before it.
#[derive(Debug, thiserror::Error)]
enum OrderError {
    #[error("follows something that was never begun")]
    NeverBegun,
    #[error("follows something that has ended")]
    HasEnded,
    #[error("starts something again")]
    StartedAgain,
    #[error("names a wrong started event")]
    WrongStart,
    #[error("accepts an update again")]
    AcceptedAgain,
    #[error("completes an update again")]
    CompletedAgain,
    #[error("completes an update that was not accepted")]
    NotAccepted,
}

#[derive(Debug, Default)]
struct Reader {
    problems: Vec<String>,
    /// What events have begun: by the id of the event, its type, and the present state.
    stages: BTreeMap<i64, (T, Stage)>,
    completed_tasks: BTreeSet<i64>,
    /// When each timer may fire, in ns since the epoch.
    due: BTreeMap<i64, i128>,
    /// Updates by id, and whether they have completed.
    updates: BTreeMap<String, bool>,
    signals: BTreeSet<String>,
    closed: bool,
}

/// Returns all problems of a complete history.
pub fn check(events: &[HistoryEvent]) -> Vec<String> {
    let mut reader = Reader::default();
    let mut task_id = i64::MIN;
    for (expected, event) in (1_i64..).zip(events) {
        if event.event_id != expected {
            reader.problem(event, &format!("is in the place of event {expected}"));
            return reader.problems;
        }
        if event.task_id <= task_id {
            reader.problem(event, "has a task id that is not above the previous one");
        }
        task_id = event.task_id;
        if (event.event_type() == T::WorkflowExecutionStarted) != (expected == 1) {
            reader.problem(
                event,
                "is a start that is not the first event, or a first event that is not a start",
            );
        }
        if reader.closed {
            reader.problem(event, "comes after the close event");
        }
        reader.read(event);
    }
    reader.problems
}

impl Reader {
    fn problem(&mut self, event: &HistoryEvent, text: &str) {
        let kind = event.event_type().as_str_name().trim_start_matches("EVENT_TYPE_");
        self.problems.push(format!("event {} ({kind}) {text}", event.event_id));
    }

    fn read(&mut self, event: &HistoryEvent) {
        let Some(attributes) = &event.attributes else {
            return self.problem(event, "has no attributes");
        };
        let (id, kind) = (event.event_id, event.event_type());
        // The event of a command names a completed workflow task. An answer to a command names the command's event.
        let command = attributes.initiated_event_id().or(attributes.requested_event_id());
        let task = attributes.workflow_task_completed_event_id().filter(|_| command.is_none());
        if task.is_some_and(|task| !self.completed_tasks.contains(&task)) {
            self.problem(event, "names no completed workflow task");
        }
        match kind {
            T::WorkflowTaskScheduled => {
                let is_pending = |(kind, stage): &(T, Stage)| {
                    *kind == T::WorkflowTaskScheduled && *stage != Stage::Closed
                };
                if self.stages.values().any(is_pending) {
                    self.problem(event, "is scheduled while another workflow task is pending");
                }
                self.stages.insert(id, (kind, Stage::Open));
            }
            T::ActivityTaskScheduled
            | T::TimerStarted
            | T::StartChildWorkflowExecutionInitiated
            | T::SignalExternalWorkflowExecutionInitiated
            | T::RequestCancelExternalWorkflowExecutionInitiated
            | T::NexusOperationScheduled => drop(self.stages.insert(id, (kind, Stage::Open))),
            T::WorkflowTaskCompleted => drop(self.completed_tasks.insert(id)),
            T::WorkflowExecutionCompleted
            | T::WorkflowExecutionFailed
            | T::WorkflowExecutionCanceled
            | T::WorkflowExecutionContinuedAsNew
            | T::WorkflowExecutionTerminated
            | T::WorkflowExecutionTimedOut => self.closed = true,
            _ => {}
        }
        match attributes {
            A::TimerStartedEventAttributes(a) => {
                let wait = a.start_to_fire_timeout.unwrap_or_default();
                let nanos = i128::from(wait.seconds) * 1_000_000_000 + i128::from(wait.nanos);
                self.due.insert(id, time_of(event) + nanos);
            }
            A::TimerFiredEventAttributes(a)
                if self.due.get(&a.started_event_id).is_some_and(|due| time_of(event) < *due) =>
            {
                self.problem(event, "comes too early");
            }
            A::WorkflowExecutionSignaledEventAttributes(a) => self.signaled(event, &a.request_id),
            _ => {}
        }
        let found = self.read_update(attributes).and_then(|()| self.follow(event, attributes));
        if let Err(error) = found {
            self.problem(event, &error.to_string());
        }
    }

    /// Reads an event that starts or ends what an earlier event has begun.
    fn follow(&mut self, event: &HistoryEvent, attributes: &A) -> Result<(), OrderError> {
        let (begun_by, is_start) = match event.event_type() {
            T::WorkflowTaskStarted => (T::WorkflowTaskScheduled, true),
            T::WorkflowTaskCompleted | T::WorkflowTaskFailed | T::WorkflowTaskTimedOut => {
                (T::WorkflowTaskScheduled, false)
            }
            T::ActivityTaskStarted => (T::ActivityTaskScheduled, true),
            T::ActivityTaskCompleted
            | T::ActivityTaskFailed
            | T::ActivityTaskTimedOut
            | T::ActivityTaskCanceled => (T::ActivityTaskScheduled, false),
            T::TimerFired | T::TimerCanceled => (T::TimerStarted, false),
            T::ChildWorkflowExecutionStarted => (T::StartChildWorkflowExecutionInitiated, true),
            T::StartChildWorkflowExecutionFailed
            | T::ChildWorkflowExecutionCompleted
            | T::ChildWorkflowExecutionFailed
            | T::ChildWorkflowExecutionCanceled
            | T::ChildWorkflowExecutionTimedOut
            | T::ChildWorkflowExecutionTerminated => {
                (T::StartChildWorkflowExecutionInitiated, false)
            }
            T::ExternalWorkflowExecutionSignaled | T::SignalExternalWorkflowExecutionFailed => {
                (T::SignalExternalWorkflowExecutionInitiated, false)
            }
            T::ExternalWorkflowExecutionCancelRequested
            | T::RequestCancelExternalWorkflowExecutionFailed => {
                (T::RequestCancelExternalWorkflowExecutionInitiated, false)
            }
            T::NexusOperationStarted => (T::NexusOperationScheduled, true),
            T::NexusOperationCompleted
            | T::NexusOperationFailed
            | T::NexusOperationCanceled
            | T::NexusOperationTimedOut => (T::NexusOperationScheduled, false),
            _ => return Ok(()),
        };
        let started = attributes.started_event_id();
        let begun = match begun_by {
            T::TimerStarted => started,
            _ => attributes.scheduled_event_id().or(attributes.initiated_event_id()),
        };
        let Some((_, stage)) = begun
            .and_then(|begun| self.stages.get_mut(&begun))
            .filter(|(kind, _)| *kind == begun_by)
        else {
            return Err(OrderError::NeverBegun);
        };
        let after = if is_start { Stage::Started(event.event_id) } else { Stage::Closed };
        match std::mem::replace(stage, after) {
            Stage::Closed => Err(OrderError::HasEnded),
            Stage::Started(_) if is_start => Err(OrderError::StartedAgain),
            // These events do not name the started event.
            _ if matches!(begun_by, T::TimerStarted | T::NexusOperationScheduled) => Ok(()),
            Stage::Started(at) if started != Some(at) => Err(OrderError::WrongStart),
            // The state machines of many SDKs have no such transition.
            Stage::Open if event.event_type() == T::WorkflowTaskFailed => {
                Err(OrderError::WrongStart)
            }
            Stage::Open if !is_start && started.unwrap_or(0) != 0 => Err(OrderError::WrongStart),
            _ => Ok(()),
        }
    }

    fn read_update(&mut self, attributes: &A) -> Result<(), OrderError> {
        match attributes {
            A::WorkflowExecutionUpdateAcceptedEventAttributes(a) => {
                match self.updates.insert(a.protocol_instance_id.clone(), false) {
                    None => Ok(()),
                    Some(_) => Err(OrderError::AcceptedAgain),
                }
            }
            A::WorkflowExecutionUpdateCompletedEventAttributes(a) => {
                let id = a.meta.clone().unwrap_or_default().update_id;
                match self.updates.insert(id, true) {
                    Some(false) => Ok(()),
                    Some(true) => Err(OrderError::CompletedAgain),
                    None => Err(OrderError::NotAccepted),
                }
            }
            _ => Ok(()),
        }
    }

    fn signaled(&mut self, event: &HistoryEvent, request_id: &str) {
        if !request_id.is_empty() && !self.signals.insert(request_id.to_owned()) {
            self.problem(event, "repeats a signal");
        }
    }
}

fn time_of(event: &HistoryEvent) -> i128 {
    let time = event.event_time.unwrap_or_default();
    i128::from(time.seconds) * 1_000_000_000 + i128::from(time.nanos)
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::history::v1 as wire;

    use super::*;

    fn history(list: Vec<A>) -> Vec<HistoryEvent> {
        let event = |(id, attributes): (i64, A)| HistoryEvent {
            event_id: id,
            event_type: attributes.kind().into(),
            task_id: 100 + id,
            event_time: Some(proto::Timestamp { seconds: id, nanos: 0 }),
            attributes: Some(attributes),
            ..Default::default()
        };
        (1..).zip(list).map(event).collect()
    }

    /// Six events, one per second: a workflow task starts a timer of one second, and the timer fires.
    fn timer_history() -> Vec<HistoryEvent> {
        history(vec![
            wire::WorkflowExecutionStartedEventAttributes::default().into(),
            wire::WorkflowTaskScheduledEventAttributes::default().into(),
            wire::WorkflowTaskStartedEventAttributes {
                scheduled_event_id: 2,
                ..Default::default()
            }
            .into(),
            wire::WorkflowTaskCompletedEventAttributes {
                scheduled_event_id: 2,
                started_event_id: 3,
                ..Default::default()
            }
            .into(),
            wire::TimerStartedEventAttributes {
                start_to_fire_timeout: Some(proto::Duration { seconds: 1, nanos: 0 }),
                workflow_task_completed_event_id: 4,
                ..Default::default()
            }
            .into(),
            fired(),
        ])
    }

    fn fired() -> A {
        wire::TimerFiredEventAttributes { started_event_id: 5, ..Default::default() }.into()
    }

    #[test]
    fn a_valid_history_has_no_problems() {
        assert_eq!(check(&timer_history()), Vec::<String>::new());
    }

    #[test]
    fn a_timer_fires_once_and_not_early() {
        let mut events = timer_history();
        let mut again = events[5].clone();
        (again.event_id, again.task_id) = (7, 107);
        events.push(again);
        assert_eq!(check(&events), ["event 7 (TIMER_FIRED) follows something that has ended"]);
        let mut events = timer_history();
        events[5].event_time = events[4].event_time;
        assert_eq!(check(&events), ["event 6 (TIMER_FIRED) comes too early"]);
    }

    #[test]
    fn ids_have_no_gaps_and_references_are_valid() {
        let mut events = timer_history();
        events.remove(4);
        assert_eq!(check(&events), ["event 6 (TIMER_FIRED) is in the place of event 5"]);
        let mut events = timer_history();
        if let Some(A::WorkflowTaskCompletedEventAttributes(a)) = &mut events[3].attributes {
            a.started_event_id = 2;
        }
        assert_eq!(
            check(&events),
            ["event 4 (WORKFLOW_TASK_COMPLETED) names a wrong started event"]
        );
    }

    #[test]
    fn no_event_follows_the_close_event_and_no_signal_comes_twice() {
        let signal: A = wire::WorkflowExecutionSignaledEventAttributes {
            request_id: "s".to_owned(),
            ..Default::default()
        }
        .into();
        let events = history(vec![
            wire::WorkflowExecutionStartedEventAttributes::default().into(),
            signal.clone(),
            signal,
            wire::WorkflowExecutionTerminatedEventAttributes::default().into(),
            fired(),
        ]);
        assert_eq!(
            check(&events),
            [
                "event 3 (WORKFLOW_EXECUTION_SIGNALED) repeats a signal",
                "event 5 (TIMER_FIRED) comes after the close event",
                "event 5 (TIMER_FIRED) follows something that was never begun",
            ]
        );
    }
}
