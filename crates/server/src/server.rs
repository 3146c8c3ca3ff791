//! A whole server over a store. It runs in a process of its own, or inside another program, which then needs no open
//! port. Several servers may run in one process.

mod hand_over;
mod start;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use std::{io, mem};

use access::OpenError;
pub use access::{
    AccessOptions, ClaimNames, FirstAdmin, JwtOptions, NewAdmin, OidcOptions, SessionOptions,
    SignInOptions,
};
use api::{Caller, Frontend, FrontendParts, Metadata, batch_driver};
use base::clock::SystemClock;
pub use base::secret::Secret;
use bytes::Bytes;
use http::HeaderMap;
use net::tls::{self, Tls};
pub use net::tls::{TlsError, TlsOptions, TlsPort};
pub use net::web_client::AppTransport;
use node::CACHE_BYTES_MAX;
pub use node::peers::{PeerHandler, Transport, TransportError};
use node::time_skipping::TimeSkipping;
use store::{Store, StoreError};
pub use telemetry::traces::TraceOptions;
use telemetry::traces::{Exporter, Tracer};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::Status;

use self::start::{Background, Stored};
pub use crate::alerts::AlertOptions;
use crate::cluster::Cluster;
pub use crate::cluster::ClusterOptions;
pub use crate::cold_store::ColdOptions;
use crate::cold_store::NotAdmitted;
use crate::dynamic_config::Settings;

/// How to run a server.
pub struct Options {
    /// What `--dynamic-config-value` sets.
    pub settings: Settings,
    /// Namespaces that are created if they are missing. There is always one called `default`.
    pub namespaces: Vec<String>,
    /// The search attributes of these namespaces: names, and the numbers of their types in the API.
    pub search_attributes: BTreeMap<String, i32>,
    /// The server asks the apps at these URLs to register in the namespace `default`, again and again.
    pub app_urls: Vec<String>,
    /// How long the audit log keeps its entries. `None` switches it off.
    pub audit_retention: Option<Duration>,
    /// Bytes of executions kept in memory.
    pub cache_bytes_max: usize,
    /// A clock that skips time, for tests of workflows.
    pub time_skipping: Option<Arc<TimeSkipping>>,
    /// Makes payloads readable in the web UI.
    pub codec: Option<CodecOptions>,
    /// The scheme and the host under which people reach the web UI, such as `https://steadfast.example.com`.
    pub ui_url: Option<String>,
    /// Only applies with `access`.
    pub sign_in: SignInOptions,
    /// Without access control, everybody who reaches a port may do everything. Calls of [`Server::api`] always may.
    pub access: Option<AccessOptions>,
    /// Sends alerts by webhook or e-mail.
    pub alerts: Option<AlertOptions>,
    /// Sends OpenTelemetry traces.
    pub traces: Option<TraceOptions>,
    /// For clients in other processes. Without ports, only [`Server::api`] reaches the server.
    pub ports: Option<Ports>,
    /// Makes all ports use TLS.
    pub tls: Option<TlsOptions>,
    /// Makes the server one of several over its store.
    pub cluster: Option<ClusterOptions>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            settings: Settings::default(),
            namespaces: Vec::new(),
            search_attributes: BTreeMap::new(),
            app_urls: Vec::new(),
            audit_retention: None,
            cache_bytes_max: CACHE_BYTES_MAX,
            time_skipping: None,
            codec: None,
            ui_url: None,
            sign_in: SignInOptions::default(),
            alerts: None,
            traces: None,
            access: None,
            ports: None,
            tls: None,
            cluster: None,
        }
    }
}

/// What [`Options`] does not have, because a new field would break the programs that name all of them.
#[derive(Default)]
pub(crate) struct Extras {
    pub app_transport: Option<Arc<dyn AppTransport>>,
    pub cold: Option<ColdOptions>,
    pub growth: api::storage::Settings,
    pub mcp_allows_writes: bool,
    pub is_trial: bool,
}

/// A server that decodes and encodes payloads as workers do.
pub struct CodecOptions {
    /// Its address. `{namespace}` stands for the name of the namespace.
    pub endpoint: String,
    /// Whether it gets the access token with which a visitor opens a page.
    pub pass_access_token: bool,
}

/// The ports that the server listens on.
pub struct Ports {
    pub grpc: TcpListener,
    pub http: TcpListener,
    /// Serves the web UI, and also what `http` serves.
    pub ui: Option<TcpListener>,
    /// Serves metrics and health checks, and nothing else. `http` serves them, too.
    pub metrics: Option<TcpListener>,
}

/// Why a server did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The store cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("a port has no address: {0}")]
    Port(#[from] io::Error),
    /// What the store holds cannot be used.
    #[error("{0}")]
    Content(String),
    /// The codec server cannot be used.
    #[error("{0}")]
    Codec(String),
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Access control cannot be set up.
    #[error("{0}")]
    Access(String),
}

