//! PollActivityExecution: waits for the outcome of a standalone activity.

use engine::execution::{Execution, Kind};
use engine::workflows::activity;
use node::shard::When;

use crate::standalone::ACTIVITY;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<api::PollActivityExecutionRequest>,
) -> Result<api::PollActivityExecutionResponse, WireError> {
    let run_id = ACTIVITY.target(&request.activity_id, &request.run_id, &frontend.limits)?;
    let until = frontend.waits_until(&metadata);
    let which = (Kind::Activity, request.activity_id.into(), run_id);
    let extract = |state: &Execution| {
        let state = state.activity()?;
        Some(api::PollActivityExecutionResponse {
            propagated_nexus_serialization_context: None,
            run_id: state.run_id.to_string(),
            outcome: activity::outcome(state),
        })
    };
    let shards = &frontend.node.shards;
    let seen = shards.read_execution_when(&namespace, which, When::Closed, until, extract);
    // The activity is still open. The client asks again.
    Ok(seen.await?.flatten().unwrap_or_default())
}
