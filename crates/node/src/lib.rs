//! A node runs executions: it puts a store, shards and matching together. The API calls [`Node`].
//!
//! - [`shard`]: the single writers of executions. [`matching`]: brings tasks to workers. `calls`: what waits for both.
//! - [`outbound`]: calls to Nexus handlers and apps.
//! - [`registry`]: namespaces and other settings that all nodes share. [`deployments`], [`quotas`]: two of them, with their rules.
//! - [`cluster`]: reports on the other nodes. [`formats`]: whether the store may have streams and chunks.
//! - [`memory`]: the budget, and the files with backlogs.
//! - [`levels`]: keeps each server from data that it does not understand.
//! - [`diagnosis`]: finds the workflows that lack a worker. [`statistics`], [`visibility`]: what lists and charts read.
//! - `health`: whether the node accepts work. `delete_namespace`: deletes all that a deleted namespace has.
//! - [`lost_commits`]: whether workers may know more than the store. [`time_skipping`]: a clock for tests of workflows.
//!
//! May use `peers`, `telemetry`, `chunks` and all below them. It knows no credential, route or flag.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod calls;
pub mod cluster;
mod delete_namespace;
pub mod deployments;
pub mod diagnosis;
pub mod formats;
mod health;
pub mod levels;
pub mod lost_commits;
pub mod matching;
pub mod memory;
pub mod outbound;
pub mod quotas;
pub mod registry;
pub mod shard;
pub mod statistics;
#[cfg(test)]
pub mod tests;
pub mod time_skipping;
pub mod visibility;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use base::background::Vital;
use base::sync::Mutex;
use bytes::Bytes;
use clock::{Clock, SystemClock};
use engine::values::limits::Limits;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use net::web_client::AppTransport;
pub use peers;
use proto::steadfast::api::v1::Quota;
use proto::temporal::api::query::v1::WorkflowQueryResult;
use store::{ExecutionKey, Store, StoreError};
use telemetry::metrics::Metrics;
use tokio::sync::mpsc;
use tokio::time::timeout;
use uuid::Uuid;

pub use self::calls::poll::{PolledKind, PolledWorkflowTask};
pub use self::calls::update::{UpdateWait, UpdateWithStartError, Updated};
use self::cluster::events::OwnEvents;
pub use self::cluster::state::{InTimeError, in_time};
pub use self::diagnosis::stranded::LISTED_MAX;
pub use self::health::Fault;
use self::health::Liveness;
use crate::deployments::Deployments;
use crate::formats::Formats;
use crate::levels::Levels;
use crate::lost_commits::LostCommits;
use crate::matching::{Matching, PendingRequests, Query};
use crate::memory::Memory;
use crate::outbound::callback_tokens::CallbackTokens;
use crate::outbound::calls::Executions;
use crate::outbound::functions::{DRAIN_TIMEOUT, Functions, Offers};
use crate::outbound::nexus::system::SystemEndpoint;
use crate::outbound::nexus::{
    Breakers, CallLimits, Endpoints, HttpClient, NexusTasks, OutsideCalls,
};
use crate::quotas::Quotas;
use crate::registry::Registries;
use crate::registry::crontabs::Crontabs;
use crate::registry::expected_errors::ExpectedErrors;
use crate::registry::namespaces::NamespaceById;
use crate::registry::removed_work::RemovedWork;
use crate::registry::saved_views::SavedViews;
use crate::registry::task_queues::TaskQueueConfigs;
use crate::shard::{ShardOptions, Shards, Streams};
use crate::statistics::Statistics;
use peers::Peers;

