//! UnpauseActivityExecution without a workflow (docs/reference/behaviour.md#activity-operator-commands).

use proto::temporal::api::workflowservice::v1::UnpauseActivityExecutionRequest;

use super::{is_repeat, with_jitter};
use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::activity::record::{ChangeKind, Unpaused};
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn unpause(
    step: &mut Step<'_>,
    request: &UnpauseActivityExecutionRequest,
) -> Result<Reply, Rejection> {
    if is_repeat(&request.request_id, &step.state.core.unpause_request_id) {
        return Ok(Reply::Done);
    }
    let status = step.state.status();
    if !status.is_open() {
        return Err(Rejection::precondition(format!("activity is in terminal state {status:?}")));
    }
    if !matches!(status, Status::Paused | Status::PauseRequested) {
        return Err(Rejection::precondition(format!(
            "activity is in non-unpausable state {status:?}"
        )));
    }
    let at = with_jitter(step, request.jitter.as_ref());
    let core = &step.state.core;
    // If a retry waits, its interval still counts.
    let retry = match core.retry_interval {
        0 => Timestamp::MIN,
        interval => Timestamp(core.ended_time.saturating_add(interval)),
    };
    step.change(ChangeKind::Unpaused(Unpaused {
        request_id: request.request_id.clone(),
        dispatch_time: at.max(retry).0,
    }));
    step.offer_if_ready();
    Ok(Reply::Done)
}
