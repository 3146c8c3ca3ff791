//! PollNexusOperationExecution: waits until a standalone operation has started, or has an outcome.

use std::sync::Arc;

use engine::execution::{Execution, Kind};
use engine::workflows::nexus_operation;
use node::shard::When;
use proto::temporal::api::enums::v1::NexusOperationWaitStage as Stage;

use crate::standalone::OPERATION;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<api::PollNexusOperationExecutionRequest>,
) -> Result<api::PollNexusOperationExecutionResponse, WireError> {
    let until_started = match Stage::try_from(request.wait_stage) {
        Ok(Stage::Unspecified | Stage::Closed) => false,
        Ok(Stage::Started) => true,
        Err(_) => {
            let stage = request.wait_stage;
            return Err(WireError::invalid(format!("unsupported wait_stage: {stage}")));
        }
    };
    let mut run_id = OPERATION.target(&request.operation_id, &request.run_id, &frontend.limits)?;
    let until = frontend.waits_until(&metadata);
    let id: Arc<str> = request.operation_id.into();
    let shards = &frontend.node.shards;
    let mut when = if until_started { When::RecordsAfter(0) } else { When::Closed };
    loop {
        let extract = |execution: &Execution| {
            let state = execution.nexus_operation()?;
            let reached = state.is_started().then(|| nexus_operation::poll(state));
            Some((execution.run_id(), execution.seq(), reached))
        };
        let which = (Kind::NexusOperation, Arc::clone(&id), run_id);
        let seen = shards.read_execution_when(&namespace, which, when, until, extract);
        match seen.await?.flatten() {
            Some((_, _, Some(reached))) => return Ok(reached),
            // Any change may be the expected one, so the wait continues after it.
            Some((run, records, None)) => {
                run_id = Some(run);
                when = When::RecordsAfter(records);
            }
            // There is no news. The client asks again.
            None => return Ok(api::PollNexusOperationExecutionResponse::default()),
        }
    }
}
