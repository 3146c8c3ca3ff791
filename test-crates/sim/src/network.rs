//! The network between the clients, the nodes and the database. It behaves as TCP does: what cannot pass waits, and a connection
//! that stays silent breaks.

use std::sync::Arc;

use steadfast::server::TransportError;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::scheduler::{self, Millis, OUTSIDE, ProcessId, sleep, timeout};
use crate::{chance, trace};

/// In one site.
pub(crate) const NODES: usize = 3;
/// After this time, an attempt to connect fails.
const CONNECT_TIME: Millis = 1_000;
/// After this time, a silent connection breaks.
const SILENCE_MAX: Millis = 4_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Host {
    Clients,
    Node(usize),
    Database,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Endpoint {
    pub(crate) host: Host,
    pub(crate) process: ProcessId,
}

/// What is wrong with the messages from one host to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    Cut,
    /// Each message takes up to this much longer.
    Slow(Millis),
    /// This percentage of the messages breaks its connection.
    Lossy(u64),
}

pub(crate) type Route = (Host, Host);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Network {
    defects: Arc<watch::Sender<Vec<(Route, Defect)>>>,
    /// The longest time that a message takes without a defect.
    latency: Millis,
}

impl Network {
    pub(crate) fn new() -> Self {
        Self { defects: Arc::default(), latency: chance::one_of(&[1, 3, 10]) }
    }

    /// Gives the routes a defect for some time.
    pub(crate) async fn damage(&self, routes: &[Route], defect: Defect, span: Millis) {
        self.defects.send_modify(|all| all.extend(routes.iter().map(|route| (*route, defect))));
        sleep(span).await;
        self.defects.send_modify(|all| {
            for route in routes {
                let index = all.iter().position(|found| *found == (*route, defect));
                index.map(|index| all.remove(index));
            }
        });
    }

    /// Freezes a process for some time. Its peers hear nothing from it.
    pub(crate) async fn freeze(&self, process: ProcessId, span: Millis) {
        self.defects.send_modify(|_| scheduler::set_frozen(process, true));
        sleep(span).await;
        self.defects.send_modify(|_| scheduler::set_frozen(process, false));
    }

    /// Sends a request, for which the receiver runs `serve`. If the sender drops the result, the receiver drops `serve` when it
    /// learns of that.
    pub(crate) fn exchange<T, S>(
        &self,
        from: Endpoint,
        to: Endpoint,
        serve: S,
    ) -> impl Future<Output = Result<T, TransportError>> + use<T, S>
    where
        T: Send + 'static,
        S: Future<Output = T> + Send + 'static,
    {
        let (reply, replied) = oneshot::channel();
        // A killed process sends nothing while its tasks are dropped.
        if scheduler::is_alive(from.process) {
            let connection = Connection { network: self.clone(), from, to };
            scheduler::spawn(OUTSIDE, connection.carry(serve, reply));
        }
        async { replied.await.unwrap_or_else(|_| Err(broken("the sender is dead"))) }
    }

    /// Waits as long as one message takes. For tasks of [`OUTSIDE`].
    pub(crate) async fn pass(&self, route: Route) {
        self.travel(route).await;
        self.until(|| !self.is_cut(route)).await;
    }

    fn defects_of(&self, route: Route) -> Vec<Defect> {
        let all = self.defects.borrow();
        all.iter().filter(|(found, _)| *found == route).map(|(_, defect)| *defect).collect()
    }

    fn is_cut(&self, route: Route) -> bool {
        self.defects.borrow().contains(&(route, Defect::Cut))
    }

    fn loses(&self, route: Route) -> bool {
        let loses = |defect| matches!(defect, Defect::Lossy(share) if chance::percent(share));
        self.defects_of(route).into_iter().any(loses)
    }

