//! The nodes: processes that hold a server as `steadfast start` does.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use steadfast::dynamic_config::Settings;
use steadfast::server::{
    Api, AppTransport, ClusterOptions, Options, Server, StartError, TransportError,
};
use store::{Check, Store, StoreError};
use tokio::sync::watch;
use tonic::Status;

use crate::app_port::{App, AppPort};
use crate::bucket::ColdStore;
use crate::cluster_port::{ClusterPort, ClusterPorts};
use crate::database::Database;
use crate::joined::{self, Joined};
pub(crate) use crate::network::NODES;
use crate::network::{Endpoint, Host, Network};
use crate::scheduler::{self, ClockError, Millis, OUTSIDE, ProcessId, timeout};
use crate::shared::Shared;
use crate::{chance, trace};

/// A process that has not ended this long after it was told to stop is killed.
const STOP_TIME: Millis = 8_000;
/// After a start that has failed.
const START_AGAIN_AFTER: Duration = Duration::from_millis(500);

pub(crate) struct Cluster {
    pub(crate) network: Network,
    pub(crate) database: Arc<Database>,
    pub(crate) app: Shared<App>,
    pub(crate) cold_store: Option<ColdStore>,
    /// The nodes that start from now on drain it.
    pub(crate) outbox: Shared<Option<api::outbox::Settings>>,
    pub(crate) has_had_fault: Shared<bool>,
    /// By how much the wall clock of a new process may be wrong.
    clock_offset_max: Millis,
    ports: ClusterPorts,
    /// The node that gets all calls, after the others have ended for good.
    only_node: Shared<Option<usize>>,
    /// The last process of each node.
    nodes: Shared<[Option<Arc<Node>>; NODES]>,
    /// It gets the calls for nodes that do not serve, as behind one load balancer.
    other_site: Shared<Option<Arc<Cluster>>>,
    /// Whether another site has taken over.
    is_replaced: Shared<bool>,
}

struct Node {
    endpoint: Endpoint,
    /// `None` while the server starts.
    api: Shared<Option<Api>>,
    store: Shared<Option<Weak<dyn Store>>>,
    /// The process has the only receiver.
    stop: watch::Sender<bool>,
}

impl Cluster {
    pub(crate) fn on(database: Arc<Database>, cold_store: Option<ColdStore>) -> Arc<Self> {
        Arc::new(Self {
            network: database.network.clone(),
            database,
            app: Shared::default(),
            cold_store,
            outbox: Shared::default(),
            clock_offset_max: chance::one_of(&[0, 200]),
            ports: Shared::default(),
            only_node: Shared::default(),
            nodes: Shared::default(),
            other_site: Shared::default(),
            is_replaced: Shared::default(),
            has_had_fault: Shared::default(),
        })
    }

    /// Starts a node's process, unless it has one.
    pub(crate) fn start(self: &Arc<Self>, number: usize) {
        if self.node(number).is_some_and(|node| scheduler::is_alive(node.endpoint.process)) {
            return;
        }
        let error = |most: u64| chance::within(0..2 * most + 1).cast_signed() - most.cast_signed();
        // A lease allows for clocks whose speeds differ by a twentieth.
        let clock_error = ClockError { drift: error(20), offset: error(self.clock_offset_max) };
        let process = scheduler::start(
            &format!("{}-{number}", self.database.site_name().unwrap_or("node")),
            clock_error,
        );
        trace::outline(format_args!("node {number} starts with {clock_error:?}"));
        let (stop, stopping) = watch::channel(false);
        let endpoint = Endpoint { host: Host::Node(number), process };
        let node =
            Arc::new(Node { endpoint, api: Shared::default(), store: Shared::default(), stop });
        self.nodes.lock()[number] = Some(Arc::clone(&node));
        let Some(main) =
            scheduler::spawn(process, Arc::clone(self).run(Arc::clone(&node), stopping))
        else {
            return;
        };
        let cluster = Arc::clone(self);
        tokio::spawn(async move {
            // A process that has ended by itself starts again.
            if main.await.is_ok() && !*node.stop.borrow() {
                scheduler::kill(process);
                cluster.start(number);
            }
        });
    }

    /// Kills all nodes, and starts one again.
    pub(crate) fn start_alone(self: &Arc<Self>, number: usize) {
        (0..NODES).for_each(|node| self.kill(node));
        self.start(number);
    }

    pub(crate) fn call_only(&self, number: usize) {
        *self.only_node.lock() = Some(number);
    }

    /// Lets the clients and the app of this site also work with another one.
    pub(crate) fn share_clients_with(&self, other: &Arc<Self>) {
        *other.app.lock() = self.app.lock().clone();
        *self.other_site.lock() = Some(Arc::clone(other));
    }

    /// From now on, it is a problem if a node acknowledges anything, hands out a task or calls the app.
    pub(crate) fn forbid_work(&self) {
        *self.is_replaced.lock() = true;
    }

    pub(crate) fn only_node(&self) -> Option<usize> {
        *self.only_node.lock()
    }

    pub(crate) fn kill(&self, number: usize) {
        self.process(number).into_iter().for_each(scheduler::kill);
    }

    /// Tells a node to stop, and waits until its process has ended.
    pub(crate) async fn stop(&self, number: usize) {
        let Some(node) = self.node(number) else { return };
        node.stop.send_replace(true);
        scheduler::wake(node.endpoint.process);
        if timeout(STOP_TIME, node.stop.closed()).await.is_none() {
            trace::outline(format_args!("node {number} does not stop, and is killed"));
            trace::count("stops that took too long");
        }
        scheduler::kill(node.endpoint.process);
    }

