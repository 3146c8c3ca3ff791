use engine::execution::{Execution, Kind, missing};
use engine::workflows::batch;

use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DescribeBatchOperationRequest>,
) -> Result<api::DescribeBatchOperationResponse, WireError> {
    let id = request.job_id;
    if id.is_empty() {
        return Err(WireError::invalid("JobId is not set on request."));
    }
    let kind = Kind::BatchOperation;
    let extract = |state: &Execution| state.batch_operation().map(batch::State::describe);
    let described =
        frontend.node.shards.read_execution(&namespace, kind, id.as_str(), None, extract);
    described.await?.ok_or_else(|| missing(kind.number(), &id, None).into())
}
