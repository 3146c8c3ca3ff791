//! ListWorkers, CountWorkers and DescribeWorker: return what workers report in their heartbeats.

use std::sync::Arc;

use prost::Message;
use proto::temporal::api::worker::v1::{WorkerHeartbeat, WorkerInfo, WorkerListInfo};
use rpc::page_token::{PageTokens, page_size};
use uuid::Uuid;

use super::filter::WorkerFilter;
use crate::{Call, Frontend, WireError, api};

/// The largest page, and the size of a page if the request sets none.
const PAGE_SIZE_MAX: usize = 1000;
/// The size limit for the heartbeats on a page, in bytes. The answer may be twice as large, and clients accept 4 MiB.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// How many workers are compared with a query before other requests get a turn. A query may be long.
const COMPARED_IN_A_ROW: usize = 100;

pub(crate) async fn list(
    Call { frontend, request, namespace, .. }: Call<api::ListWorkersRequest>,
) -> Result<api::ListWorkersResponse, WireError> {
    let filter = WorkerFilter::parse(&request.query)?;
    let tokens = PageTokens::new("ListWorkers", namespace.id);
    // The last worker of the previous page.
    let after = tokens.name(&request.next_page_token)?;
    let size = page_size(request.page_size, PAGE_SIZE_MAX);
    let mut page = select(&frontend, namespace.id, &after, &filter, size + 1).await;
    let fitting = size.min(count_fitting(&page));
    let has_more = page.len() > fitting;
    page.truncate(fitting);
    let last = page.last().filter(|_| has_more);
    let next_page_token = last.map(|last| tokens.token(last.worker_instance_key.as_bytes()));
    Ok(api::ListWorkersResponse {
        next_page_token: next_page_token.unwrap_or_default(),
        workers: page.iter().map(|worker| shown(worker)).collect(),
        workers_info: page.iter().map(info).collect(),
    })
}

pub(crate) async fn count(
    call: Call<api::CountWorkersRequest>,
) -> Result<api::CountWorkersResponse, WireError> {
    let frontend = call.frontend;
    let filter = WorkerFilter::parse(&call.request.query)?;
    let selected = select(&frontend, call.namespace.id, "", &filter, usize::MAX).await;
    Ok(api::CountWorkersResponse { count: i64::try_from(selected.len()).unwrap_or(i64::MAX) })
}

pub(crate) async fn describe(
    call: Call<api::DescribeWorkerRequest>,
) -> Result<api::DescribeWorkerResponse, WireError> {
    let frontend = call.frontend;
    let key = call.request.worker_instance_key;
    let found =
        frontend.workers.find(frontend.node.peers.as_deref(), call.namespace.id, &key).await;
    let found = found.ok_or_else(|| WireError::not_found(format!("Worker {key} not found")))?;
    Ok(api::DescribeWorkerResponse { worker_info: Some(info(&found)) })
}

/// The first workers after a key that match a filter, at most `count_max`.
async fn select(
    frontend: &Frontend,
    namespace: Uuid,
    after: &str,
    filter: &WorkerFilter,
    count_max: usize,
) -> Vec<Arc<WorkerHeartbeat>> {
    let (mut selected, mut next) = (Vec::new(), Some(after.to_owned()));
    while let Some(after) = next {
        let gathered =
            frontend.workers.gather(frontend.node.peers.as_deref(), namespace, &after).await;
        for some in gathered.workers.chunks(COMPARED_IN_A_ROW) {
            let matching = some.iter().filter(|worker| filter.matches(worker));
            selected.extend(matching.cloned());
            if selected.len() >= count_max {
                selected.truncate(count_max);
                return selected;
            }
            tokio::task::yield_now().await;
        }
        next = gathered.more_after;
    }
    selected
}

/// How many of the first workers fit on a page: at least one.
fn count_fitting(workers: &[Arc<WorkerHeartbeat>]) -> usize {
    let mut bytes = 0;
    let fits = |worker: &&Arc<WorkerHeartbeat>| {
        bytes += worker.encoded_len();
        bytes <= PAGE_BYTES_MAX
    };
    workers.iter().take_while(fits).count().max(1)
}

fn info(worker: &Arc<WorkerHeartbeat>) -> WorkerInfo {
    WorkerInfo { worker_heartbeat: Some(WorkerHeartbeat::clone(worker)) }
}

fn shown(worker: &WorkerHeartbeat) -> WorkerListInfo {
    let host = worker.host_info.clone().unwrap_or_default();
    WorkerListInfo {
        worker_instance_key: worker.worker_instance_key.clone(),
        worker_identity: worker.worker_identity.clone(),
        task_queue: worker.task_queue.clone(),
        deployment_version: worker.deployment_version.clone(),
        sdk_name: worker.sdk_name.clone(),
        sdk_version: worker.sdk_version.clone(),
        status: worker.status,
        start_time: worker.start_time,
        host_name: host.host_name,
        worker_grouping_key: host.worker_grouping_key,
        process_id: host.process_id,
        plugins: worker.plugins.clone(),
        drivers: worker.drivers.clone(),
    }
}
