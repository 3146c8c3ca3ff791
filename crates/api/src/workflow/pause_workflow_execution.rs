//! PauseWorkflowExecution: the run accepts requests, but gives no tasks to workers. UnpauseWorkflowExecution: the run
//! continues.

use engine::values::limits::Limits;
use engine::workflows::workflow::Input;
use proto::{ChangesExecution, HasReason, NamesWorkflow};
use uuid::Uuid;

use crate::{Call, WireError, api, validate};

pub(crate) async fn pause(
    Call { frontend, mut request, namespace, .. }: Call<api::PauseWorkflowExecutionRequest>,
) -> Result<api::PauseWorkflowExecutionResponse, WireError> {
    let run_id = check(&mut request, &frontend.limits)?;
    let workflow_id = request.workflow_id.clone();
    let input = Input::PauseWorkflow(Box::new(request));
    frontend.node.shards.step(&namespace, workflow_id, run_id, input).await?;
    Ok(api::PauseWorkflowExecutionResponse {})
}

pub(crate) async fn unpause(
    Call { frontend, mut request, namespace, .. }: Call<api::UnpauseWorkflowExecutionRequest>,
) -> Result<api::UnpauseWorkflowExecutionResponse, WireError> {
    let run_id = check(&mut request, &frontend.limits)?;
    let workflow_id = request.workflow_id.clone();
    let input = Input::UnpauseWorkflow(Box::new(request));
    frontend.node.shards.step(&namespace, workflow_id, run_id, input).await?;
    Ok(api::UnpauseWorkflowExecutionResponse {})
}

/// Checks a request. Returns the run that it names.
fn check(
    request: &mut (impl ChangesExecution + HasReason + NamesWorkflow),
    limits: &Limits,
) -> Result<Option<Uuid>, WireError> {
    validate::length(request.reason(), limits, "reason is too long.")?;
    validate::length(request.request_id_mut(), limits, "request id is too long.")?;
    validate::length(request.identity(), limits, "identity is too long.")?;
    if request.workflow_id().is_empty() {
        return Err(WireError::invalid("Can't load workflow execution.  WorkflowId not set."));
    }
    validate::run_id(request.run_id(), "RunId is not valid UUID.")
}
