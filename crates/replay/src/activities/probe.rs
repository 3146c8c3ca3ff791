//! An activity task that a worker must give up before it calls the activity, and what its failure means
//! (docs/internals/replay.md#pending-activities).

use std::time::Duration;

use proto::Timestamp;
use proto::temporal::api::common::v1::{ActivityType, WorkflowType};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::ActivityTaskScheduledEventAttributes;
use sdk_failures::{failure, said};

use crate::api::PollActivityTaskQueueResponse as Task;
use crate::gaps::Gap;
use crate::history::Run;
use crate::obstacle::{Fit, Obstacle};
use crate::sdk::Barrier;
use crate::sentinel::{self, REPLAY};

/// Python's `datetime` ends with the year 9999.
const YEAR_10001: Timestamp = Timestamp { seconds: 253_433_923_200, nanos: 0 };
const TIMEOUT: Duration = Duration::from_secs(600);
/// The type of the failure for an unknown activity, in Python and TypeScript. It is never encrypted.
const NOT_FOUND: &str = "NotFoundError";

pub(super) fn task(
    run: &Run,
    activity: &ActivityTaskScheduledEventAttributes,
    barrier: Barrier,
) -> Task {
    let time = run.events.last().and_then(|event| event.event_time);
    let task = Task {
        workflow_type: Some(WorkflowType { name: run.workflow_type.clone() }),
        workflow_execution: Some(run.execution.clone()),
        activity_type: activity.activity_type.clone(),
        activity_id: activity.activity_id.clone(),
        input: Some(sentinel::poison()),
        scheduled_time: time,
        current_attempt_scheduled_time: time,
        started_time: time,
        attempt: 1,
        schedule_to_close_timeout: TIMEOUT.try_into().ok(),
        start_to_close_timeout: TIMEOUT.try_into().ok(),
        ..Task::default()
    };
    match barrier {
        Barrier::Input | Barrier::ConvertedInput => task,
        // The time stops a worker whose converter accepts anything.
        Barrier::Heartbeat => Task {
            input: activity.input.clone(),
            heartbeat_details: Some(sentinel::poison()),
            scheduled_time: Some(YEAR_10001),
            ..task
        },
    }
}

/// Shows whether TypeScript's converter refuses the poison. If it does not, the missing time stops the worker.
pub(super) fn canary(task: Task) -> Task {
    Task {
        activity_type: Some(ActivityType { name: REPLAY.to_owned() }),
        heartbeat_details: Some(sentinel::poison()),
        scheduled_time: None,
        ..task
    }
}

pub(super) fn refuses_poison(failure: &Failure) -> bool {
    said::is_undecodable_heartbeat(&failure.message)
}

pub(super) fn fit(name: &str, failure: &Failure, barrier: Barrier) -> Fit {
    let info = match &failure.failure_info {
        Some(FailureInfo::ApplicationFailureInfo(info)) => info.clone(),
        _ => Default::default(),
    };
    let is_encoded = failure.encoded_attributes.is_some();
    let message = (!is_encoded).then(|| failure::summary(failure));
    if info.r#type == NOT_FOUND || said::is_unknown_activity(&failure.message) {
        return Fit::No(Obstacle::NoActivity(name.to_owned()), message);
    }
    // Python may retry an attempt whose arguments have failed, but not one whose heartbeat has.
    let is_at_input = match is_encoded {
        true => info.r#type.is_empty() && !info.non_retryable,
        false => said::is_unfit_activity_input(&failure.message),
    };
    match barrier {
        Barrier::Heartbeat if is_at_input => {
            Fit::No(Obstacle::ActivityInput(name.to_owned()), message)
        }
        _ => Fit::Yes,
    }
}

/// A large history lacks the inputs of its activities, and has an empty list in the place of each.
pub(super) fn omission(
    activity: &ActivityTaskScheduledEventAttributes,
    barrier: Barrier,
) -> Option<Gap> {
    let is_omitted = activity.input.as_ref().is_some_and(|input| input.payloads.is_empty());
    (is_omitted && barrier == Barrier::Heartbeat).then_some(Gap::OmittedInput)
}