/// The default of [`NodeOptions::poll_hold_max`] (docs/reference/behaviour.md#long-polls).
pub const POLL_HOLD_MAX: Duration = Duration::from_secs(60);
/// The default of [`NodeOptions::cache_bytes_max`].
pub const CACHE_BYTES_MAX: usize = 128 << 20;
/// An empty answer is sent this long before the client's deadline.
const POLL_MARGIN: Duration = Duration::from_millis(1500);
/// Polls with less time than this are answered at once.
const POLL_TIME_MIN: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct NodeOptions {
    pub cache_bytes_max: usize,
    /// The size of the [budget](base::memory_budget).
    pub budget_bytes: usize,
    pub limits: Limits,
    pub clock: Arc<dyn Clock>,
    /// The seed of random numbers. It must differ from start to start.
    pub seed: u64,
    /// The URL at which this server receives completion callbacks. `{namespace}` stands for a namespace.
    pub callback_url: String,
    /// Whether it is the address of this process, because the operator has named none.
    pub callback_url_is_own: bool,
    /// Signs the tokens of these callbacks, if access control is on.
    pub callback_tokens: Option<CallbackTokens>,
    /// The longest time that a task poll is held (`matching.longPollExpirationInterval`).
    pub poll_hold_max: Duration,
    /// After a start, tasks are held back so that older ones can go first, but never longer than this.
    pub recovery_wait_max: Duration,
    /// The quota of each namespace, as long as the store has none for `*`.
    pub namespace_quota: Option<Quota>,
    /// How long the calls of apps may take to end before a stop or a hand-over (`functions.drainTimeout`).
    pub drain_timeout: Duration,
    /// Without it, the calls of apps go over the network.
    pub app_transport: Option<Arc<dyn AppTransport>>,
    /// If set, executions send no request to another server, for this reason.
    pub outbound_refusal: Option<&'static str>,
}

impl Default for NodeOptions {
    /// With the operating system's clock and a random seed.
    fn default() -> Self {
        let (seed, _) = Uuid::new_v4().as_u64_pair();
        Self {
            cache_bytes_max: CACHE_BYTES_MAX,
            budget_bytes: base::memory_limit::budget(),
            limits: Limits::default(),
            clock: Arc::new(SystemClock::default()),
            seed,
            callback_url: "http://127.0.0.1:7243/namespaces/{namespace}/nexus/callback".to_owned(),
            callback_url_is_own: true,
            callback_tokens: None,
            poll_hold_max: POLL_HOLD_MAX,
            recovery_wait_max: Duration::from_secs(2),
            namespace_quota: None,
            drain_timeout: DRAIN_TIMEOUT,
            app_transport: None,
            outbound_refusal: None,
        }
    }
}

/// A node. Share it as `Arc<Node>`.
pub struct Node {
    pub shards: Shards,
    pub streams: Arc<Streams>,
    pub matching: Matching,
    pub memory: Memory,
    /// `None` unless the node is a member of a cluster.
    pub peers: Option<Arc<Peers>>,
    pub registries: Registries,
    pub formats: Formats,
    pub levels: Levels,
    pub lost_commits: LostCommits,
    /// The namespaces whose deletion has begun here.
    deleting: Mutex<BTreeSet<Uuid>>,
    pub task_queue_configs: Arc<TaskQueueConfigs>,
    pub deployments: Arc<Deployments>,
    pub saved_views: SavedViews,
    pub expected_errors: ExpectedErrors,
    pub crontabs: Crontabs,
    pub removed_work: RemovedWork,
    pub functions: Arc<Functions>,
    pub quotas: Quotas,
    pub statistics: Arc<Statistics>,
    pub metrics: Arc<Metrics>,
    own_events: OwnEvents,
    pub started: Timestamp,
    /// Queries that wait for a worker's answer.
    queries: PendingRequests<Query, WorkflowQueryResult>,
    pub nexus: Nexus,
    /// As in [`NodeOptions`].
    callback_url_is_own: bool,
    /// For lists, counts and cluster metadata.
    pub store: Arc<dyn Store>,
    pub clock: Arc<dyn Clock>,
    /// The tasks that the node cannot work without. The server adds the tasks that serve the API.
    pub vital: Vital,
    liveness: Liveness,
    /// When [`Node::ready`] last wrote to the store, unless the store has refused a write since.
    store_wrote: Mutex<Option<Timestamp>>,
    /// How many transactions of the store had failed before that write.
    store_failed: AtomicU64,
    /// Since when [`Node::ready`] finds a fault.
    fault_noticed: Mutex<Option<Timestamp>>,
    /// The thread that asks the disk how full it is holds this lock.
    asking_disk: Arc<tokio::sync::Mutex<()>>,
    pub poll_hold_max: Duration,
}

