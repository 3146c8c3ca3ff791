use engine::execution::ActivityFailed;
use engine::execution::token::ActivityTaskToken;
use engine::workflows::workflow::Input;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;

use super::report::{Activity, is_too_large, server_failure};
use crate::{Call, Frontend, WireError, api, validate};

/// How many bytes are kept of a failure that is too large.
const KEPT_MAX: usize = 8 << 10;

pub(crate) async fn by_token(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskFailedRequest>,
    token: ActivityTaskToken,
) -> Result<api::RespondActivityTaskFailedResponse, WireError> {
    let failed = ActivityFailed {
        failure: request.failure,
        last_heartbeat_details: request.last_heartbeat_details,
        identity: request.identity,
        worker_version: request.worker_version,
    };
    let failures = fail(&frontend, Activity::by_token(namespace, token), failed).await?;
    Ok(api::RespondActivityTaskFailedResponse { failures })
}

pub(crate) async fn by_id(
    Call { frontend, request, namespace, .. }: Call<api::RespondActivityTaskFailedByIdRequest>,
) -> Result<api::RespondActivityTaskFailedByIdResponse, WireError> {
    let activity =
        Activity::by_id(namespace, request.workflow_id, &request.run_id, request.activity_id)?;
    let failed = ActivityFailed {
        failure: request.failure,
        last_heartbeat_details: request.last_heartbeat_details,
        identity: request.identity,
        worker_version: None,
    };
    let failures = fail(&frontend, activity, failed).await?;
    Ok(api::RespondActivityTaskFailedByIdResponse { failures })
}

/// Fails an attempt. Returns the failures with which the server replaced values that were too large.
async fn fail(
    frontend: &Frontend,
    activity: Activity,
    mut failed: ActivityFailed,
) -> Result<Vec<Failure>, WireError> {
    let application = |failure: &Failure| {
        matches!(failure.failure_info, Some(FailureInfo::ApplicationFailureInfo(_)))
    };
    if failed.failure.as_ref().is_some_and(|failure| !application(failure)) {
        return Err(WireError::invalid("Failure must have ApplicationFailureInfo."));
    }
    validate::identity(&failed.identity, &frontend.limits)?;
    let mut failures = Vec::new();
    if is_too_large(failed.last_heartbeat_details.as_ref(), &frontend.limits) {
        failed.last_heartbeat_details = None;
        failures.push(server_failure("Heartbeat details exceed size limit.", None));
    }
    if is_too_large(failed.failure.as_ref(), &frontend.limits) {
        let cause =
            failed.failure.take().map(|failure| engine::execution::truncated(failure, KEPT_MAX));
        let replaced = server_failure("Failure exceeds size limit.", cause);
        failures.push(replaced.clone());
        failed.failure = Some(replaced);
    }
    activity.step(frontend, |target| Input::ActivityTaskFailed(target, Box::new(failed))).await?;
    Ok(failures)
}
