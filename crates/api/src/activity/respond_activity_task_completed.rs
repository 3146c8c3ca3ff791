use engine::execution::token::ActivityTaskToken;
use engine::workflows::workflow::Input;
use engine::workflows::workflow::input::ActivityCompleted;

use super::report::{Activity, is_too_large};
use crate::{Call, Frontend, WireError, api, validate};

pub(crate) async fn by_token(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskCompletedRequest>,
    token: ActivityTaskToken,
) -> Result<api::RespondActivityTaskCompletedResponse, WireError> {
    let activity = Activity::by_token(namespace, token);
    let completed = ActivityCompleted {
        result: request.result,
        identity: request.identity,
        worker_version: request.worker_version,
    };
    complete(&frontend, activity, completed).await?;
    Ok(api::RespondActivityTaskCompletedResponse {})
}

pub(crate) async fn by_id(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskCompletedByIdRequest>,
) -> Result<api::RespondActivityTaskCompletedByIdResponse, WireError> {
    let activity =
        Activity::by_id(namespace, request.workflow_id, &request.run_id, request.activity_id)?;
    let completed = ActivityCompleted {
        result: request.result,
        identity: request.identity,
        worker_version: None,
    };
    complete(&frontend, activity, completed).await?;
    Ok(api::RespondActivityTaskCompletedByIdResponse {})
}

async fn complete(
    frontend: &Frontend,
    activity: Activity,
    completed: ActivityCompleted,
) -> Result<(), WireError> {
    validate::identity(&completed.identity, &frontend.limits)?;
    if is_too_large(completed.result.as_ref(), &frontend.limits) {
        activity.fail(frontend, "Complete result exceeds size limit.", completed.identity).await?;
        return Ok(());
    }
    activity
        .step(frontend, |target| Input::ActivityTaskCompleted(target, Box::new(completed)))
        .await?;
    Ok(())
}
