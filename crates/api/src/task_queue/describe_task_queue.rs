use std::collections::{BTreeMap, BTreeSet};

use engine::routing::deployment::Version;
use engine::routing::matching::Stats;
use engine::values::time::{Timestamp, wire};
use node::matching::{Descriptions, QueueDescription, QueueKind};
use proto::temporal::api::enums::v1::{
    BuildIdTaskReachability, DescribeTaskQueueMode, RateLimitSource, TaskQueueType,
};
use proto::temporal::api::taskqueue::v1::{
    PollerInfo, TaskIdBlock, TaskQueue, TaskQueueConfig, TaskQueueStats, TaskQueueStatus,
    TaskQueueTypeInfo, TaskQueueVersionInfo, TaskQueueVersioningInfo,
};
use proto::temporal::api::workflowservice::v1::describe_task_queue_response::EffectiveRateLimit;
use uuid::Uuid;

use crate::{Call, Frontend, WireError, api, validate};

/// The default rate limit of queues in Temporal's server. Queues here have none, but tools expect one.
const RATE_LIMIT: f32 = 4000.0;

/// How many build ids one call may ask about.
const REACHABILITY_MAX: usize = 5;

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DescribeTaskQueueRequest>,
) -> Result<api::DescribeTaskQueueResponse, WireError> {
    let named = request.task_queue.as_ref();
    if request.api_mode == DescribeTaskQueueMode::Enhanced as i32 {
        let (queue, sticky) = validate::served_queue(named, &frontend.limits)?;
        return enhanced(&frontend, &request, namespace.id, queue, sticky).await;
    }
    let partition = partition(named)?;
    let queue = match partition {
        Some(queue) => queue,
        None => validate::served_queue(named, &frontend.limits)?.0,
    };
    let number = match request.task_queue_type() {
        TaskQueueType::Unspecified => TaskQueueType::Workflow,
        known => known,
    };
    let described = match kind(number).filter(|_| partition.is_none()) {
        Some(kind) => frontend.node.matching.describe(namespace.id, queue, kind).await,
        None => QueueDescription::default(),
    };
    let (rate, source) = rate_limit(&described);
    let by_priority = described.stats_by_priority.iter();
    let status = TaskQueueStatus {
        backlog_count_hint: i64::try_from(described.stats.backlog_count).unwrap_or(i64::MAX),
        rate_per_second: rate.into(),
        task_id_block: Some(TaskIdBlock::default()),
        ..Default::default()
    };
    let configs = &frontend.node.task_queue_configs;
    let config = || configs.get(namespace.id, queue, number);
    Ok(api::DescribeTaskQueueResponse {
        pollers: pollers(&described),
        stats: request.report_stats.then(|| stats(&described.stats)),
        stats_by_priority_key: by_priority
            .filter(|_| request.report_stats)
            .map(|(key, of_key)| (*key, stats(of_key)))
            .collect(),
        versioning_info: Some(versioning_info(
            &frontend,
            namespace.id,
            queue,
            request.task_queue_type(),
        )),
        config: request
            .report_config
            .then(|| config().map(|config| TaskQueueConfig::clone(&config)))
            .flatten(),
        effective_rate_limit: Some(EffectiveRateLimit {
            requests_per_second: rate,
            rate_limit_source: source.into(),
        }),
        task_queue_status: request.include_task_queue_status.then_some(status),
        ..Default::default()
    })
}

/// The queue to which a partition name belongs. Other partitions are empty here, because a queue has only one. But
/// tools ask for all partitions that it would have on other servers.
fn partition(queue: Option<&TaskQueue>) -> Result<Option<&str>, WireError> {
    let name = queue.map_or("", |queue| queue.name.as_str());
    let Some(rest) = name.strip_prefix(validate::RESERVED_PREFIX) else {
        return Ok(None);
    };
    let parts = rest.rsplit_once('/');
    match parts.map(|(queue, number)| (queue, number.parse::<u32>())) {
        Some((queue, Ok(1..))) if !queue.is_empty() => Ok(Some(queue)),
        _ => Err(WireError::invalid(format!("invalid task queue partition name {name}"))),
    }
}

/// The versions for the queue's unpinned tasks.
fn versioning_info(
    frontend: &Frontend,
    namespace: Uuid,
    queue: &str,
    kind: TaskQueueType,
) -> TaskQueueVersioningInfo {
    let kind = match kind {
        TaskQueueType::Unspecified => TaskQueueType::Workflow,
        kind => kind,
    };
    let routing = frontend.node.deployments.routes().of(namespace);
    let current = routing.current(kind, queue);
    let (ramping, percentage, changed) = routing.ramping(kind, queue);
    let dotted = Version::dotted_or_unversioned;
    TaskQueueVersioningInfo {
        current_deployment_version: current.map(Version::to_wire),
        current_version: dotted(current),
        ramping_deployment_version: ramping.map(Version::to_wire),
        ramping_version: if percentage > 0.0 || ramping.is_some() {
            dotted(ramping)
        } else {
            String::new()
        },
        ramping_version_percentage: percentage,
        update_time: changed.map(Timestamp::to_proto),
    }
}

