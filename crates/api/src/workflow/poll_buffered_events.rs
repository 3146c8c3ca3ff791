//! PollBufferedEvents (docs/internals/small-sdk.md#events-during-a-step).

use engine::workflows::workflow::{State, held_task};
use node::shard::When;
use proto::steadfast::api::v1::{PollBufferedEventsRequest, PollBufferedEventsResponse};
use proto::temporal::api::common::v1::WorkflowExecution;

use crate::{Call, WireError, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<PollBufferedEventsRequest>,
) -> Result<PollBufferedEventsResponse, WireError> {
    let PollBufferedEventsRequest { workflow_id, run_id, started_event_id, waits, .. } = request;
    let execution = validate::execution(Some(&WorkflowExecution { workflow_id, run_id }))?;
    let (shards, id) = (&frontend.node.shards, execution.workflow_id.as_str());
    let read =
        move |state: &State| held_task::has_buffered_events(state, started_event_id) == Some(true);
    let has_events = if waits {
        let (when, until) =
            (When::TaskInterrupted(started_event_id), frontend.waits_until(&metadata));
        shards
            .read_when(&namespace, id, execution.run_id, when, until, read)
            .await?
            .unwrap_or_default()
    } else {
        shards.read(&namespace, id, execution.run_id, read).await?
    };
    Ok(PollBufferedEventsResponse { has_events })
}
