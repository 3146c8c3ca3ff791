//! ListTaskQueuePartitions: each node has one partition of a queue.

use node::peers::Contact;
use proto::temporal::api::taskqueue::v1::TaskQueuePartitionMetadata;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    call: Call<api::ListTaskQueuePartitionsRequest>,
) -> Result<api::ListTaskQueuePartitionsResponse, WireError> {
    let frontend = call.frontend;
    let (queue, _) = validate::served_queue(call.request.task_queue.as_ref(), &frontend.limits)?;
    let hosts = match &frontend.node.peers {
        Some(peers) => {
            peers.view().members.iter().map(|member| Contact::of(member).address).collect()
        }
        None => vec![frontend.addresses.grpc.to_string()],
    };
    // The keys are those of the reference.
    let partition = |(index, owner_host_name)| TaskQueuePartitionMetadata {
        key: if index == 0 { queue.to_owned() } else { format!("/_sys/{queue}/{index}") },
        owner_host_name,
    };
    let partitions: Vec<_> = hosts.into_iter().enumerate().map(partition).collect();
    Ok(api::ListTaskQueuePartitionsResponse {
        activity_task_queue_partitions: partitions.clone(),
        workflow_task_queue_partitions: partitions,
    })
}