impl From<NotAdmitted> for StartError {
    fn from(error: NotAdmitted) -> Self {
        match error {
            NotAdmitted::Store(error) => Self::Store(error),
            NotAdmitted::Refused(text) => Self::Content(text),
        }
    }
}

impl From<OpenError> for StartError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Store(error) => Self::Store(error),
            OpenError::Setting(text) => Self::Access(text),
        }
    }
}

/// A server that takes requests until it is stopped or dropped.
///
/// The program that holds it must wait for [`Server::failed`], and then end or start another server. Without a part that
/// has ended, the server refuses some of its requests for ever.
pub struct Server {
    frontend: Arc<Frontend>,
    clock: Arc<SystemClock>,
    new_admin: Option<NewAdmin>,
    /// The runtime that it was started on.
    runtime: Handle,
    stopping: watch::Sender<bool>,
    /// The tasks that serve the ports. Each ends when it has sent its last answer.
    ports: Vec<JoinHandle<()>>,
    /// Background tasks, which run as long as the server.
    background: Vec<JoinHandle<()>>,
    exporter: Option<Exporter>,
    cluster: Option<Cluster>,
    is_stopping: bool,
}

impl Server {
    /// Starts a server on the current runtime, which must have several threads. No other server may use the store,
    /// unless all have [`Options::cluster`].
    pub async fn start(options: Options, store: Arc<dyn Store>) -> Result<Self, StartError> {
        Self::start_with(options, store, None).await
    }

    /// As [`Self::start`]. With `app_transport`, the server calls apps through it, and not over the network.
    pub async fn start_with(
        options: Options,
        store: Arc<dyn Store>,
        app_transport: Option<Arc<dyn AppTransport>>,
    ) -> Result<Self, StartError> {
        Self::start_with_extras(options, store, Extras { app_transport, ..Extras::default() }).await
    }

    /// As [`Self::start_with`], and the histories of closed runs move into buckets. A bucket that is away does not keep the server
    /// from starting. Once runs have moved, the other functions refuse the store.
    pub async fn start_with_cold_store(
        options: Options,
        store: Arc<dyn Store>,
        app_transport: Option<Arc<dyn AppTransport>>,
        cold: ColdOptions,
    ) -> Result<Self, StartError> {
        let extras = Extras { app_transport, cold: Some(cold), ..Extras::default() };
        Self::start_with_extras(options, store, extras).await
    }

    pub(crate) async fn start_with_extras(
        mut options: Options,
        store: Arc<dyn Store>,
        Extras { app_transport, cold, growth, mcp_allows_writes, is_trial }: Extras,
    ) -> Result<Self, StartError> {
        let pages = start::page_options(&options)?;
        let tls = options.tls.take().map(Tls::open).transpose()?;
        let addresses = start::addresses(&options)?;
        let stored = Stored::open(&mut options, store, cold).await?;
        let clock = Arc::clone(&stored.clock);
        let (stopping, is_stopping) = watch::channel(false);
        let origin = tls::origin(tls.as_deref(), addresses.http);
        let (node, handed) = stored.start_node(&options, &origin, app_transport, is_trial).await?;

        let mut background = Background::default();
        let audit =
            options.audit_retention.map(|retention| background.keep_audit_log(&node, retention));
        let (tracer, exporter) = options.traces.take().map(Tracer::start).unzip();
        let frontend = Arc::new(Frontend::new(FrontendParts {
            recall: stored.cold.as_ref().map(|cold| cold.recall.clone()),
            cold: stored.cold.map(|cold| cold.with_node(&node, &stored.namespaces)),
            node,
            namespaces: stored.namespaces,
            access: stored.access,
            sign_in: stored.sign_in,
            limits: options.settings.limits.clone(),
            history_wait: options.settings.history_wait,
            addresses,
            tls,
            tracer,
            time_skipping: options.time_skipping.take(),
            audit,
            stopping: is_stopping,
        }));
        frontend.storage.configure(growth);
        api::warn_of_lost_archives(&frontend);
        frontend.diagnose_for_node();
        frontend.serve_stream_service();
        background.keep_fresh(&frontend, options.settings.drainage);
        background.call_apps(&frontend, handed.function_offers, mem::take(&mut options.app_urls));
        let alert_leader = background.send_alerts(&frontend, options.alerts.take());
        batch_driver::serve(&frontend, handed.batch_operations);
        let cluster = match frontend.node.peers.clone() {
            Some(peers) => Some(Cluster::join(&frontend, peers, alert_leader).await),
            None => None,
        };
        background.keep_storage(&frontend);

        let mut server = Self {
            frontend,
            clock,
            new_admin: None,
            runtime: Handle::current(),
            stopping,
            ports: Vec::new(),
            background: background.0,
            exporter,
            cluster,
            is_stopping: false,
        };
        match start::finish(&server.frontend, options.access.as_ref()).await {
            Ok(new_admin) => server.new_admin = new_admin,
            Err(error) => {
                server.stop().await;
                return Err(error);
            }
        }
        if let Some(ports) = options.ports {
            server.ports =
                start::listen(&server.frontend, ports, pages, &options.settings, mcp_allows_writes);
        }
        Ok(server)
    }

