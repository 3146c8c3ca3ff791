//! The stand-in: a server on loopback that gives a worker probes, and nothing else.
//!
//! - `grpc`: connections and frames. `calls`: what each call gets. `writes`: what those get that would change something.
//! - `queue` and `activity_queue`: probes on their way to the worker and back.

mod activity_queue;
mod calls;
mod grpc;
mod queue;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::Client;
use proto::temporal::api::namespace::v1::NamespaceInfo;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

pub(crate) use self::activity_queue::ActivityQueue;
pub(crate) use self::queue::Queue;
use self::queue::Tasks;
use crate::api;
use crate::error::{Error, Result};
use crate::source::Server;

/// A program may start its workers one after another. This is how long the check waits for the next one.
pub(crate) const NEXT_QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct StandIn {
    pub(crate) address: SocketAddr,
    /// Where the worker's reads go, and the namespace there. A check of files has none.
    server: Option<(Client, NamespaceInfo)>,
    timeout: Duration,
    tasks: Arc<Tasks>,
    seen: watch::Sender<Seen>,
}

/// What has happened so far.
#[derive(Default)]
struct Seen {
    has_call: bool,
    has_tls: bool,
    is_over: bool,
    queues: Vec<Arc<Queue>>,
    activity_queues: Vec<Arc<ActivityQueue>>,
    shared_queues: BTreeSet<String>,
    refused_calls: BTreeSet<String>,
    discarded_starts: BTreeSet<String>,
    /// Those that the worker believes to have created, by their ids.
    schedules: BTreeMap<String, api::DescribeScheduleResponse>,
}

impl Seen {
    fn activity_queue(&self, namespace: &str, name: &str) -> Option<Arc<ActivityQueue>> {
        self.activity_queues.iter().find(|it| it.namespace == namespace && it.name == name).cloned()
    }
}

impl StandIn {
    pub(crate) async fn start(
        address: SocketAddr,
        server: Option<&Server>,
        timeout: Duration,
    ) -> Result<Arc<Self>> {
        let failed = |cause| Error::Listen { address, cause };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let stand_in = Arc::new(Self {
            address: listener.local_addr().map_err(failed)?,
            server: server.map(|server| (server.client.clone(), server.namespace.clone())),
            timeout,
            tasks: Arc::default(),
            seen: watch::Sender::default(),
        });
        tokio::spawn(grpc::serve(listener, Arc::clone(&stand_in)));
        Ok(stand_in)
    }

    /// Waits until a worker polls for workflow tasks.
    pub(crate) async fn first_poll(&self, deadline: Instant) -> Result<()> {
        let _ =
            timeout_at(deadline, self.until(|seen| seen.has_tls || !seen.queues.is_empty())).await;
        match &*self.seen.borrow() {
            seen if !seen.queues.is_empty() => Ok(()),
            seen if seen.has_tls => Err(Error::Tls),
            seen if seen.has_call => Err(Error::NoPoll(self.timeout)),
            _ => Err(Error::NotConnected { address: self.address, timeout: self.timeout }),
        }
    }

    /// Waits until a worker polls such a task queue.
    pub(crate) async fn queue(
        &self,
        is_wanted: impl Fn(&Queue) -> bool,
        deadline: Instant,
    ) -> Option<Arc<Queue>> {
        let find = |seen: &Seen| seen.queues.iter().find(|queue| is_wanted(queue)).cloned();
        let _ = timeout_at(deadline, self.until(|seen| find(seen).is_some())).await;
        find(&self.seen.borrow())
    }

    /// Waits until a worker polls this task queue for activities.
    pub(crate) async fn activity_queue(
        &self,
        namespace: &str,
        name: &str,
        deadline: Instant,
    ) -> Option<Arc<ActivityQueue>> {
        let find = |seen: &Seen| seen.activity_queue(namespace, name);
        let _ = timeout_at(deadline, self.until(|seen| find(seen).is_some())).await;
        find(&self.seen.borrow())
    }

    /// The namespaces in which workers poll.
    pub(crate) fn namespaces(&self) -> BTreeSet<String> {
        self.seen.borrow().queues.iter().map(|queue| queue.namespace.clone()).collect()
    }

    /// The task queues on which a second kind of worker polls in vain.
    pub(crate) fn shared_queues(&self) -> BTreeSet<String> {
        self.seen.borrow().shared_queues.clone()
    }

    pub(crate) fn refused_calls(&self) -> Vec<String> {
        self.seen.borrow().refused_calls.iter().cloned().collect()
    }

    pub(crate) fn discarded_starts(&self) -> Vec<String> {
        self.seen.borrow().discarded_starts.iter().cloned().collect()
    }

    /// From now on polls are short, so that the worker can shut down.
    pub(crate) fn end_polls(&self) {
        self.seen.send_modify(|seen| seen.is_over = true);
    }

    async fn until(&self, condition: impl FnMut(&Seen) -> bool) {
        // It fails only without a sender, and this has one.
        let _ = self.seen.subscribe().wait_for(condition).await;
    }
}
