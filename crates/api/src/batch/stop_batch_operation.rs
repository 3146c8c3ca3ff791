use std::time::Duration;

use engine::execution::Kind;
use engine::workflows::batch::Input;
use node::shard::When;
use tokio::time::Instant;

use crate::{Call, WireError, api};

/// How long the answer waits for a bulk action to end its page.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::StopBatchOperationRequest>,
) -> Result<api::StopBatchOperationResponse, WireError> {
    if request.job_id.is_empty() {
        return Err(WireError::invalid("JobId is not set on request."));
    }
    if request.reason.is_empty() {
        return Err(WireError::invalid("Reason is not set on request."));
    }
    let stop = Input::Stop(request.reason);
    let shards = &frontend.node.shards;
    shards.step(&namespace, request.job_id.as_str(), None, stop).await?;
    let (which, until) =
        ((Kind::BatchOperation, request.job_id.into(), None), Instant::now() + PAGE_TIMEOUT);
    // The stop is durable, whatever this says.
    let _ = shards.read_execution_when(&namespace, which, When::Closed, until, |_| ()).await;
    Ok(api::StopBatchOperationResponse {})
}
