//! ListTaskQueues: the task queues of a namespace, what waits in them, and their workers.

use engine::explain::ExplainContext;
use engine::explain::problem::is_unserved;
use engine::routing::matching::{Presence, PresentWorker};
use engine::values::time::{self, Timestamp};
use node::matching::{ListedQueue, QueueKind};
use proto::steadfast::api::v1::{
    ListTaskQueuesRequest, ListTaskQueuesResponse, TaskQueue, TaskQueueWorker,
};

use crate::{Call, WireError};

/// How many task queues, and how many workers of each of them, an answer has.
const QUEUES_MAX: usize = 1000;
const WORKERS_MAX: usize = 100;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<ListTaskQueuesRequest>,
) -> Result<ListTaskQueuesResponse, WireError> {
    let survey = frontend.node.survey();
    let (count, queues) = match &*request.task_queue {
        "" => survey.list(namespace.id, QUEUES_MAX).await,
        name => {
            survey.include([(namespace.id, name.into())]).await;
            let one = |kind| ListedQueue {
                name: name.into(),
                kind,
                presence: survey.presence(namespace.id, name, kind),
            };
            let all = [QueueKind::Workflow, QueueKind::Activity, QueueKind::Nexus].map(one);
            (all.len(), all.into())
        }
    };
    let server = survey.server();
    Ok(ListTaskQueuesResponse {
        task_queues: queues.into_iter().map(|queue| shown(queue, &server)).collect(),
        total_count: number(count),
    })
}

fn shown(ListedQueue { name, kind, presence }: ListedQueue, server: &ExplainContext) -> TaskQueue {
    let unserved = is_unserved(&presence, server);
    let connected = presence.connected_count();
    let abandoned_time = presence.abandoned_ns().map(|at_ns| Timestamp(at_ns).to_proto());
    let Presence { workers, stats, rate_limit, .. } = presence;
    TaskQueue {
        name: name.to_string(),
        task_queue_type: kind.task_queue_type().into(),
        backlog_count: i64::from(number(stats.backlog_count)),
        backlog_age: Some(time::wire(stats.backlog_age)),
        tasks_add_rate: stats.add_rate,
        tasks_dispatch_rate: stats.dispatch_rate,
        rate_limit: rate_limit.map(|rate| rate as f32),
        workers: workers.into_iter().take(WORKERS_MAX).map(worker).collect(),
        abandoned_time,
        connected_worker_count: number(connected),
        unserved,
    }
}

fn worker(worker: PresentWorker) -> TaskQueueWorker {
    let connected = worker.is_connected();
    let (deployment_name, build_id) = match (worker.deployment_options, worker.version_capabilities)
    {
        (Some(options), _) => (options.deployment_name, options.build_id),
        (None, Some(build)) => (build.deployment_series_name, build.build_id),
        (None, None) => Default::default(),
    };
    TaskQueueWorker {
        identity: worker.identity,
        last_poll_time: Some(Timestamp(worker.last_poll_ns).to_proto()),
        connected,
        deployment_name,
        build_id,
    }
}

fn number(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}