    pub(crate) fn has_starting_node(&self) -> bool {
        let mut nodes = (0..NODES).filter_map(|number| self.node(number));
        nodes.any(|node| scheduler::is_alive(node.endpoint.process) && node.api.lock().is_none())
    }

    pub(crate) fn process(&self, number: usize) -> Option<ProcessId> {
        self.node(number).map(|node| node.endpoint.process)
    }

    /// The store's check of its data. On Cassandra, only the node that has the shards can read them.
    pub(crate) async fn check_store(&self) -> Result<Check, StoreError> {
        if !self.database.is_cassandra() {
            return self.database.check();
        }
        let node =
            self.only_node().and_then(|number| self.node(number)).ok_or(StoreError::Closed)?;
        let store = node.store.lock().as_ref().and_then(Weak::upgrade).ok_or(StoreError::Closed)?;
        let check = scheduler::spawn(node.endpoint.process, async move { store.check().await });
        check.ok_or(StoreError::Closed)?.await.unwrap_or(Err(StoreError::Closed))
    }

    /// A client's call to a node.
    pub(crate) async fn call(
        &self,
        number: usize,
        (service, method): (&'static str, &'static str),
        headers: HeaderMap,
        request: Bytes,
    ) -> Result<Result<Bytes, Status>, TransportError> {
        let closed = || TransportError::Unreachable("the port is closed".to_owned());
        let serves = |node: Arc<Node>| {
            scheduler::is_alive(node.endpoint.process) && node.api.lock().is_some()
        };
        let other =
            self.other_site.lock().clone().filter(|_| !self.node(number).is_some_and(serves));
        let site = other.as_deref().unwrap_or(self);
        let (node, is_replaced) = (site.node(number).ok_or_else(closed)?, site.is_replaced.clone());
        let (from, to) = (Endpoint { host: Host::Clients, process: OUTSIDE }, node.endpoint);
        let serve = async move {
            let api = node.api.lock().clone().ok_or_else(closed)?;
            let answer = api.call(service, method, &headers, request).await;
            // A poll without a task has an empty answer.
            let is_work = |answer: &Bytes| !(method.starts_with("Poll") && answer.is_empty());
            if *is_replaced.lock() && answer.as_ref().is_ok_and(is_work) {
                trace::problem(format_args!("the old site answers {method} after the take-over"));
            }
            Ok(answer)
        };
        site.network.exchange(from, to, serve).await?
    }

    fn node(&self, number: usize) -> Option<Arc<Node>> {
        self.nodes.lock()[number].clone()
    }

    /// The main task of a node's process. Returns when the server has stopped, has been fenced, or has failed to start.
    async fn run(self: Arc<Self>, node: Arc<Node>, mut stopping: watch::Receiver<bool>) {
        let started = tokio::select! {
            started = self.start_server(node.endpoint) => started,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        let (server, Joined { store, mut fenced, handed_over, .. }) = match started {
            Ok(started) => started,
            Err(error) => {
                trace::outline(format_args!("the server does not start: {error}"));
                return tokio::time::sleep(START_AGAIN_AFTER).await;
            }
        };
        *node.api.lock() = Some(server.api());
        *node.store.lock() = Some(Arc::downgrade(&store));
        let is_handed_over = tokio::select! {
            () = &mut fenced => return trace::count("zombies that found that they are fenced"),
            part = server.failed() => return trace::problem(format_args!("{part} has ended")),
            _ = stopping.wait_for(|stop| *stop) => false,
            () = handed_over => true,
        };
        if is_handed_over {
            trace::count("nodes that drain for a hand-over");
        }
        tokio::select! {
            () = server.stop() => {}
            () = fenced, if is_handed_over => {}
        }
    }

    async fn start_server(&self, endpoint: Endpoint) -> Result<(Server, Joined), StartError> {
        let joined = joined::join(&self.database, endpoint).await?;
        let (store, membership) = (joined.store.clone(), joined.membership.clone());
        let port =
            ClusterPort::bind(self.network.clone(), &self.ports, endpoint, membership.clone());
        let cluster = ClusterOptions { membership, transport: Arc::new(port) };
        let options =
            Options { cluster: Some(cluster), settings: settings()?, ..Options::default() };
        let (app, is_replaced) = (self.app.lock().clone(), self.is_replaced.clone());
        let app = AppPort { network: self.network.clone(), from: endpoint, app, is_replaced };
        let app: Option<Arc<dyn AppTransport>> = Some(Arc::new(app));
        let mut server = match self.cold_store.as_ref().map(|it| it.options(endpoint)) {
            Some(cold) => Server::start_with_cold_store(options, store, app, cold).await?,
            None => Server::start_with(options, store, app).await?,
        };
        if let Some(outbox) = self.outbox.lock().clone() {
            server::program::drain_outbox(&mut server, outbox);
        }
        Ok((server, joined))
    }
}

fn settings() -> Result<Settings, StartError> {
    let mut settings = Settings::default();
    let short_retention = ("system.namespaceMinRetentionLocal", r#""1s""#);
    for (name, json) in workloads::scenarios::SETTINGS.into_iter().chain([short_retention]) {
        let value = serde_json::from_str(json).unwrap_or_default();
        settings.set(name, &value).map_err(|error| StartError::Content(error.to_string()))?;
    }
    Ok(settings)
}
