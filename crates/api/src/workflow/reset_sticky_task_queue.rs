//! ResetStickyTaskQueue: the worker no longer has this run cached.

use engine::workflows::workflow::Input;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::ResetStickyTaskQueueRequest>,
) -> Result<api::ResetStickyTaskQueueResponse, WireError> {
    let execution = validate::execution(request.execution.as_ref())?;
    let input = Input::ResetStickyTaskQueue;
    frontend.node.shards.step(&namespace, execution.workflow_id, execution.run_id, input).await?;
    Ok(api::ResetStickyTaskQueueResponse {})
}
