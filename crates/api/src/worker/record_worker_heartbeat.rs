//! RecordWorkerHeartbeat: workers report on themselves.

use crate::worker_heartbeats;
use proto::temporal::api::worker::v1::WorkerHeartbeat;
use uuid::Uuid;

use crate::{Call, Frontend, Metadata, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::RecordWorkerHeartbeatRequest>,
) -> Result<api::RecordWorkerHeartbeatResponse, WireError> {
    record(&frontend, &metadata, namespace.id, request.worker_heartbeat)
        .map_err(|refusal| WireError::invalid(refusal.to_string()))?;
    Ok(api::RecordWorkerHeartbeatResponse {})
}

/// Keeps heartbeats for the list of workers, and as signs of life.
pub(crate) fn record(
    frontend: &Frontend,
    metadata: &Metadata,
    namespace: Uuid,
    heartbeats: Vec<WorkerHeartbeat>,
) -> Result<(), worker_heartbeats::TooMuch> {
    worker_heartbeats::check(&heartbeats)?;
    let own = metadata.caller.connection().filter(|_| metadata.forwarded.is_none());
    if let Some(connection) = own.filter(|_| !heartbeats.is_empty()) {
        connection.expect_silence(sdk_failures::silence_max(&metadata.client_name, true));
        let is_valid = |it: &&WorkerHeartbeat| {
            it.task_queue.len().max(it.worker_identity.len()) <= frontend.limits.id_length_max
        };
        for heartbeat in heartbeats.iter().filter(is_valid) {
            frontend.node.matching.hear_worker(namespace, heartbeat, connection.end());
        }
    }
    frontend.workers.record(namespace, heartbeats, frontend.node.clock.now())
}
