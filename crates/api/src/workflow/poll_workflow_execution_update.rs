//! PollWorkflowExecutionUpdate: waits for a known update. If the request names no stage, it only returns the present
//! one.

use super::update_workflow_execution::{reference, wait};
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::PollWorkflowExecutionUpdateRequest>,
) -> Result<api::PollWorkflowExecutionUpdateResponse, WireError> {
    let Some(wanted) = request.update_ref else {
        return Err(WireError::invalid("UpdateRef is not set on request."));
    };
    let execution = wanted.workflow_execution.unwrap_or_default();
    if execution.workflow_id.is_empty() {
        return Err(WireError::invalid("Can't load workflow execution.  WorkflowId not set."));
    }
    let run_id = validate::run_id(&execution.run_id, "RunId is not valid UUID.")?;
    let stage = request.wait_policy.unwrap_or_default().lifecycle_stage();
    let wait = wait(&frontend, &metadata, stage);
    let (workflow_id, update_id) = (execution.workflow_id, wanted.update_id);
    let updated =
        frontend.node.poll_update(&namespace, &workflow_id, run_id, &update_id, wait).await?;
    Ok(api::PollWorkflowExecutionUpdateResponse {
        propagated_nexus_serialization_context: None,
        outcome: updated.outcome,
        stage: updated.stage.into(),
        update_ref: Some(reference(workflow_id, updated.run_id.to_string(), update_id)),
    })
}
