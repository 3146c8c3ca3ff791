//! TerminateNexusOperationExecution, RequestCancelNexusOperationExecution and DeleteNexusOperationExecution, which first
//! terminates an open operation.

use engine::execution::{ClientRequest, Kind};
use engine::workflows::nexus_operation::Input;

use super::operation::check_end;
use crate::standalone::OPERATION;
use crate::{Call, WireError, api};

pub(crate) async fn terminate(
    Call { frontend, mut request, namespace, .. }: Call<
        api::TerminateNexusOperationExecutionRequest,
    >,
) -> Result<api::TerminateNexusOperationExecutionResponse, WireError> {
    let run_id = check_end(&mut request, &frontend.limits)?;
    let (reason, identity) = (request.reason, request.identity);
    let input =
        Input::Terminate(ClientRequest { reason, identity, request_id: request.request_id });
    frontend.node.shards.step(&namespace, request.operation_id, run_id, input).await?;
    Ok(api::TerminateNexusOperationExecutionResponse {})
}

pub(crate) async fn request_cancel(
    Call { frontend, mut request, namespace, .. }: Call<
        api::RequestCancelNexusOperationExecutionRequest,
    >,
) -> Result<api::RequestCancelNexusOperationExecutionResponse, WireError> {
    let run_id = check_end(&mut request, &frontend.limits)?;
    let id = request.operation_id.clone();
    let input = Input::RequestCancel(Box::new(request));
    frontend.node.shards.step(&namespace, id, run_id, input).await?;
    Ok(api::RequestCancelNexusOperationExecutionResponse {})
}

pub(crate) async fn delete(
    Call { frontend, request, namespace, .. }: Call<api::DeleteNexusOperationExecutionRequest>,
) -> Result<api::DeleteNexusOperationExecutionResponse, WireError> {
    let run_id = OPERATION.target(&request.operation_id, &request.run_id, &frontend.limits)?;
    let shards = &frontend.node.shards;
    shards.delete(&namespace, Kind::NexusOperation, request.operation_id, run_id).await?;
    Ok(api::DeleteNexusOperationExecutionResponse {})
}