    async fn travel(&self, route: Route) {
        let delay =
            |defect| if let Defect::Slow(most) = defect { chance::within(0..most) } else { 0 };
        let delay: Millis = self.defects_of(route).into_iter().map(delay).sum();
        sleep(chance::within(1..self.latency + 1) + delay).await;
    }

    async fn until(&self, condition: impl Fn() -> bool) {
        let mut changes = self.defects.subscribe();
        while !condition() {
            // The sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }
}

#[derive(Clone)]
struct Connection {
    network: Network,
    from: Endpoint,
    to: Endpoint,
}

impl Connection {
    fn there(&self) -> Route {
        (self.from.host, self.to.host)
    }

    fn back(&self) -> Route {
        (self.to.host, self.from.host)
    }

    async fn carry<T: Send + 'static>(
        self,
        serve: impl Future<Output = T> + Send + 'static,
        mut reply: oneshot::Sender<Result<T, TransportError>>,
    ) {
        let answer = |reply: oneshot::Sender<_>, result| {
            drop(reply.send(result));
            scheduler::wake(self.from.process);
        };
        self.network.travel(self.there()).await;
        if let Err(error) = self.connect().await {
            return answer(reply, Err(error));
        }
        let mut served = Task(OUTSIDE, tokio::spawn(self.clone().serve(serve)));
        tokio::select! {
            biased;
            result = &mut served.1 => return answer(reply, result.unwrap_or_else(|_| Err(broken("a panic")))),
            () = self.stays_silent() => answer(reply, Err(broken("the connection is silent"))),
            () = reply.closed() => {}
        }
        // Until the receiver learns that nobody waits, the request may still arrive and take effect.
        self.network.travel(self.there()).await;
        timeout(SILENCE_MAX, self.network.until(|| !self.is_silent())).await;
    }

    async fn connect(&self) -> Result<(), TransportError> {
        // In the other cases, the sender has a connection already.
        if self.is_silent() && chance::percent(30) {
            let connected = timeout(CONNECT_TIME, self.network.until(|| !self.is_silent())).await;
            connected
                .ok_or_else(|| TransportError::Unreachable("no connection in time".to_owned()))?;
        }
        if !self.is_silent() && !scheduler::is_alive(self.to.process) {
            return Err(TransportError::Unreachable("connection refused".to_owned()));
        }
        match self.network.loses(self.there()) {
            true => Err(broken("the request is lost")),
            false => Ok(()),
        }
    }

    async fn serve<T: Send + 'static>(
        self,
        serve: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, TransportError> {
        let Self { network, to, .. } = &self;
        network.until(|| !network.is_cut(self.there())).await;
        let answer = match scheduler::spawn(to.process, serve) {
            Some(task) => (&mut Task(to.process, task).1).await.ok(),
            None => None,
        };
        network.travel(self.back()).await;
        network.until(|| !network.is_cut(self.back())).await;
        if network.loses(self.back()) {
            trace::count("lost answers");
            return Err(broken("the answer is lost"));
        }
        answer.ok_or_else(|| broken("the receiver has died"))
    }

    fn is_silent(&self) -> bool {
        // The database sends no pings, and the kernel of a frozen process still acknowledges packets.
        let is_frozen =
            |end: Endpoint| self.to.host != Host::Database && scheduler::is_frozen(end.process);
        self.network.is_cut(self.there())
            || self.network.is_cut(self.back())
            || is_frozen(self.from)
            || is_frozen(self.to)
    }

    async fn stays_silent(&self) {
        loop {
            self.network.until(|| self.is_silent()).await;
            if timeout(SILENCE_MAX, self.network.until(|| !self.is_silent())).await.is_none() {
                return;
            }
        }
    }
}

/// A task of a process, which ends when this is dropped.
struct Task<T>(ProcessId, JoinHandle<T>);

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        if !self.1.is_finished() {
            self.1.abort();
            scheduler::wake(self.0);
        }
    }
}

fn broken(why: &str) -> TransportError {
    TransportError::Broken(why.to_owned())
}