    /// The secrets of the first admin, if this start has created them. Show them to the operator.
    pub fn new_admin(&self) -> Option<&NewAdmin> {
        self.new_admin.as_ref()
    }

    /// The API, for clients in the same process.
    pub fn api(&self) -> Api {
        Api(self.frontend.clone())
    }

    /// Makes the server read its TLS files now. It also does so by itself, within two seconds of a change.
    pub fn reload_tls(&self) {
        if let Some(tls) = &self.frontend.tls {
            tls.reload();
        }
    }

    /// Waits until a part that the server cannot work without has ended, and returns its name. All acknowledged work is
    /// in the store, so another server can continue it.
    pub async fn failed(&self) -> String {
        self.frontend.node.vital.wait().await
    }

    /// Begins no more calls to apps. Returns how long a stop may wait for those that are under way.
    pub(crate) fn begin_to_drain(&self) -> Duration {
        self.frontend.node.functions.drain.stop()
    }

    /// Before the stop of a whole site: waits until the calls to apps have ended on all of its nodes.
    pub(crate) async fn drain_with_peers(&self) {
        hand_over::drain_with_peers(&self.frontend.node).await;
    }

    /// Ready when a server that stops accepts no more connections.
    pub(crate) fn accepts_no_more(&self) -> impl Future<Output = ()> + use<> {
        let mut stopping = self.stopping.subscribe();
        async move { drop(stopping.wait_for(|stopping| *stopping).await) }
    }

    /// Lets its calls to apps end, hands its shards over if it has peers, refuses new requests, finishes what is being committed, and
    /// closes the store.
    pub async fn stop(mut self) {
        // An error means that the runtime ends.
        let _ = self.begin_to_stop().await;
    }

    /// Stops the server in a task, which goes on even if the caller does not wait for it.
    fn begin_to_stop(&mut self) -> JoinHandle<()> {
        self.is_stopping = true;
        self.begin_to_drain();
        let (stopping, cluster) = (self.stopping.clone(), self.cluster.take());
        let (frontend, clock) = (self.frontend.clone(), self.clock.clone());
        let (ports, background) = (mem::take(&mut self.ports), mem::take(&mut self.background));
        let exporter = self.exporter.take();
        self.runtime.spawn(async move {
            let node = &frontend.node;
            if let Some(cluster) = &cluster {
                cluster.hand_over().await;
            }
            // The server still serves meanwhile: a step may send events and checkpoints.
            if let calls @ 1.. = node.functions.drain.all_drained().await {
                tracing::warn!(
                    calls,
                    "calls to apps or requests of endpoints have not ended within functions.drainTimeout; their steps will run again"
                );
            }
            stopping.send_replace(true);
            if let Err(error) = clock.save(node.store.as_ref()).await {
                tracing::debug!(%error, "the time is not stored");
            }
            if let Some(log) = &frontend.audit {
                log.flush();
            }
            node.stop().await;
            if let Some(cluster) = cluster {
                cluster.say_farewell().await;
            }
            background.iter().for_each(JoinHandle::abort);
            for port in ports {
                // An error means that the task panicked. The panic hook has already logged it.
                let _ = port.await;
            }
            // Now all calls have ended, and their spans too.
            if let Some(exporter) = exporter {
                exporter.stop().await;
            }
        })
    }
}

/// Stops the server in the background. Another one can open the same file a moment later.
impl Drop for Server {
    fn drop(&mut self) {
        if !self.is_stopping {
            drop(self.begin_to_stop());
        }
    }
}

/// Calls to a server in the same process. Cheap to clone.
#[derive(Clone)]
pub struct Api(Arc<Frontend>);

