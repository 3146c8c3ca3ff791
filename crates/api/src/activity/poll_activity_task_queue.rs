use node::matching::QueueKind;
use rpc::error::WireError;

use crate::workflow::poll_workflow_task_queue::poll;
use crate::{Call, api, deployment};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::PollActivityTaskQueueRequest>,
) -> Result<api::PollActivityTaskQueueResponse, WireError> {
    let to = (namespace.id, QueueKind::Activity);
    let queue = request.task_queue.as_ref();
    let poll = poll(&frontend, &metadata, to, queue, request.identity)?;
    let Some(mut poll) = poll else {
        return Ok(api::PollActivityTaskQueueResponse::default());
    };
    poll.max_tasks_per_second =
        request.task_queue_metadata.and_then(|metadata| metadata.max_tasks_per_second);
    poll.worker_instance_key = request.worker_instance_key;
    poll.control_queue = request.worker_control_task_queue;
    let (options, capabilities) = (request.deployment_options, request.worker_version_capabilities);
    deployment::join(&frontend, to, &mut poll, options, capabilities).await?;
    let polled = frontend.node.poll_activity_task(&namespace, poll).await?;
    Ok(polled.map(|polled| *polled).unwrap_or_default())
}
