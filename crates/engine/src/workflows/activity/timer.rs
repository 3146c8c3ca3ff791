//! What becomes due with time: a start delay or retry interval ends, or one of the four timeouts passes
//! (docs/reference/behaviour.md#timed-out-activities).

use proto::temporal::api::enums::v1::{ActivityExecutionStatus, RetryState, TimeoutType};

use super::callback;
use super::record::Closed;
use super::state::{State, Status};
use super::step::Step;
use super::worker::failed;
use crate::machine::failure::{activity_timeout, no_time_for_retry};
use crate::machine::{AttemptEnd, Reply};
use crate::values::rejection::Rejection;
use crate::values::retry::Decision;
use crate::values::time::Timestamp;

pub(super) fn fire(step: &mut Step<'_>) -> Result<Reply, Rejection> {
    // After the timeout of an attempt, the next one may be ready at once.
    if let Some(timeout) = due(step.state, step.time()) {
        time_out(step, timeout);
    }
    step.offer_if_ready();
    callback::call_due(step);
    Ok(Reply::Done)
}

/// The overall timeout comes first: it ends the activity.
fn due(state: &State, now: Timestamp) -> Option<TimeoutType> {
    let is_due = |at: Option<Timestamp>| at.is_some_and(|at| at <= now);
    let status = state.status();
    if status.is_open() && is_due(state.ends_at()) {
        return Some(TimeoutType::ScheduleToClose);
    }
    if status == Status::Scheduled && is_due(state.schedule_to_start_at()) {
        return Some(TimeoutType::ScheduleToStart);
    }
    if !status.has_attempt() {
        return None;
    }
    if is_due(state.start_to_close_at()) {
        return Some(TimeoutType::StartToClose);
    }
    is_due(state.heartbeat_at()).then_some(TimeoutType::Heartbeat)
}

fn time_out(step: &mut Step<'_>, timeout: TimeoutType) {
    let core = &step.state.core;
    let details = core.heartbeat_details.clone();
    let cause = core.last_failure.clone().map(Box::new);
    let of_attempt = matches!(timeout, TimeoutType::StartToClose | TimeoutType::Heartbeat);
    let mut retry_state = RetryState::Timeout;
    let mut failure = activity_timeout(timeout, details.clone());
    if of_attempt {
        let ended = activity_timeout(timeout, None);
        match failed::decide(step, &ended) {
            Decision::Retry { after } => {
                step.observe_retry(AttemptEnd::TimedOut(timeout));
                failed::retry_after(step, Some(ended), after, false);
                return;
            }
            // There is no time for another attempt, so the overall timeout ends the activity.
            Decision::NoRetry(RetryState::Timeout) => failure = no_time_for_retry(details),
            Decision::NoRetry(state) => retry_state = state,
        }
    } else if timeout == TimeoutType::ScheduleToClose
        && step.state.status() == Status::CancelRequested
    {
        retry_state = RetryState::CancelRequested;
    }
    failure.cause = cause;
    step.observe_last_attempt(AttemptEnd::TimedOut(timeout));
    step.close(Closed {
        status: ActivityExecutionStatus::TimedOut as i32,
        failure: Some(failure),
        retry_state: retry_state as i32,
        of_attempt,
        ..Closed::default()
    });
}
