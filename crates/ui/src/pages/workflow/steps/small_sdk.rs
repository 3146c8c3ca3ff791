//! The steps of the small SDK. All markers and retry timers of a call are one step.

use crate::kit::words::time;
use jiff::Timestamp;
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionResponse;
use sdk_failures::step::{State, Steps};

use super::{Kind, Recorded, STUCK_ATTEMPTS, Step};

/// Whether an event is the timer of a step's retry, a heartbeat, or internal to the SDK.
/// None has a place of its own on the time axis.
pub(super) fn is_hidden(event: &HistoryEvent, recorded: &Steps<'_>) -> bool {
    match &event.attributes {
        Some(Attributes::TimerStartedEventAttributes(timer)) => {
            recorded.of_timer(&timer.timer_id).is_some()
        }
        _ if sdk_failures::small::is_internal(event) => true,
        _ => recorded.heartbeats.binary_search(&event.event_id).is_ok(),
    }
}

pub(super) fn steps<'a>(
    recorded: Steps<'a>,
    events: &[HistoryEvent],
    now: Option<&DescribeWorkflowExecutionResponse>,
) -> Vec<Step<'a>> {
    let info = now.and_then(|now| now.workflow_execution_info.as_ref());
    let is_closed = info.is_some_and(|info| info.close_time.is_some());
    // A worker that stops hands its workflow task back.
    let task = now.and_then(|now| now.pending_workflow_task.as_ref());
    let is_interrupted =
        recorded.is_interrupted || task.is_some_and(|task| task.started_time.is_none());
    // The times are those of the worker's clock, which may be behind.
    let first = events.first().filter(|event| event.event_id == 1);
    let earliest = first.and_then(|event| time(event.event_time.as_ref())).unwrap_or_default();
    let at = |millis| Timestamp::from_millisecond(millis).unwrap_or_default().max(earliest);
    let step = |step: sdk_failures::step::Step<'a>| {
        let (last, is_open) = (step.last, step.is_open());
        let condition = match step.state {
            State::Running if is_interrupted && !is_closed => Condition::Waiting,
            State::Running => Condition::Running,
            State::Retrying if last.number >= STUCK_ATTEMPTS => Condition::Stuck,
            State::Retrying => Condition::Retrying,
            State::Completed => Condition::Completed,
            State::Failed => Condition::Failed,
            State::Canceled => Condition::Canceled,
        };
        let failure = step.last_failed().and_then(|attempt| attempt.failure);
        let mut attempts = step.earlier;
        attempts.push(last);
        let retry_at = step.retry_at.filter(|_| !is_closed).map(at);
        Step {
            event_id: step.event_id,
            decided: step.task_event_id,
            name: step.name.into(),
            result: last.result,
            result_event_id: if is_open { 0 } else { last.event_id },
            failure,
            identity: step.worker,
            started: Some(at(last.started)),
            end: (!is_open).then(|| at(last.ended)),
            condition,
            // As for an activity, this is the next attempt while it waits for one.
            attempt: last.number + i32::from(step.state == State::Retrying),
            recorded: Some(Recorded {
                call: step.call,
                attempts,
                attempts_max: step.attempts_max,
                retry_at,
            }),
            ..Step::new(Kind::SdkStep, "", at(step.started))
        }
    };
    recorded.all.into_iter().map(step).collect()
}
