//! What a node tells a peer about its part of some task queues (docs/operate/cluster.md#what-no-node-knows-alone).

use std::time::Duration;

use engine::routing::deployment::Version;
use engine::routing::matching::{
    ConnectionEnd, Departure, Presence, PresentWorker, Stats, WorkerId,
};
use prost::Message;
use proto::temporal::api::common::v1::WorkerVersionCapabilities;
use proto::temporal::api::deployment::v1::{WorkerDeploymentOptions, WorkerDeploymentVersion};

use super::QueueKind;
use peers::{Kind, PeerRequest};

/// When a report has this many bytes, each further queue in it has only one worker.
pub(super) const REPORT_BYTES_MAX: usize = 8 << 20;

/// Asks for the workers and the backlog of task queues, of all kinds and versions.
#[derive(Clone, PartialEq, Message)]
pub struct AskPresence {
    #[prost(message, repeated, tag = "1")]
    pub(super) queues: Vec<Named>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Named {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) namespace: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) name: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct PresenceReport {
    /// In the order of the request.
    #[prost(message, repeated, tag = "1")]
    pub(super) queues: Vec<ReportedQueue>,
    /// When the node started, in nanoseconds since the epoch.
    #[prost(int64, tag = "2")]
    pub(super) started_ns: i64,
    /// When it last saw a node leave.
    #[prost(int64, optional, tag = "3")]
    pub(super) lost_node_ns: Option<i64>,
}

impl PeerRequest for AskPresence {
    const KIND: Kind = Kind::Presence;
    type Response = PresenceReport;
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReportedQueue {
    #[prost(message, repeated, tag = "1")]
    pub(super) parts: Vec<ReportedPart>,
    /// Workers are missing: see [`REPORT_BYTES_MAX`].
    #[prost(bool, tag = "2")]
    pub(super) is_cut: bool,
}

/// The part of a task queue that has one kind of tasks for workers of one version.
#[derive(Clone, PartialEq, Message)]
pub struct Part {
    /// A `TaskQueueType`.
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(message, optional, tag = "2")]
    version: Option<WorkerDeploymentVersion>,
}

impl Part {
    pub fn new(kind: QueueKind, version: Option<&Version>) -> Self {
        Self { kind: kind.task_queue_type().into(), version: version.map(Version::to_wire) }
    }

    /// `None` if only a newer node knows the kind.
    pub fn read(&self) -> Option<(QueueKind, Option<Version>)> {
        Some((QueueKind::of_number(self.kind)?, Version::from_wire(self.version.as_ref())))
    }
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReportedPart {
    #[prost(message, required, tag = "1")]
    pub(super) part: Part,
    #[prost(message, repeated, tag = "2")]
    workers: Vec<ReportedWorker>,
    #[prost(message, optional, tag = "3")]
    last_worker: Option<ReportedWorker>,
    #[prost(message, required, tag = "4")]
    stats: ReportedStats,
    #[prost(double, optional, tag = "5")]
    rate_limit: Option<f64>,
}

impl ReportedPart {
    pub(super) fn new(part: Part, presence: Presence, now_ns: i64) -> Self {
        let worker = |worker| ReportedWorker::new(worker, now_ns);
        Self {
            part,
            workers: presence.workers.into_iter().map(worker).collect(),
            last_worker: presence.last_worker.map(worker),
            stats: presence.stats.into(),
            rate_limit: presence.rate_limit,
        }
    }

