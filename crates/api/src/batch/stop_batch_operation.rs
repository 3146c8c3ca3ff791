use engine::workflows::batch::Input;

use crate::{Call, WireError, api};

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
    frontend.node.shards.step(&namespace, request.job_id, None, stop).await?;
    Ok(api::StopBatchOperationResponse {})
}