/// The mode that groups by version.
async fn enhanced(
    frontend: &Frontend,
    request: &api::DescribeTaskQueueRequest,
    namespace: Uuid,
    queue: &str,
    sticky: bool,
) -> Result<api::DescribeTaskQueueResponse, WireError> {
    if sticky {
        return Err(WireError::invalid(
            "Enhanced DescribeTaskQueue is not valid for a sticky queue, use \
             api_mode=UNSPECIFIED or a normal queue.",
        ));
    }
    let selection = request.versions.as_ref();
    let build_ids = selection.map_or(&[][..], |selection| &selection.build_ids);
    if request.report_task_reachability && build_ids.len() > REACHABILITY_MAX {
        return Err(WireError::invalid(format!(
            "Too many build ids queried at once with ReportTaskReachability==true, limit: \
             {REACHABILITY_MAX}"
        )));
    }
    let descriptions =
        frontend.node.matching.descriptions(namespace, || [queue.to_owned()].into()).await;
    let mut versions: BTreeSet<String> = build_ids.iter().cloned().collect();
    if selection.is_none_or(|selection| selection.unversioned) {
        versions.insert(String::new());
    }
    if selection.is_some_and(|selection| selection.all_active) {
        let active = descriptions.active_versions(queue).into_iter();
        versions.extend(active.map(|version| version.to_string()));
    }
    let info = |version: &str| TaskQueueVersionInfo {
        types_info: types_info(&descriptions, request, queue, version),
        task_reachability: match (request.report_task_reachability, version) {
            (false, _) => BuildIdTaskReachability::Unspecified,
            (true, "") => BuildIdTaskReachability::Reachable,
            (true, _) => BuildIdTaskReachability::Unreachable,
        }
        .into(),
    };
    Ok(api::DescribeTaskQueueResponse {
        versions_info: versions.iter().map(|version| (version.clone(), info(version))).collect(),
        ..Default::default()
    })
}

/// Information about a version, by type of queue. An empty name means workers without a version.
fn types_info(
    descriptions: &Descriptions<'_>,
    request: &api::DescribeTaskQueueRequest,
    queue: &str,
    version: &str,
) -> BTreeMap<i32, TaskQueueTypeInfo> {
    let mut requested = request.task_queue_types.clone();
    if requested.is_empty() {
        requested = [TaskQueueType::Workflow, TaskQueueType::Activity].map(i32::from).to_vec();
    }
    let part = match version {
        "" => Some(None),
        named => {
            named.split_once(':').map(|(deployment, build)| Some(Version::new(deployment, build)))
        }
    };
    let info = |number: i32| {
        let kind = TaskQueueType::try_from(number).ok().and_then(kind);
        let described =
            kind.zip(part.as_ref()).map_or_else(QueueDescription::default, |(kind, part)| {
                descriptions.of_version(queue, kind, part.as_ref())
            });
        TaskQueueTypeInfo {
            pollers: if request.report_pollers { pollers(&described) } else { Vec::new() },
            stats: request.report_stats.then(|| stats(&described.stats)),
        }
    };
    requested.into_iter().map(|number| (number, info(number))).collect()
}

/// The kind of queue for a type, if it is served.
fn kind(number: TaskQueueType) -> Option<QueueKind> {
    QueueKind::ALL.into_iter().find(|kind| kind.task_queue_type() == number)
}

/// The rate limit in effect, and its source.
fn rate_limit(described: &QueueDescription) -> (f32, RateLimitSource) {
    use engine::routing::matching::RateLimitSource as Source;
    match described.rate_limit {
        None => (RATE_LIMIT, RateLimitSource::System),
        // The field on the wire has no more digits.
        Some((rate, Source::System)) => (rate as f32, RateLimitSource::System),
        Some((rate, Source::Worker)) => (rate as f32, RateLimitSource::Worker),
        Some((rate, Source::Api)) => (rate as f32, RateLimitSource::Api),
    }
}

pub(crate) fn stats(stats: &Stats) -> TaskQueueStats {
    TaskQueueStats {
        approximate_backlog_count: i64::try_from(stats.backlog_count).unwrap_or(i64::MAX),
        approximate_backlog_age: Some(wire(stats.backlog_age)),
        tasks_add_rate: stats.add_rate,
        tasks_dispatch_rate: stats.dispatch_rate,
        rate_limiting_active: stats.rate_limiting_active,
    }
}

fn pollers(described: &QueueDescription) -> Vec<PollerInfo> {
    let shown = |poller: &engine::routing::matching::PollerInfo| PollerInfo {
        last_access_time: Some(Timestamp(poller.last_access_ns).to_proto()),
        identity: poller.identity.clone(),
        rate_per_second: poller.rate_per_second,
        deployment_options: poller.deployment_options.clone(),
        worker_version_capabilities: poller.version_capabilities.clone(),
    };
    described.pollers.iter().map(shown).collect()
}
