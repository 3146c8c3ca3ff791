//! ShutdownWorker: the tasks in the worker's sticky queue go to other workers at once, and its polls end.

use std::time::Duration;

use node::matching::QueueKind;
use proto::temporal::api::enums::v1::TaskQueueType;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::ShutdownWorkerRequest>,
) -> Result<api::ShutdownWorkerResponse, WireError> {
    let matching = &frontend.node.matching;
    let instance = &request.worker_instance_key;
    let refusal = "WorkerInstanceKey length exceeds limit.";
    validate::length(instance, &frontend.limits, refusal)?;
    let kinds = kinds(request.task_queue_types());
    if !instance.is_empty() && !request.task_queue.is_empty() {
        matching.dismiss_worker(namespace.id, &request.task_queue, &kinds, instance);
    }
    matching.worker_left(namespace.id, &request.task_queue, &kinds, &request.identity, instance);
    if !request.sticky_task_queue.is_empty() {
        matching.unload_sticky(namespace.id, &request.sticky_task_queue);
    }
    if let Some(connection) = metadata.caller.connection() {
        connection.expect_silence(Duration::ZERO);
    }
    let heartbeats: Vec<_> = request.worker_heartbeat.into_iter().collect();
    // A worker may shut down even if its last heartbeat is too large.
    let _ = frontend.workers.record(namespace.id, heartbeats, frontend.node.clock.now());
    Ok(api::ShutdownWorkerResponse {})
}

/// The requested kinds, or all if the request names none.
fn kinds(types: impl Iterator<Item = TaskQueueType>) -> Vec<QueueKind> {
    let requested: Vec<_> = types.collect();
    let wanted =
        |kind: &QueueKind| requested.is_empty() || requested.contains(&kind.task_queue_type());
    QueueKind::ALL.into_iter().filter(wanted).collect()
}
