use node::matching::QueueKind;
use rpc::error::WireError;

use crate::worker::record_worker_heartbeat::record;
use crate::workflow::poll_workflow_task_queue::poll;
use crate::{Call, api, deployment};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::PollNexusTaskQueueRequest>,
) -> Result<api::PollNexusTaskQueueResponse, WireError> {
    // Heartbeats that are too large are ignored. The poll is not refused because of them.
    let _ = record(&frontend, &metadata, namespace.id, request.worker_heartbeat);
    let to = (namespace.id, QueueKind::Nexus);
    let queue = request.task_queue.as_ref();
    let poll = poll(&frontend, &metadata, to, queue, request.identity)?;
    let Some(mut poll) = poll else {
        return Ok(api::PollNexusTaskQueueResponse::default());
    };
    poll.worker_instance_key = request.worker_instance_key;
    let (options, capabilities) = (request.deployment_options, request.worker_version_capabilities);
    deployment::join(&frontend, to, &mut poll, options, capabilities).await?;
    let polled = frontend.node.poll_nexus_task(&namespace, poll).await?;
    Ok(polled.map(|polled| *polled).unwrap_or_default())
}
