//! ResetActivityExecution without a workflow. The attempts begin with the first again: at once, or when the present
//! attempt ends (docs/reference/behaviour.md#activity-operator-commands).

use proto::temporal::api::workflowservice::v1::ResetActivityExecutionRequest;

use super::{is_repeat, with_jitter};
use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::{ChangeKind, Reset};
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn reset(
    step: &mut Step<'_>,
    request: &ResetActivityExecutionRequest,
) -> Result<Reply, Rejection> {
    if is_repeat(&request.request_id, &step.state.core.reset_request_id) {
        return Ok(Reply::Done);
    }
    match step.state.status() {
        Status::CancelRequested => {
            return Err(Rejection::precondition(
                "cannot reset an activity with a pending cancellation",
            ));
        }
        Status::ResetRequested => {
            return Err(Rejection::precondition("cannot reset an activity with a pending reset"));
        }
        status if !status.is_open() => {
            return Err(Rejection::precondition("activity execution is not running"));
        }
        _ => {}
    }
    let at = with_jitter(step, request.jitter.as_ref());
    step.row_changed = request.restore_original_options;
    step.change(ChangeKind::Reset(Reset {
        request_id: request.request_id.clone(),
        dispatch_time: at.0,
        clears_heartbeat: request.reset_heartbeat,
        restores_options: request.restore_original_options,
        keeps_paused: request.keep_paused,
    }));
    step.offer_if_ready();
    Ok(Reply::Done)
}

/// Resets only an activity that waits. A reset tells a running attempt to stop, and the next one would repeat its work.
pub(in crate::workflows::activity) fn retry(
    step: &mut Step<'_>,
    request: &ResetActivityExecutionRequest,
) -> Result<Reply, Rejection> {
    let is_new = !is_repeat(&request.request_id, &step.state.core.reset_request_id);
    if is_new && step.state.status().has_attempt() {
        return Err(Rejection::precondition("An attempt of this activity runs now."));
    }
    reset(step, request)
}