    pub(super) fn into_presence(self) -> Presence {
        Presence {
            workers: self.workers.into_iter().map(PresentWorker::from).collect(),
            last_worker: self.last_worker.map(PresentWorker::from),
            stats: self.stats.into(),
            rate_limit: self.rate_limit,
        }
    }
}

#[derive(Clone, PartialEq, Message)]
struct ReportedWorker {
    #[prost(fixed64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    identity: String,
    #[prost(int64, tag = "3")]
    since_ns: i64,
    #[prost(int64, tag = "4")]
    last_poll_ns: i64,
    #[prost(message, optional, tag = "5")]
    deployment_options: Option<WorkerDeploymentOptions>,
    #[prost(message, optional, tag = "6")]
    version_capabilities: Option<WorkerVersionCapabilities>,
    #[prost(int64, optional, tag = "7")]
    left_ns: Option<i64>,
    #[prost(bool, tag = "8")]
    has_shut_down: bool,
    /// Whether its connection is open.
    #[prost(bool, tag = "9")]
    is_open: bool,
    #[prost(bool, tag = "10")]
    is_refused: bool,
}

impl ReportedWorker {
    fn new(worker: PresentWorker, now_ns: i64) -> Self {
        Self {
            id: worker.id.to_bits(),
            is_open: worker.has_open_connection(now_ns),
            identity: worker.identity,
            since_ns: worker.since_ns,
            last_poll_ns: worker.last_poll_ns,
            deployment_options: worker.deployment_options,
            version_capabilities: worker.version_capabilities,
            left_ns: worker.left.map(|(at_ns, _)| at_ns),
            has_shut_down: matches!(worker.left, Some((_, Departure::ShutDown))),
            is_refused: matches!(worker.left, Some((_, Departure::Refused))),
        }
    }
}

impl From<ReportedWorker> for PresentWorker {
    fn from(worker: ReportedWorker) -> Self {
        let how = match (worker.has_shut_down, worker.is_refused) {
            (true, _) => Departure::ShutDown,
            (_, true) => Departure::Refused,
            _ => Departure::LostConnection,
        };
        Self {
            id: WorkerId::from_bits(worker.id),
            identity: worker.identity,
            since_ns: worker.since_ns,
            last_poll_ns: worker.last_poll_ns,
            deployment_options: worker.deployment_options,
            version_capabilities: worker.version_capabilities,
            left: worker.left_ns.map(|at_ns| (at_ns, how)),
            connection: worker.is_open.then(ConnectionEnd::default),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct ReportedStats {
    #[prost(uint64, tag = "1")]
    backlog_count: u64,
    #[prost(uint64, tag = "2")]
    backlog_age_ns: u64,
    #[prost(float, tag = "3")]
    add_rate: f32,
    #[prost(float, tag = "4")]
    dispatch_rate: f32,
    #[prost(bool, tag = "5")]
    rate_limiting_active: bool,
}

impl From<Stats> for ReportedStats {
    fn from(stats: Stats) -> Self {
        Self {
            backlog_count: stats.backlog_count as u64,
            backlog_age_ns: stats.backlog_age.as_nanos().try_into().unwrap_or(u64::MAX),
            add_rate: stats.add_rate,
            dispatch_rate: stats.dispatch_rate,
            rate_limiting_active: stats.rate_limiting_active,
        }
    }
}

impl From<ReportedStats> for Stats {
    fn from(stats: ReportedStats) -> Self {
        Self {
            backlog_count: stats.backlog_count as usize,
            backlog_age: Duration::from_nanos(stats.backlog_age_ns),
            add_rate: stats.add_rate,
            dispatch_rate: stats.dispatch_rate,
            rate_limiting_active: stats.rate_limiting_active,
        }
    }
}

/// Asks which task queues a namespace has.
#[derive(Clone, PartialEq, Message)]
pub struct AskQueueNames {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) namespace: Vec<u8>,
    #[prost(uint64, tag = "2")]
    pub(super) max: u64,
    /// Only those that connected workers have polled within the last minutes.
    #[prost(bool, tag = "3")]
    pub(super) only_polled: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct QueueNames {
    /// Those whose tasks wait longest come first.
    #[prost(message, repeated, tag = "1")]
    pub(super) first: Vec<ListedName>,
    #[prost(uint64, tag = "2")]
    pub(super) count: u64,
}

impl PeerRequest for AskQueueNames {
    const KIND: Kind = Kind::QueueNames;
    type Response = QueueNames;
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ListedName {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    /// A `TaskQueueType`.
    #[prost(int32, tag = "2")]
    pub(super) kind: i32,
    /// When its oldest task became ready. The largest number if none waits.
    #[prost(int64, tag = "3")]
    pub(super) oldest_ns: i64,
}
