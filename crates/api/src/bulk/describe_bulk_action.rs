use engine::execution::{Execution, Kind};
use engine::workflows::batch::State;
use proto::steadfast::api::v1 as own;
use rpc::error::CallError;

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<own::DescribeBulkActionRequest>,
) -> Result<own::DescribeBulkActionResponse, WireError> {
    let extract = |state: &Execution| state.batch_operation().and_then(State::describe_bulk);
    let (shards, id) = (&frontend.node.shards, request.job_id);
    match shards.read_execution(&namespace, Kind::BatchOperation, id, None, extract).await {
        Ok(Some(described)) => Ok(described),
        Ok(None) | Err(CallError::Rejected(_)) => {
            Err(WireError::not_found("there is no bulk action with this job_id"))
        }
        Err(error) => Err(error.into()),
    }
}
