//! RespondNexusTaskFailed: a worker refuses a request to a Nexus handler.

use engine::execution::token::NexusTaskToken;
use node::outbound::nexus::Answer;
use proto::temporal::api::failure::v1::failure::FailureInfo;

use super::respond_nexus_task_completed::check_details;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    call: Call<api::RespondNexusTaskFailedRequest>,
    token: NexusTaskToken,
) -> Result<api::RespondNexusTaskFailedResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    let answer = match (request.error, request.failure) {
        (None, None) => {
            return Err(WireError::invalid("request must contain error or failure"));
        }
        (Some(error), _) => {
            check_details(error.failure.as_ref())?;
            Answer::HandlerError(error)
        }
        (None, Some(failure)) => match failure.failure_info {
            Some(FailureInfo::NexusHandlerFailureInfo(_)) => Answer::Failed(failure),
            _ => {
                return Err(WireError::invalid(
                    "request Failure must contain error or failure with NexusHandlerFailureInfo",
                ));
            }
        },
    };
    super::respond_nexus_task_completed::answer(&frontend, &token, answer)?;
    Ok(api::RespondNexusTaskFailedResponse {})
}
