use engine::execution::Reply;
use engine::execution::token::ActivityTaskToken;
use engine::workflows::workflow::Input;
use proto::temporal::api::common::v1::Payloads;
use uuid::Uuid;

use super::report::{Activity, is_too_large};
use crate::{Call, Frontend, Metadata, WireError, api};

pub(crate) async fn by_token(
    Call { frontend, request, namespace, metadata }: Call<api::RecordActivityTaskHeartbeatRequest>,
    token: ActivityTaskToken,
) -> Result<api::RecordActivityTaskHeartbeatResponse, WireError> {
    note_sign_of_life(&frontend, &metadata, namespace.id, &request.identity);
    let activity = Activity::by_token(namespace, token);
    heartbeat(&frontend, activity, request.details, request.identity).await
}

pub(crate) async fn by_id(
    Call { frontend, request, namespace, .. }: Call<api::RecordActivityTaskHeartbeatByIdRequest>,
) -> Result<api::RecordActivityTaskHeartbeatByIdResponse, WireError> {
    let activity =
        Activity::by_id(namespace, request.workflow_id, &request.run_id, request.activity_id)?;
    let flags = heartbeat(&frontend, activity, request.details, request.identity).await?;
    Ok(api::RecordActivityTaskHeartbeatByIdResponse {
        cancel_requested: flags.cancel_requested,
        activity_paused: flags.activity_paused,
        activity_reset: flags.activity_reset,
    })
}

/// Only SDKs that replace their connection need this. With the others, a worker is there as long as its connection is.
fn note_sign_of_life(frontend: &Frontend, metadata: &Metadata, namespace: Uuid, identity: &str) {
    let silence_max = sdk_failures::silence_max(&metadata.client_name, true);
    let counts = !silence_max.is_zero()
        && metadata.forwarded.is_none()
        && identity.len() <= frontend.limits.id_length_max;
    if let Some(connection) = metadata.caller.connection().filter(|_| counts) {
        connection.expect_silence(silence_max);
        frontend.node.matching.hear_activity(namespace, identity, connection.end());
    }
}

/// Records a heartbeat. The answer tells the worker to cancel, or that the activity was paused or reset.
async fn heartbeat(
    frontend: &Frontend,
    activity: Activity,
    details: Option<Payloads>,
    identity: String,
) -> Result<api::RecordActivityTaskHeartbeatResponse, WireError> {
    if is_too_large(details.as_ref(), &frontend.limits) {
        activity.fail(frontend, "Heartbeat details exceed size limit.", identity).await?;
        return Ok(api::RecordActivityTaskHeartbeatResponse {
            cancel_requested: true,
            ..Default::default()
        });
    }
    let stepped = activity
        .step(frontend, |target| Input::ActivityTaskHeartbeat(target, details, identity))
        .await?;
    Ok(match stepped.reply {
        Reply::Heartbeat { cancel_requested, activity_paused, activity_reset } => {
            api::RecordActivityTaskHeartbeatResponse {
                cancel_requested,
                activity_paused,
                activity_reset,
            }
        }
        _ => api::RecordActivityTaskHeartbeatResponse::default(),
    })
}
