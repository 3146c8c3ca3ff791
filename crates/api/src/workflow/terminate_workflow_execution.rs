use engine::workflows::workflow::Input;

use crate::recurring::removed;
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<api::TerminateWorkflowExecutionRequest>,
) -> Result<api::TerminateWorkflowExecutionResponse, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    validate::links(&request.links)?;
    validate::blob(request.details.as_ref(), &frontend.limits)?;
    if request.reason.is_empty() {
        "terminated by user via frontend".clone_into(&mut request.reason);
    }
    if request.identity.is_empty() {
        "frontend-service".clone_into(&mut request.identity);
    }
    removed::keep_cron_workflow(&frontend, &namespace, &execution.workflow_id).await?;
    let input = Input::Terminate(Box::new(request));
    frontend.node.shards.step(&namespace, execution.workflow_id, execution.run_id, input).await?;
    Ok(api::TerminateWorkflowExecutionResponse {})
}
