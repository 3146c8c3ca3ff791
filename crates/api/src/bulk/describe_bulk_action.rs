use engine::execution::{Execution, Kind};
use engine::workflows::batch::State;
use proto::steadfast::api::v1 as own;

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<own::DescribeBulkActionRequest>,
) -> Result<own::DescribeBulkActionResponse, WireError> {
    let extract = |state: &Execution| state.batch_operation().and_then(State::describe_bulk);
    let (shards, id) = (&frontend.node.shards, request.job_id);
    match shards.read_execution(&namespace, Kind::BatchOperation, id, None, extract).await {
        Ok(Some(described)) => Ok(described),
        Err(error) if !error.is_final() => Err(error.into()),
        Ok(None) | Err(_) => Err(WireError::not_found("there is no bulk action with this job_id")),
    }
}
