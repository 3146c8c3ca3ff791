//! ResetWorkflowExecution: opens a run that continues from an earlier workflow task of another run.

use proto::temporal::api::workflow::v1::post_reset_operation::Variant;

use super::update_workflow_execution_options;
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, metadata }: Call<api::ResetWorkflowExecutionRequest>,
) -> Result<api::ResetWorkflowExecutionResponse, WireError> {
    if request.request_id.is_empty() {
        return Err(WireError::invalid("RequestId is not set on request."));
    }
    validate::request_id(&request.request_id, &frontend.limits)?;
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    for operation in &mut request.post_reset_operations {
        if let Some(Variant::UpdateWorkflowOptions(update)) = &mut operation.variant
            && let Some(options) = &mut update.workflow_execution_options
        {
            update_workflow_execution_options::check(options, &frontend.limits)?;
        }
    }
    let shards = &frontend.node.shards;
    let (workflow_id, run_id) = (execution.workflow_id, execution.run_id);
    let authorize =
        |reset: &mut _| frontend.authorize_reset(&metadata, &namespace, &workflow_id, reset);
    let new_run = shards.reset(&namespace, workflow_id.clone(), run_id, request, authorize);
    Ok(api::ResetWorkflowExecutionResponse { run_id: new_run.await?.to_string() })
}
