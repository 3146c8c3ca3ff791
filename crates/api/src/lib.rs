//! The API: one file per RPC, in a folder for its subject.
//!
//! A request comes in through [`service`], or from another source through [`Frontend::invoke`]. Its message is decoded
//! and admitted. Then the RPC's own file validates it, passes an input to the engine and builds the answer. There are
//! no workflow rules here. May use `access`, `node` and all below them.
//!
//! - [`table`]: a row for each RPC: which function serves it, and what it needs.
//! - [`rule`]: what a call needs. [`admission`]: admits each call. [`authorization`]: checks the roles of its caller.
//! - [`about`]: the subject of a call. [`levels`]: what it needs of the other nodes.
//! - [`method`]: turns an encoded request into a framed answer.
//! - [`forward`]: passes a call on to another node.
//! - [`service`]: connects HTTP requests and methods. [`receive`]: reads messages. [`reply`]: writes answers.
//! - [`multiplex`]: carries many calls over one stream.
//! - [`operation`]: the name of a call in the metrics.
//! - [`is_open`]: asks the owner of an execution whether it is open.
//! - [`listener`]: the gRPC port. [`waiting`]: the same while the node may not work.
//! - [`diagnosis`]: finds out what is stuck. [`batch_driver`]: runs batch operations through this API.
//! - [`validate`]: checks that several RPCs share.

// Clients still send what the API marks as deprecated, and tools still read it.
#![allow(deprecated)]

mod about;
mod admission;
mod authorization;
pub mod batch_driver;
mod call;
pub mod diagnosis;
mod forward;
mod is_open;
mod levels;
mod listener;
pub mod message_count;
mod method;
mod multiplex;
mod off;
mod operation;
mod own_call;
pub(crate) mod principals;
mod receive;
mod reply;
mod rule;
mod service;
mod size_limits;
mod table;
pub mod test_env;
#[cfg(test)]
pub(crate) mod tests;
mod trace;
pub mod validate;
mod versions;
pub mod waiting;

mod health;
mod reflection;
mod test_service;

mod activity;
mod audit;
mod batch;
mod bulk;
mod cluster;
mod cold_store;
pub mod crontab;
mod deployment;
mod explain;
mod find;
mod function;
pub mod jobs;
mod namespace;
mod nexus;
pub mod outbox;
mod quota;
mod recurring;
mod saved_view;
pub(crate) mod schedule;
mod standalone;
pub mod storage;
mod stream;
mod task_queue;
mod worker;
pub mod worker_heartbeats;
mod workflow;
pub mod wrong_port;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use access::AccessControl;
use access::sign_in::SignIn;
use base::fair_semaphore::FairSemaphore;
use cold::Cold;
use engine::values::limits::Limits;
use futures_util::future::BoxFuture;
use net::tls::Tls;
use node::registry::namespaces::Namespaces;
use node::time_skipping::TimeSkipping;
use node::{Fault, Node};
pub(crate) use proto::temporal::api::workflowservice::v1 as api;
pub(crate) use rpc::error::WireError;
use telemetry::audit::AuditLog;
use telemetry::traces::Tracer;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use uuid::Uuid;

pub use self::activity::reset_activity::RETRIER;
pub use self::authorization::is_about_role;
pub use self::cluster::describe_cluster::DescribeNode;
pub use self::cold_store::RecallMode;
use self::diagnosis::census::Census;
use self::diagnosis::latest_problems::LatestProblems;
pub use self::diagnosis::problem_search::{ProblemKind, unserved_problems};
pub use self::function::apps::keep_in_sync;
pub use self::namespace::archival::warn_of_lost_archives;
pub use self::nexus::complete_operation::{Completion, NEXUS_SERVICE};
use self::worker_heartbeats::Workers;
pub use about::About;
pub use admission::In;
pub(crate) use call::Call;
pub use call::{Caller, Metadata, SERVER_VERSION};
pub use listener::serve;
pub use operation::nexus_operation;
pub use quota::CallCost;
pub use rule::{COMPLETE_NEXUS_OPERATION, CONNECT, DISPATCH_NEXUS_TASK, METRICS, Rule};
pub use table::{OPERATOR_SERVICE, STEADFAST_SERVICE, WORKFLOW_SERVICE};

/// How many changes of namespaces, endpoints, deployments and similar settings may run at the same time: for each
/// [`method::Changer`], and in total.
const CHANGES_MAX: [usize; 2] = [8, 16];
/// How many large requests are handled at the same time: per namespace, and in total.
const LARGE_WRITES_MAX: [usize; 2] = [1, 4];

/// Everything that handlers use.
pub struct Frontend {
    /// Executions and task queues.
    pub node: Arc<Node>,
    pub namespaces: Arc<Namespaces>,
    pub access: Arc<AccessControl>,
    /// The sessions of the web UI, if access control is on.
    pub sign_in: Option<SignIn>,
    pub limits: Limits,
    /// How long a request waits for new events (`history.longPollExpirationInterval`).
    pub history_wait: Duration,
    pub addresses: Addresses,
    pub alerting: Alerting,
    /// The certificates of the ports, if they use TLS.
    pub tls: Option<Arc<Tls>>,
    pub tracer: Option<Tracer>,
    pub stopping: watch::Receiver<bool>,
    /// In each namespace, batch operations start one after the other, because their number is limited.
    batch_starts: Arc<FairSemaphore<Uuid>>,
    latest_problems: LatestProblems,
    census: Census,
    begun_runs: recurring::late::BegunRuns,
    /// The clock, if tests may lock and unlock it.
    pub time_skipping: Option<Arc<TimeSkipping>>,
    /// `None` if the audit log is off.
    pub audit: Option<Arc<AuditLog>>,
    /// `None` without a cold store.
    pub cold: Option<Arc<Cold>>,
    /// `None` without a cold store.
    recall: Option<RecallMode>,
    pub storage: storage::Storage,
    pub outbox: outbox::Problems,
    table: table::Table,
    /// One permit, for the scrape of the metrics that is being answered.
    pub scraping: Arc<Semaphore>,
    reflection: reflection::Reflection,
    watched_health: health::LastCheck,
    pub workers: Workers,
    /// Permits for calls that always run to their end ([`method::Method::runs_to_end`]).
    changing: Arc<FairSemaphore<method::Changer>>,
    large_writes: Arc<FairSemaphore<Uuid>>,
    followers: stream::workflow::Followers,
}