/// The work that the shards hand to the parts above the node.
pub struct Handed {
    /// For the frontend, whose API they call.
    pub batch_operations: mpsc::UnboundedReceiver<ExecutionKey>,
    /// For the server, which has the keys that sign the calls.
    pub function_offers: Offers,
}

pub struct Nexus {
    pub endpoints: Arc<Endpoints>,
    /// Requests that wait for a worker's answer.
    pub tasks: Arc<NexusTasks>,
    /// Pause calls to destinations that fail.
    pub breakers: Arc<Breakers>,
    pub system: SystemEndpoint,
}

impl Node {
    /// Starts a node over a store. It accepts work at once, and loads pending work from the store in the background.
    ///
    /// # Errors
    /// If the store cannot be read. If it cannot be written, the node tries again until it can.
    pub fn start(
        options: NodeOptions,
        registries: &Registries,
        namespaces: Arc<dyn NamespaceById>,
    ) -> BoxFuture<'_, Result<(Arc<Self>, Handed), StoreError>> {
        Box::pin(async move {
            let (store, peers, vital) = (registries.store(), registries.peers(), Vital::default());
            let cache_bytes_max = options.limits.cache_bytes_max.unwrap_or(options.cache_bytes_max);
            let memory = Memory::new(options.budget_bytes, cache_bytes_max / 2, vital.clone());
            let endpoints = Arc::new(Endpoints::open(registries).await?);
            let configs = Arc::new(TaskQueueConfigs::open(registries, options.clock.now()).await?);
            let levels = Levels::new(Arc::clone(&store), peers.clone());
            let formats = Formats::open(registries, levels.clone()).await?;
            let lost_commits =
                LostCommits::open(&*store, peers.as_deref(), options.clock.now()).await?;
            let expected_errors = ExpectedErrors::open(registries).await?;
            let crontabs = Crontabs::open(registries).await?;
            let removed_work = RemovedWork::open(registries).await?;
            let saved_views = SavedViews::open(registries).await?;
            let (transport, refusal) = (options.app_transport.clone(), options.outbound_refusal);
            let functions = Functions::open(
                registries,
                transport,
                options.drain_timeout,
                refusal,
                Arc::clone(&memory.budget),
            )
            .await?;
            let quotas = Quotas::open(registries, options.namespace_quota).await?;
            let deployments = Arc::new(Deployments::open(registries).await?);
            let statistics = Statistics::new(Arc::clone(&options.clock));
            let metrics = Metrics::new();
            let matching = Matching::new(
                Arc::clone(&options.clock),
                Arc::clone(&configs),
                deployments.routes(),
                Arc::clone(&statistics),
                Arc::clone(&metrics),
                &memory,
                peers.clone().map(|peers| (peers, &vital)),
            );
            let (calls_to, calls) = mpsc::unbounded_channel();
            let (batch_operations_to, batch_operations) = mpsc::unbounded_channel();
            let (function_offers_to, function_offers) = mpsc::unbounded_channel();
            let (recovering, recovered) = mpsc::channel(1);
            let (shards, streams) = Shards::start_shards(ShardOptions {
                cache_bytes_max,
                memory: memory.clone(),
                limits: options.limits,
                clock: Arc::clone(&options.clock),
                seed: options.seed,
                store: Arc::clone(&store),
                matching: matching.clone(),
                routes: deployments.routes(),
                statistics: Arc::clone(&statistics),
                metrics: Arc::clone(&metrics),
                calls: calls_to,
                function_offers: function_offers_to,
                catalogs: Arc::clone(&functions.apps.catalogs),
                batch_operations: batch_operations_to,
                namespaces: Arc::clone(&namespaces),
                vital: vital.clone(),
                recovering,
                formats: formats.clone(),
                levels: levels.clone(),
                lost_commits: lost_commits.clone(),
                peers: peers.clone(),
            });
            release_tasks_after(recovered, options.recovery_wait_max, matching.clone());
            let nexus = Nexus {
                endpoints,
                tasks: Arc::default(),
                breakers: Arc::default(),
                system: SystemEndpoint::default(),
            };
            let started = options.clock.now();
            let outside_calls = OutsideCalls {
                executions: Executions { shards: shards.clone(), namespaces },
                matching: matching.clone(),
                endpoints: Arc::clone(&nexus.endpoints),
                system: nexus.system.clone(),
                tasks: Arc::clone(&nexus.tasks),
                breakers: Arc::clone(&nexus.breakers),
                limits: CallLimits::default(),
                http: HttpClient::new(options.callback_url)
                    .refusing(options.outbound_refusal)
                    .names_one_node(options.callback_url_is_own && peers.is_some()),
                callback_tokens: options.callback_tokens,
            };
            vital.spawn("the task that calls Nexus handlers", outside_calls.run(calls));
            let node = Arc::new(Self {
                shards,
                streams,
                matching,
                memory,
                peers,
                registries: registries.clone(),
                formats,
                levels,
                lost_commits,
                deleting: Mutex::default(),
                task_queue_configs: configs,
                deployments,
                saved_views,
                expected_errors,
                crontabs,
                removed_work,
                functions,
                quotas,
                statistics,
                metrics,
                own_events: OwnEvents::default(),
                started,
                queries: PendingRequests::default(),
                nexus,
                callback_url_is_own: options.callback_url_is_own,
                store,
                clock: options.clock,
                vital,
                liveness: Liveness::default(),
                store_wrote: Mutex::default(),
                store_failed: AtomicU64::default(),
                fault_noticed: Mutex::default(),
                asking_disk: Arc::default(),
                poll_hold_max: options.poll_hold_max,
            });
            Ok((node, Handed { batch_operations, function_offers }))
        })
    }

    /// `None` unless the node is a member of a cluster.
    pub fn id(&self) -> Option<Uuid> {
        self.peers.as_ref().map(|peers| peers.id)
    }

    fn id_for_tokens(&self) -> Bytes {
        self.id().map(|id| Bytes::copy_from_slice(id.as_bytes())).unwrap_or_default()
    }

    /// [`Self::drain`], and then [`Self::close`].
    pub async fn stop(&self) {
        self.drain().await;
        self.close().await;
    }

    /// Refuses new work, ends all long polls, and finishes the commits in progress.
    pub async fn drain(&self) {
        self.matching.close();
        self.shards.stop().await;
        if let Some(peers) = &self.peers {
            self.queries.abandon_all();
            peers.finish_calls().await;
        }
    }

    /// Writes the last statistics, and closes the store.
    pub async fn close(&self) {
        if let Err(error) = self.statistics.write(self.store.as_ref()).await {
            tracing::debug!(%error, "the last statistics are not stored");
        }
        if let Err(error) = self.store.close().await {
            tracing::warn!(%error, "the store did not close cleanly");
        }
    }
}

/// How long a task poll may be held: the client's remaining time, at most `max`, minus a margin so that the empty answer
/// arrives in time (docs/reference/behaviour.md#long-polls). `None` means to send an empty answer at once.
pub fn poll_hold(left: Duration, max: Duration) -> Option<Duration> {
    if left < POLL_TIME_MIN {
        return None;
    }
    let held = left.min(max);
    // A short poll gets at least half of its time.
    Some(held - POLL_MARGIN.min(held / 2))
}

/// Lets tasks go to workers when the last shard has dropped its sender of `recovered`, or after `wait_max`.
fn release_tasks_after(mut recovered: mpsc::Receiver<()>, wait_max: Duration, matching: Matching) {
    tokio::spawn(async move {
        let _: Result<Option<()>, _> = timeout(wait_max, recovered.recv()).await;
        matching.recovered();
    });
}
