//! UpdateActivityExecutionOptions without a workflow. It changes single fields, or restores the options of the start
//! (docs/reference/behaviour.md#activity-operator-commands).

use std::time::Duration;

use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::workflowservice::v1::UpdateActivityExecutionOptionsRequest;

use super::is_repeat;
use crate::machine::Reply;
use crate::machine::activity_options::merged;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::values::{retry, spelling};
use crate::workflows::activity::record::{ChangeKind, OptionsUpdated};
use crate::workflows::activity::state::{State, Status};
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn update(
    step: &mut Step<'_>,
    request: &UpdateActivityExecutionOptionsRequest,
) -> Result<Reply, Rejection> {
    let state = &*step.state;
    if is_repeat(&request.request_id, &state.core.update_request_id) {
        return Ok(Reply::ActivityOptions(Box::new(state.options())));
    }
    let status = state.status();
    if !status.is_open() || matches!(status, Status::CancelRequested | Status::ResetRequested) {
        return Err(Rejection::precondition(format!(
            "Cannot update options for activity in state {status:?}"
        )));
    }
    let paths = request.update_mask.as_ref().map(|mask| &mask.paths[..]);
    let paths: Vec<String> =
        paths.unwrap_or_default().iter().map(|path| spelling::snake(path)).collect();
    let names = |name: &str| paths.iter().any(|path| path.starts_with(name));
    if names("start_delay") && !can_delay(state, step.time()) {
        return Err(Rejection::precondition(
            "cannot update start_delay: the first activity attempt has already been dispatched",
        ));
    }
    let options = match &request.activity_options {
        Some(given) if !request.restore_original => {
            let names = (&*state.activity_id, state.activity_type());
            let mut options = merged(state.options(), given, &paths, names)?;
            if paths.iter().any(|path| path == "start_delay") {
                options.start_delay = given.start_delay;
            }
            options
        }
        _ => state.restored_options(),
    };
    let interval = interval(state, &options, request.restore_original || names("retry_policy"));
    step.row_changed = true;
    let mut updated = OptionsUpdated {
        request_id: request.request_id.clone(),
        options: Some(options.clone()),
        interval: i64::try_from(interval.as_nanos()).unwrap_or(i64::MAX),
        dispatch_time: 0,
    };
    updated.dispatch_time = dispatch_time(step, &options, interval).0;
    step.change(ChangeKind::OptionsUpdated(Box::new(updated)));
    step.offer_if_ready();
    Ok(Reply::ActivityOptions(Box::new(options)))
}

/// Whether the first attempt still depends on the start delay.
fn can_delay(state: &State, now: Timestamp) -> bool {
    let rests = state.status() == Status::Paused && state.core.first_started_time == 0;
    state.first_dispatch_time() > now || rests
}

/// The time before the next retry. A new retry policy changes it, unless the worker chose it.
fn interval(state: &State, options: &ActivityOptions, policy_changed: bool) -> Duration {
    let core = &state.core;
    let before = Duration::from_nanos(u64::try_from(core.retry_interval).unwrap_or(0));
    let waits = matches!(state.status(), Status::Scheduled | Status::Paused);
    match &options.retry_policy {
        Some(policy)
            if policy_changed && waits && !before.is_zero() && !core.retry_interval_of_worker =>
        {
            retry::next_interval(policy, core.attempt - 1, None)
        }
        _ => before,
    }
}

/// When the next attempt is ready: after its retry interval, or at once if it has none. A first attempt also waits for
/// the start delay.
fn dispatch_time(step: &Step<'_>, options: &ActivityOptions, interval: Duration) -> Timestamp {
    let core = &step.state.core;
    if !interval.is_zero() {
        return Timestamp(core.ended_time).after(interval);
    }
    if core.first_started_time != 0 {
        return step.time();
    }
    let delay = crate::values::time::duration(options.start_delay.as_ref());
    step.time().max(Timestamp(core.schedule_time).after(delay))
}