/// Where the server can be reached.
#[derive(Clone)]
pub struct Addresses {
    pub grpc: SocketAddr,
    pub http: SocketAddr,
    /// Where the web UI listens, if it is on.
    pub ui: Option<SocketAddr>,
    /// `--ui-url`.
    pub ui_url: Option<String>,
}

impl Addresses {
    /// What a server without ports reports to its clients.
    pub fn none(ui_url: Option<String>) -> Self {
        let nowhere = SocketAddr::from(([127, 0, 0, 1], 0));
        Self { grpc: nowhere, http: nowhere, ui: None, ui_url }
    }
}

/// The fields of a [`Frontend`] that it does not make itself.
pub struct FrontendParts {
    pub node: Arc<Node>,
    pub namespaces: Arc<Namespaces>,
    pub access: Arc<AccessControl>,
    pub sign_in: Option<SignIn>,
    pub limits: Limits,
    pub history_wait: Duration,
    pub addresses: Addresses,
    pub alerting: Alerting,
    pub tls: Option<Arc<Tls>>,
    pub tracer: Option<Tracer>,
    pub time_skipping: Option<Arc<TimeSkipping>>,
    pub audit: Option<Arc<AuditLog>>,
    pub cold: Option<Arc<Cold>>,
    pub recall: Option<RecallMode>,
    pub stopping: watch::Receiver<bool>,
}

/// What `status` and `why` share with the alerts.
#[derive(Clone)]
pub struct Alerting {
    /// A queue has a backlog when its oldest task or job has waited this long.
    pub backlog_age: Duration,
    pub has_receiver: bool,
    /// It is a server for production, and nobody would get its alerts.
    pub lacks_receiver: bool,
    /// `None` without an SMTP server.
    pub mailer: Option<Arc<dyn crontab::OutputMailer>>,
}

impl Alerting {
    pub const NO_RECEIVER: &str =
        "This server has no receiver for alerts, so nobody is told when work stops.";
    pub const ADD_RECEIVER: &str = "Start it with --alert-webhook or --alert-email.";
}

impl Default for Alerting {
    fn default() -> Self {
        Self {
            backlog_age: Duration::from_secs(5 * 60),
            has_receiver: false,
            lacks_receiver: false,
            mailer: None,
        }
    }
}

impl Frontend {
    /// When a long poll ends at the latest.
    fn waits_until(&self, metadata: &Metadata) -> Instant {
        /// The answer must be sent this long before the client gives up.
        const MARGIN: Duration = Duration::from_secs(1);
        let until = Instant::now() + self.history_wait;
        // If the client waits for less than that, the poll does not wait.
        let client = metadata.deadline.map(|at| at.checked_sub(MARGIN).unwrap_or(at));
        client.map_or(until, |client| client.min(until))
    }

    /// The alerts search a namespace again only after a write in it, and a change of the registry is none.
    fn wake_alerts(&self, namespace: Uuid) {
        self.node.shards.counters().wrote(&[namespace]);
    }

    /// Whether the server accepts work.
    ///
    /// # Errors
    /// The first reason why it does not.
    pub fn ready(&self) -> BoxFuture<'_, Result<(), Fault>> {
        Box::pin(async move {
            // New calls are refused before the node itself stops.
            if *self.stopping.borrow() {
                return Err(Fault::Stopping);
            }
            self.node.ready().await
        })
    }

    /// Whether the process works, or must be restarted.
    ///
    /// # Errors
    /// Why it must be restarted.
    pub fn alive(&self) -> Result<(), Fault> {
        if *self.stopping.borrow() {
            return Ok(());
        }
        self.node.alive()
    }

    pub fn new(parts: FrontendParts) -> Self {
        Self {
            node: parts.node,
            namespaces: parts.namespaces,
            access: parts.access,
            sign_in: parts.sign_in,
            limits: parts.limits,
            history_wait: parts.history_wait,
            addresses: parts.addresses,
            alerting: parts.alerting,
            tls: parts.tls,
            tracer: parts.tracer,
            time_skipping: parts.time_skipping,
            audit: parts.audit,
            cold: parts.cold,
            recall: parts.recall,
            storage: storage::Storage::default(),
            outbox: outbox::Problems::default(),
            stopping: parts.stopping,
            batch_starts: FairSemaphore::new(1, usize::MAX),
            latest_problems: LatestProblems::default(),
            census: Census::default(),
            begun_runs: Default::default(),
            table: table::Table::new(),
            scraping: Arc::new(Semaphore::new(1)),
            reflection: reflection::Reflection::default(),
            watched_health: health::LastCheck::default(),
            workers: Workers::default(),
            changing: FairSemaphore::new(CHANGES_MAX[0], CHANGES_MAX[1]),
            large_writes: FairSemaphore::new(LARGE_WRITES_MAX[0], LARGE_WRITES_MAX[1]),
            followers: stream::workflow::Followers::default(),
        }
    }
}