impl Api {
    /// Calls a gRPC method with an encoded request, such as `StartWorkflowExecution` of
    /// `temporal.api.workflowservice.v1.WorkflowService`, and returns the encoded reply. An SDK that lets the program
    /// make its calls (`service_override` in Rust) needs nothing else.
    ///
    /// # Errors
    /// The same status that a client gets over the network.
    pub async fn call(
        &self,
        service: &str,
        method: &str,
        headers: &HeaderMap,
        message: Bytes,
    ) -> Result<Bytes, Status> {
        let metadata = Metadata::read(Caller::Program, headers, Instant::now());
        let (_, result) = self.0.invoke(service, method, metadata, message).await;
        result.map_err(Status::from)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use node::registry::namespaces::SYSTEM_ID;
    use node::time_skipping::RETENTION_S;
    use proto::Request;
    use proto::temporal::api::common::v1::WorkflowType;
    use proto::temporal::api::namespace::v1::NamespaceConfig;
    use proto::temporal::api::taskqueue::v1::TaskQueue;
    use proto::temporal::api::workflowservice::v1::{
        RegisterNamespaceRequest, StartWorkflowExecutionRequest, UpdateNamespaceRequest,
    };
    use store::MemoryStore;
    use test_stores::{FaultyStore, Folder};
    use tokio::time::Instant;
    use tonic::Code;

    use super::*;

    async fn start_workflow(server: &Server) -> Result<Bytes, Status> {
        let request = StartWorkflowExecutionRequest {
            namespace: "default".to_owned(),
            workflow_id: "w".to_owned(),
            workflow_type: Some(WorkflowType { name: "T".to_owned() }),
            task_queue: Some(TaskQueue { name: "q".to_owned(), ..Default::default() }),
            ..Default::default()
        };
        call(server, &request).await
    }

    async fn call<R: Request>(server: &Server, request: &R) -> Result<Bytes, Status> {
        let message = request.encode_to_vec().into();
        server.api().call(R::SERVICE, R::METHOD, &HeaderMap::new(), message).await
    }

    #[tokio::test]
    async fn servers_run_side_by_side() {
        let start = || Server::start(Options::default(), Arc::new(MemoryStore::new()));
        let servers = [start().await.unwrap(), start().await.unwrap(), start().await.unwrap()];
        for server in &servers {
            start_workflow(server).await.unwrap();
        }
        for server in servers {
            assert_eq!(start_workflow(&server).await.unwrap_err().code(), Code::AlreadyExists);
            server.stop().await;
        }
    }

    #[tokio::test]
    async fn the_first_commit_brings_the_time() {
        let store = Arc::new(MemoryStore::new());
        let server = Server::start(Options::default(), store.clone()).await.unwrap();
        assert_eq!(store.meta_get("clock").await, Ok(None));
        start_workflow(&server).await.unwrap();
        assert!(store.meta_get("clock").await.unwrap().is_some());
        server.stop().await;
    }

    #[tokio::test]
    async fn a_server_that_does_not_start_leaves_nothing_running() {
        let store = Arc::new(FaultyStore::default());
        // A batch operation that an earlier version has stored. It cannot be removed from a full disk.
        let job = format!("batch/job/{SYSTEM_ID}/job");
        store.meta_put(vec![(job, Some(Bytes::new()))]).await.unwrap();
        store.full.store(true, Ordering::SeqCst);
        let started = Server::start(Options::default(), store.clone()).await;
        assert!(matches!(started, Err(StartError::Store(_))));
        let patience = Instant::now() + Duration::from_secs(20);
        while Arc::strong_count(&store) > 1 {
            assert!(Instant::now() < patience, "a task still runs");
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn closed_runs_outlive_skipped_time_in_all_namespaces() {
        let skipping = TimeSkipping::new(true);
        let options = Options { time_skipping: Some(skipping), ..Options::default() };
        let server = Server::start(options, Arc::new(MemoryStore::new())).await.unwrap();
        let day = || Some(proto::Duration { seconds: 24 * 3600, nanos: 0 });
        let register = RegisterNamespaceRequest {
            namespace: "later".to_owned(),
            workflow_execution_retention_period: day(),
            ..Default::default()
        };
        let config =
            NamespaceConfig { workflow_execution_retention_ttl: day(), ..Default::default() };
        let update = UpdateNamespaceRequest {
            namespace: "default".to_owned(),
            config: Some(config),
            ..Default::default()
        };
        call(&server, &register).await.unwrap();
        call(&server, &update).await.unwrap();
        for entry in server.frontend.namespaces.all() {
            assert_eq!(entry.record.retention_s, RETENTION_S, "{}", entry.record.name);
        }
        server.stop().await;
    }

    #[tokio::test]
    async fn a_server_that_was_stopped_or_dropped_leaves_its_store_and_nothing_else() {
        for is_dropped in [false, true] {
            let folder = Folder::create();
            let server = Server::start(Options::default(), folder.store()).await.unwrap();
            start_workflow(&server).await.unwrap();
            let frontend = Arc::downgrade(&server.frontend);
            match is_dropped {
                true => drop(server),
                false => server.stop().await,
            }
            let patience = Instant::now() + Duration::from_secs(20);
            while frontend.strong_count() > 0 {
                assert!(Instant::now() < patience, "a task still runs");
                tokio::task::yield_now().await;
            }
            let server = Server::start(Options::default(), folder.store()).await.unwrap();
            assert_eq!(start_workflow(&server).await.unwrap_err().code(), Code::AlreadyExists);
            server.stop().await;
        }
    }
}
