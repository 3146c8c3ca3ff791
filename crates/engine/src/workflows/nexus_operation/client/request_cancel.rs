//! RequestCancelNexusOperationExecution. The handler gets a cancel request as soon as the operation is started.

use proto::temporal::api::workflowservice::v1::RequestCancelNexusOperationExecutionRequest;

use crate::machine::{ClientRequest, ExecutionState};
use crate::values::rejection::Rejection;
use crate::workflows::nexus_operation::record::ChangeKind;
use crate::workflows::nexus_operation::requests::send_cancel_request;
use crate::workflows::nexus_operation::step::Step;

pub(in crate::workflows::nexus_operation) fn request_cancel(
    step: &mut Step<'_>,
    request: RequestCancelNexusOperationExecutionRequest,
) -> Result<(), Rejection> {
    let before = step.state.core.cancel.as_ref();
    // A repeat may arrive after the operation has ended.
    if before.is_some_and(|before| before.request_id == request.request_id) {
        return Ok(());
    }
    if !step.state.is_open() {
        return Err(Rejection::precondition("operation already completed"));
    }
    if let Some(before) = before {
        return Err(Rejection::precondition(format!(
            "cancellation already requested with request ID {}",
            before.request_id
        )));
    }
    step.change(ChangeKind::CancelRequested(ClientRequest {
        identity: request.identity,
        request_id: request.request_id,
        reason: request.reason,
    }));
    send_cancel_request(step);
    Ok(())
}
