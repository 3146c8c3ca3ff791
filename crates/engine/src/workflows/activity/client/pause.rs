//! PauseActivityExecution without a workflow (docs/reference/behaviour.md#activity-operator-commands).

use proto::temporal::api::workflowservice::v1::PauseActivityExecutionRequest;

use super::is_repeat;
use crate::machine::{ClientRequest, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::ChangeKind;
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;

pub(in crate::workflows::activity) fn pause(
    step: &mut Step<'_>,
    request: PauseActivityExecutionRequest,
) -> Result<Reply, Rejection> {
    let last = step.state.core.pause.as_ref();
    if is_repeat(&request.request_id, last.map_or("", |pause| &pause.request_id)) {
        return Ok(Reply::Done);
    }
    let status = step.state.status();
    if !matches!(status, Status::Scheduled | Status::Started) {
        return Err(Rejection::precondition(format!(
            "activity is in non-pausable state {status:?}"
        )));
    }
    step.change(ChangeKind::Paused(ClientRequest {
        identity: request.identity,
        request_id: request.request_id,
        reason: request.reason,
    }));
    Ok(Reply::Done)
}
