//! RespondQueryTaskCompleted: a worker's answer to a query that had its own task.

use engine::execution::token::QueryTaskToken;
use prost::Message;
use proto::temporal::api::enums::v1::QueryResultType;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    call: Call<api::RespondQueryTaskCompletedRequest>,
    token: QueryTaskToken,
) -> Result<api::RespondQueryTaskCompletedResponse, WireError> {
    let frontend = call.frontend;
    let mut request = call.request;
    let size = request.query_result.as_ref().map_or(0, Message::encoded_len);
    if let Err(refusal) = validate::blob_size(size, &frontend.limits) {
        // An answer that is too large is dropped. The caller gets the reason.
        request.set_completed_type(QueryResultType::Failed);
        request.query_result = None;
        request.error_message = refusal.message;
    }
    frontend.node.respond_query(&token, request)?;
    Ok(api::RespondQueryTaskCompletedResponse {})
}
