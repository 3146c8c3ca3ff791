use std::time::Duration;

use node::shard::CallError;
use prost::Message;
use tokio::time::Instant;
use tonic::Code;

use crate::{Call, WireError, api, validate};

/// How long a query waits for a client that sets no deadline.
const WAIT_DEFAULT: Duration = Duration::from_secs(30);

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::QueryWorkflowRequest>,
) -> Result<api::QueryWorkflowResponse, WireError> {
    let run_id = validate::execution(request.execution.as_ref())?.run_id;
    let Some(query) = &request.query else {
        return Err(WireError::invalid("WorkflowQuery is not set on request."));
    };
    if query.query_type.is_empty() {
        return Err(WireError::invalid("QueryType is not set on request."));
    }
    let size = query.query_args.as_ref().map_or(0, Message::encoded_len);
    validate::blob_size(size, &frontend.limits)?;
    let deadline = metadata.deadline.unwrap_or_else(|| Instant::now() + WAIT_DEFAULT);
    match frontend.node.query(&namespace, run_id, request, deadline).await {
        Err(CallError::DeadlineExceeded) => Err(WireError::new(
            Code::DeadlineExceeded,
            "query timed out before a worker could process it",
        )),
        answer => Ok(answer?),
    }
}
