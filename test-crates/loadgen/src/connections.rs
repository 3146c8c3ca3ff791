//! A few shared connections. They count calls, and retry them while the server is busy or unavailable.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use client::call::is_broken;
use client::{ApiKey, ConnectOptions, Method};
use proto::Request;
use tonic::{Code, Status};

use crate::error::Error;

/// How long a call is retried while the server is busy or unavailable.
const RETRY_FOR: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traffic {
    /// All calls, including retries.
    pub(crate) calls: u64,
    pub(crate) retries: u64,
}

tokio::task_local! {
    /// The index of the target that gets all calls of this task.
    static TARGET: usize;
}

/// Sends all calls of `work` to the same node of a cluster, as a worker with one connection does. The indexes go round.
pub(crate) fn on_target<F: Future>(index: usize, work: F) -> impl Future<Output = F::Output> {
    TARGET.scope(index, work)
}

pub(crate) struct Connections {
    /// For each target.
    connections: Vec<Vec<client::Client>>,
    next: AtomicUsize,
    calls: AtomicU64,
    retries: AtomicU64,
    /// The namespace in the requests of `api.rs`.
    pub(crate) namespace: String,
    /// The identity in the requests of `api.rs`.
    pub(crate) identity: String,
}

impl Connections {
    /// Connects to each target, `host:port` or a URL.
    pub(crate) async fn connect(
        targets: &[String],
        api_key: Option<ApiKey>,
        namespace: &str,
        connections: usize,
    ) -> Result<Self, Error> {
        let options = ConnectOptions { api_key, tls: None };
        let mut open = Vec::new();
        for target in targets {
            let mut to_target = Vec::new();
            for _ in 0..connections.div_ceil(targets.len()).max(1) {
                to_target.push(client::Client::connect_with(target, &options).await?);
            }
            open.push(to_target);
        }
        Ok(Self {
            connections: open,
            next: AtomicUsize::new(0),
            calls: AtomicU64::new(0),
            retries: AtomicU64::new(0),
            namespace: namespace.to_owned(),
            identity: format!("steadfast-loadgen@{}", std::process::id()),
        })
    }

    pub(crate) fn traffic(&self) -> Traffic {
        Traffic {
            calls: self.calls.load(Ordering::Relaxed),
            retries: self.retries.load(Ordering::Relaxed),
        }
    }

    pub(crate) async fn call<R: Request + Clone + 'static>(
        &self,
        request: R,
        deadline: Duration,
    ) -> Result<R::Response, Error> {
        self.send(Method::of::<R>(), request, deadline).await
    }

    /// Makes a call, and retries it for a while if the server is busy or unavailable. Every request of the load
    /// generator is safe to repeat: it has a request id or a task token, or only reads.
    pub(crate) async fn send<M, A>(
        &self,
        method: Method,
        message: M,
        deadline: Duration,
    ) -> Result<A, Error>
    where
        M: prost::Message + Clone + 'static,
        A: prost::Message + Default + 'static,
    {
        let begun = Instant::now();
        let mut pause = Duration::from_millis(20);
        loop {
            self.calls.fetch_add(1, Ordering::Relaxed);
            let (turn, targets) =
                (self.next.fetch_add(1, Ordering::Relaxed), self.connections.len());
            let to_target = &self.connections[TARGET.try_get().unwrap_or(turn) % targets];
            let connection = &to_target[turn / targets % to_target.len()];
            let outcome = connection.send(method, message.clone(), deadline).await;
            let status = match outcome {
                Ok(answer) => return Ok(answer),
                Err(status) => status,
            };
            if !is_temporary(&status) || begun.elapsed() > RETRY_FOR {
                return Err(Error::Call { method: method.name, status });
            }
            self.retries.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(Duration::from_secs(1));
        }
    }
}

/// Whether the same call may succeed later: the server is busy, or the connection broke.
fn is_temporary(status: &Status) -> bool {
    is_broken(status) || matches!(status.code(), Code::Unavailable | Code::ResourceExhausted)
}
