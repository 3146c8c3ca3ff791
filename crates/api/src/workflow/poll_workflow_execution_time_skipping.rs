//! PollWorkflowExecutionTimeSkipping: waits for the end of a run's fast-forward.

use engine::values::time::Timestamp;
use engine::workflows::workflow::poll_fast_forward;
use engine::workflows::workflow::state::State;
use node::shard::When;
use proto::temporal::api::enums::v1::FastForwardPollingResult as Polled;

use super::time_skipping;
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<
        api::PollWorkflowExecutionTimeSkippingRequest,
    >,
) -> Result<api::PollWorkflowExecutionTimeSkippingResponse, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    time_skipping::check_enabled(&frontend.limits)?;
    let id = request.fast_forward_id;
    time_skipping::check_id(&id)?;
    let until = frontend.waits_until(&metadata);
    let shards = &frontend.node.shards;
    let workflow_id = execution.workflow_id;
    let extract = |since: Option<Timestamp>| {
        let id = id.clone();
        move |state: &State| {
            let poll = poll_fast_forward(state, &id, since);
            (poll, state.run_id, state.core.seq)
        }
    };
    let first = shards.read(&namespace, workflow_id.as_str(), execution.run_id, extract(None));
    let (mut poll, mut run_id, mut seq) = first.await?;
    let since = poll.info.as_ref().and_then(|info| info.target_time.as_ref());
    let since = since.map(Timestamp::from_proto);
    while poll.result == Polled::PollTimeout {
        let seen = if poll.goes_on {
            // The chain now has another run, which has inherited the fast-forward.
            let seen = shards.read(&namespace, workflow_id.as_str(), None, extract(since));
            Some(seen.await?)
        } else {
            let when = When::RecordsAfter(seq);
            let which = workflow_id.as_str();
            let seen =
                shards.read_when(&namespace, which, Some(run_id), when, until, extract(since));
            seen.await?
        };
        let Some(seen) = seen else { break };
        (poll, run_id, seq) = seen;
    }
    Ok(api::PollWorkflowExecutionTimeSkippingResponse {
        fast_forward_polling_result: poll.result.into(),
        failed_reason: poll.failed_reason.to_owned(),
        fast_forward_info: poll.info,
    })
}
