//! DescribeWorkerDeploymentVersion, with the backlogs of its queues if the request asks for them.

use engine::routing::deployment::TaskQueue;
use node::deployments::kind_of;
use proto::temporal::api::workflowservice::v1::describe_worker_deployment_version_response::VersionTaskQueue;

use super::{check_version, named_version};
use crate::task_queue::describe_task_queue;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DescribeWorkerDeploymentVersionRequest>,
) -> Result<api::DescribeWorkerDeploymentVersionResponse, WireError> {
    let named = request.deployment_version.as_ref();
    if request.version.is_empty() && named.is_none() {
        return Err(WireError::invalid("deployment version cannot be empty"));
    }
    let named = named.filter(|_| request.version.is_empty());
    let name = named_version(named, &request.version)?;
    check_version(&frontend, &name)?;
    let deployment = frontend.node.deployments.get(namespace.id, &name.deployment_name);
    let found = deployment
        .as_ref()
        .and_then(|deployment| Some((deployment, deployment.version(&name.build_id)?)));
    let Some((deployment, version)) = found else {
        return Err(WireError::not_found("Worker Deployment Version not found"));
    };
    let queues = version.task_queues.iter().filter(|_| request.report_task_queue_stats);
    let queues = || queues.map(|queue| queue.name.clone()).collect();
    let descriptions = frontend.node.matching.descriptions(namespace.id, queues).await;
    let shown = |queue: &TaskQueue| {
        let mut shown = VersionTaskQueue {
            name: queue.name.clone(),
            r#type: queue.kind,
            ..VersionTaskQueue::default()
        };
        if let Some(kind) = kind_of(queue.kind()).filter(|_| request.report_task_queue_stats) {
            let part = descriptions.of_version(&queue.name, kind, Some(&name));
            shown.stats = Some(describe_task_queue::stats(&part.stats));
            shown.stats_by_priority_key = part
                .stats_by_priority
                .iter()
                .map(|(key, stats)| (*key, describe_task_queue::stats(stats)))
                .collect();
        }
        shown
    };
    Ok(api::DescribeWorkerDeploymentVersionResponse {
        worker_deployment_version_info: Some(deployment.version_info(version)),
        version_task_queues: version.task_queues.iter().map(shown).collect(),
    })
}
