use engine::execution::token::ActivityTaskToken;
use engine::workflows::workflow::Input;
use proto::temporal::api::common::v1::Payloads;

use super::report::{Activity, is_too_large};
use crate::{Call, Frontend, WireError, api, validate};

pub(crate) async fn by_token(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskCanceledRequest>,
    token: ActivityTaskToken,
) -> Result<api::RespondActivityTaskCanceledResponse, WireError> {
    let activity = Activity::by_token(namespace, token);
    cancel(&frontend, activity, request.details, request.identity).await?;
    Ok(api::RespondActivityTaskCanceledResponse {})
}

pub(crate) async fn by_id(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskCanceledByIdRequest>,
) -> Result<api::RespondActivityTaskCanceledByIdResponse, WireError> {
    let activity =
        Activity::by_id(namespace, request.workflow_id, &request.run_id, request.activity_id)?;
    cancel(&frontend, activity, request.details, request.identity).await?;
    Ok(api::RespondActivityTaskCanceledByIdResponse {})
}

async fn cancel(
    frontend: &Frontend,
    activity: Activity,
    details: Option<Payloads>,
    identity: String,
) -> Result<(), WireError> {
    validate::identity(&identity, &frontend.limits)?;
    if is_too_large(details.as_ref(), &frontend.limits) {
        activity.fail(frontend, "Cancel details exceed size limit.", identity).await?;
        return Ok(());
    }
    activity
        .step(frontend, |target| Input::ActivityTaskCanceled(target, details, identity))
        .await?;
    Ok(())
}
