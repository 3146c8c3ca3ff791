//! RespondActivityTaskFailed and its by-id form: another attempt follows, or the activity ends
//! (docs/reference/behaviour.md#activity-retries).

use std::time::Duration;

use prost::Message;
use proto::temporal::api::common::v1::WorkerVersionStamp;
use proto::temporal::api::enums::v1::RetryState;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::ActivityTaskFailedEventAttributes;

use super::activity_task;
use crate::machine::failure::{kept, too_large};
use crate::machine::{ActivityFailed, ActivityTarget, AttemptEnd, Reply};
use crate::values::ids::EventId;
use crate::values::rejection::Rejection;
use crate::values::retry::{self, Decision};
use crate::workflows::workflow::record::{ActivityRetried, ChangeKind};
use crate::workflows::workflow::step::Step;

pub(crate) fn fail(
    step: &mut Step<'_>,
    target: &ActivityTarget,
    mut failed: ActivityFailed,
) -> Result<Reply, Rejection> {
    let id = activity_task::resolve_started(step.state, target)?;
    let app = |f: &Failure| {
        matches!(
            f.failure_info,
            Some(FailureInfo::ApplicationFailureInfo(_) | FailureInfo::ServerFailureInfo(_))
        )
    };
    if failed.failure.as_ref().is_some_and(|f| !app(f)) {
        return Err(Rejection::invalid("Failure must have ApplicationFailureInfo."));
    }
    let limit = step.env.limits.blob_size_error;
    if failed.failure.as_ref().map_or(0, Message::encoded_len) > limit {
        failed.failure = failed.failure.map(|failure| too_large(failure, limit / 2, true));
    }
    if failed
        .failure
        .as_ref()
        .is_some_and(|it| sdk_failures::said::is_unknown_activity(&it.message))
    {
        step.observe_worker(id, &failed.identity, false);
    }
    record(step, id, failed);
    Ok(Reply::ActivityTaskFailed)
}

/// Records the end of an attempt that failed: a retry, which leaves no event, or the close.
pub(crate) fn record(step: &mut Step<'_>, id: EventId, failed: ActivityFailed) {
    let failure = failed.failure.unwrap_or_default();
    match decide(step, id, &failure) {
        Decision::Retry { after } => {
            let mut details = failed.last_heartbeat_details;
            details.take_if(|details| !activity_task::has_room_for(step, id, details));
            step.observe_retry(id, AttemptEnd::Failed);
            retry_after(step, id, failure, after, details);
        }
        Decision::NoRetry(retry_state) => {
            step.observe_last_attempt(id, AttemptEnd::Failed);
            let worker = (failed.identity, failed.worker_version);
            close(step, id, failure, retry_state, worker);
        }
    }
}

/// Whether another attempt follows.
pub(crate) fn decide(step: &Step<'_>, id: EventId, failure: &Failure) -> Decision {
    let Some(activity) = step.state.activities.get(&id) else {
        return Decision::NoRetry(RetryState::Unspecified);
    };
    let now = step.time();
    let started = activity.started.as_ref();
    let started = started.map_or(now, |started| started.time);
    let attempt = retry::Attempt {
        policy: activity.retry_policy(),
        attempt: activity.attempt,
        cancel_requested: activity.cancel_requested_event_id != 0,
        expires_at_ns: activity.expires_at().map(|at| at.0),
    };
    let decision = retry::decide_activity(attempt, started.0, failure, now.0);
    // A paused activity does not run out of attempts or time: it waits until it is unpaused
    // (docs/reference/behaviour.md#activity-operator-commands).
    match decision {
        Decision::NoRetry(RetryState::MaximumAttemptsReached | RetryState::Timeout)
            if activity.pause.is_some() =>
        {
            Decision::Retry { after: Duration::ZERO }
        }
        decision => decision,
    }
}

/// Schedules the next attempt. It is offered when it is ready.
pub(crate) fn retry_after(
    step: &mut Step<'_>,
    id: EventId,
    failure: Failure,
    after: Duration,
    heartbeat_details: Option<proto::temporal::api::common::v1::Payloads>,
) {
    let Some(attempt) = step.state.activities.get(&id).map(|activity| activity.attempt) else {
        return;
    };
    let now = step.time();
    step.change(ChangeKind::ActivityRetried(Box::new(ActivityRetried {
        scheduled_event_id: id,
        attempt: attempt.saturating_add(1),
        scheduled_time: now.after(after).0,
        ended_time: now.0,
        failure: Some(kept(failure, step.env.limits.activity_failure_size_max)),
        heartbeat_details,
    })));
    if after.is_zero() {
        step.offer_activity(id);
    }
}

fn close(
    step: &mut Step<'_>,
    id: EventId,
    failure: Failure,
    retry_state: RetryState,
    (identity, worker_version): (String, Option<WorkerVersionStamp>),
) {
    let started_event_id = activity_task::record_started(step, id, worker_version);
    activity_task::record_close(
        step,
        ActivityTaskFailedEventAttributes {
            failure: Some(failure),
            scheduled_event_id: id,
            started_event_id,
            identity,
            retry_state: retry_state as i32,
            ..ActivityTaskFailedEventAttributes::default()
        },
    );
}
