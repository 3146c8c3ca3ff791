//! RequestCancelWorkflowExecution. It has no effect on a closed run, or when a cancellation was requested before.

use engine::workflows::workflow::Input;
use engine::workflows::workflow::input::RequestCancel;

use crate::recurring::removed;
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::RequestCancelWorkflowExecutionRequest>,
) -> Result<api::RequestCancelWorkflowExecutionResponse, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    validate::links(&request.links)?;
    removed::keep_cron_workflow(&frontend, &namespace, &execution.workflow_id).await?;
    let input = Input::RequestCancel(RequestCancel {
        reason: request.reason,
        identity: request.identity,
        request_id: request.request_id,
        links: request.links,
        first_execution_run_id: request.first_execution_run_id,
    });
    frontend.node.shards.step(&namespace, execution.workflow_id, execution.run_id, input).await?;
    Ok(api::RequestCancelWorkflowExecutionResponse {})
}
