//! RespondNexusTaskCompleted: a worker's answer to a request to a Nexus handler.

use engine::execution::token::{self, NexusTaskToken};
use engine::values::rejection::Rejection;
use node::outbound::nexus::Answer;
use proto::temporal::api::nexus::v1::response::Variant;
use proto::temporal::api::nexus::v1::start_operation_response::Variant as Started;
use proto::temporal::api::nexus::v1::{Failure, Response};

use crate::{Call, Frontend, WireError, api};

const OPERATION_TOKEN_MAX: usize = 4096;

pub(crate) async fn handle(
    call: Call<api::RespondNexusTaskCompletedRequest>,
    token: NexusTaskToken,
) -> Result<api::RespondNexusTaskCompletedResponse, WireError> {
    let frontend = call.frontend;
    let mut response = call.request.response.unwrap_or_default();
    check(&mut response)?;
    answer(&frontend, &token, Answer::Response(response))?;
    Ok(api::RespondNexusTaskCompletedResponse {})
}

/// Passes a worker's answer to the caller of the request.
pub(super) fn answer(
    frontend: &Frontend,
    token: &NexusTaskToken,
    answer: Answer,
) -> Result<(), Rejection> {
    let (id, namespace) = (token::id(&token.task_id), token::id(&token.namespace_id));
    if frontend.node.nexus.tasks.answer(id, namespace, answer) {
        return Ok(());
    }
    Err(Rejection::NotFound("Nexus task not found or already expired".to_owned()))
}

fn check(response: &mut Response) -> Result<(), Rejection> {
    let Some(Variant::StartOperation(started)) = &mut response.variant else {
        return Ok(());
    };
    match &mut started.variant {
        Some(Started::AsyncSuccess(started)) => {
            // Older workers send an id instead of a token.
            if started.operation_token.is_empty() {
                started.operation_token = std::mem::take(&mut started.operation_id);
            }
            match started.operation_token.len() {
                0 => Err(Rejection::invalid("missing opration token in response")),
                length if length > OPERATION_TOKEN_MAX => Err(Rejection::invalid(format!(
                    "operation token length exceeds allowed limit \
                     ({length}/{OPERATION_TOKEN_MAX})"
                ))),
                _ => Ok(()),
            }
        }
        Some(Started::OperationError(error)) => check_details(error.failure.as_ref()),
        Some(Started::SyncSuccess(_) | Started::Failure(_)) | None => Ok(()),
    }
}

/// Checks that failure details are JSON, because they are passed on as JSON.
pub(crate) fn check_details(failure: Option<&Failure>) -> Result<(), Rejection> {
    let details = failure.map(|failure| &failure.details);
    let size = details.map_or(Ok(()), |details| engine::values::json_tree::check(details));
    size.map_err(|error| {
        Rejection::invalid(format!("the JSON of the failure details is too large: {error}"))
    })?;
    let sound = details.is_none_or(|details| {
        details.is_empty() || serde_json::from_slice::<serde_json::Value>(details).is_ok()
    });
    if sound {
        return Ok(());
    }
    Err(Rejection::invalid("failure details must be JSON serializable"))
}
