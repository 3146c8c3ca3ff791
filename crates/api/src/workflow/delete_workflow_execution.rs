//! DeleteWorkflowExecution: an open run is terminated first.

use engine::execution::Kind;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DeleteWorkflowExecutionRequest>,
) -> Result<api::DeleteWorkflowExecutionResponse, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    let (workflow_id, run_id) = (execution.workflow_id, execution.run_id);
    frontend.node.shards.delete(&namespace, Kind::Workflow, workflow_id, run_id).await?;
    Ok(api::DeleteWorkflowExecutionResponse {})
}
