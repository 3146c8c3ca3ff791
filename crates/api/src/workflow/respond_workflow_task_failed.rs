//! RespondWorkflowTaskFailed: a worker could not process what it got from a poll for workflow tasks.

use std::sync::Arc;

use engine::execution::token::{self, QueryTaskToken};
use engine::workflows::workflow::Input;
use proto::temporal::api::enums::v1::QueryResultType;

use crate::method::HeldTask;
use crate::{Call, Frontend, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::RespondWorkflowTaskFailedRequest>,
    task: HeldTask,
) -> Result<api::RespondWorkflowTaskFailedResponse, WireError> {
    validate::identity(&request.identity, &frontend.limits)?;
    let token = match task {
        HeldTask::Workflow(token) => token,
        HeldTask::Query(token) => {
            fail_query(&frontend, &token, request)?;
            return Ok(api::RespondWorkflowTaskFailedResponse {});
        }
    };
    let (workflow_id, run_id) = (token.workflow_id.clone(), token::id(&token.run_id));
    let input = Input::WorkflowTaskFailed(token, Box::new(request));
    frontend.node.shards.step(&namespace, workflow_id, Some(run_id), input).await?;
    Ok(api::RespondWorkflowTaskFailedResponse {})
}

/// Some workers report a query that they cannot answer as a failed workflow task. The caller of the query gets the
/// failure. The workflow is not affected.
fn fail_query(
    frontend: &Arc<Frontend>,
    token: &QueryTaskToken,
    request: api::RespondWorkflowTaskFailedRequest,
) -> Result<(), WireError> {
    let cause = request.cause();
    let failure = request.failure;
    let message = failure.as_ref().map(|failure| failure.message.clone());
    let message = message.filter(|message| !message.is_empty());
    let mut answer = api::RespondQueryTaskCompletedRequest {
        error_message: message.unwrap_or_else(|| {
            format!("the worker could not process the query: {}", cause.as_str_name())
        }),
        failure,
        ..Default::default()
    };
    answer.set_completed_type(QueryResultType::Failed);
    answer.set_cause(cause);
    frontend.node.respond_query(token, answer)?;
    Ok(())
}
