//! RespondActivityTaskFailed, by token or by id: another attempt follows, or the activity ends
//! (docs/reference/behaviour.md#activity-retries).

use std::time::Duration;

use prost::Message;
use proto::temporal::api::enums::v1::ActivityExecutionStatus;
use proto::temporal::api::failure::v1::Failure;

use super::resolve;
use crate::machine::failure::{kept, too_large};
use crate::machine::{ActivityFailed, ActivityTarget, AttemptEnd, Reply};
use crate::values::rejection::Rejection;
use crate::values::retry::{self, Decision};
use crate::workflows::activity::record::{AttemptEnded, ChangeKind, Closed, Heartbeat};
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn fail(
    step: &mut Step<'_>,
    target: &ActivityTarget,
    mut failed: ActivityFailed,
) -> Result<Reply, Rejection> {
    resolve(step.state, target)?;
    let limit = step.env.limits.blob_size_error;
    if failed.failure.as_ref().map_or(0, Message::encoded_len) > limit {
        failed.failure = failed.failure.map(|failure| too_large(failure, limit / 2, true));
    }
    if failed
        .failure
        .as_ref()
        .is_some_and(|it| sdk_failures::said::is_unknown_activity(&it.message))
    {
        step.observe_worker(&failed.identity, false);
    }
    record(step, failed);
    Ok(Reply::ActivityTaskFailed)
}

/// Records that an attempt has failed. Another attempt follows, or the activity ends.
pub(in crate::workflows::activity) fn record(step: &mut Step<'_>, failed: ActivityFailed) {
    if failed.last_heartbeat_details.is_some() {
        step.change(ChangeKind::Heartbeat(Heartbeat { details: failed.last_heartbeat_details }));
    }
    let empty = Failure::default();
    let failure = failed.failure.as_ref();
    let of_worker = retry::next_retry_delay(failure.unwrap_or(&empty)).is_some();
    match decide(step, failure.unwrap_or(&empty)) {
        Decision::Retry { after } => {
            step.observe_retry(AttemptEnd::Failed);
            retry_after(step, failed.failure, after, of_worker);
        }
        Decision::NoRetry(retry_state) => {
            step.observe_last_attempt(AttemptEnd::Failed);
            // Clients need a failure to see that the activity has ended.
            let failure = failed.failure.unwrap_or_else(|| Failure {
                message: "activity task failed without failure details".to_owned(),
                ..Failure::default()
            });
            step.close(Closed {
                status: ActivityExecutionStatus::Failed as i32,
                failure: Some(failure),
                retry_state: retry_state as i32,
                identity: failed.identity,
                of_attempt: true,
                ..Closed::default()
            });
        }
    }
}

/// Whether another attempt follows. After a reset, one always does.
pub(in crate::workflows::activity) fn decide(step: &Step<'_>, failure: &Failure) -> Decision {
    let state = &step.state;
    if state.status() == Status::ResetRequested {
        return Decision::Retry { after: Duration::ZERO };
    }
    let attempt = retry::Attempt {
        policy: state.retry_policy(),
        attempt: state.core.attempt,
        cancel_requested: state.status() == Status::CancelRequested,
        expires_at_ns: state.expires_at().map(|at| at.0),
    };
    retry::decide_activity(attempt, state.core.started_time, failure, step.time().0)
}

/// Records that another attempt follows, and offers it if it is ready.
pub(in crate::workflows::activity) fn retry_after(
    step: &mut Step<'_>,
    failure: Option<Failure>,
    after: Duration,
    interval_of_worker: bool,
) {
    let limit = step.env.limits.activity_failure_size_max;
    let at = step.state.not_before_delay(step.time().after(after));
    // A reset that has waited for this may restore the task queue, which lists show.
    step.row_changed |= step.state.core.reset.is_some_and(|reset| reset.restores_options);
    step.change(ChangeKind::AttemptEnded(Box::new(AttemptEnded {
        failure: failure.map(|failure| kept(failure, limit)),
        interval: i64::try_from(after.as_nanos()).unwrap_or(i64::MAX),
        interval_of_worker,
        dispatch_time: at.0,
    })));
    step.offer_if_ready();
}
