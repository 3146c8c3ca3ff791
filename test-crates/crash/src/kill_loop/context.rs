//! The state that all tasks of a crash run share: the servers, the summary and the seed.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use client::{Client, Method};
use proto::Request;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::{Code, Status};
use workloads::api;
use workloads::world::is_retryable;

use super::summary::Summary;
use crate::error::Error;
use crate::power::Syncs;

/// How long a caller waits after a call without an answer.
const BACKOFF: Duration = Duration::from_millis(20);
/// Less than the deadline of any call.
const DEADLINE_MIN: Duration = Duration::from_secs(19);

#[derive(Debug, Clone)]
pub struct Options {
    /// How often the server is killed.
    pub kills: u64,
    /// If this is set, the power fails each time that the server is killed or has stopped.
    pub power_failures: Option<Syncs>,
    /// All random choices depend on this seed.
    pub seed: u64,
    /// How many workflows run at a time.
    pub concurrency: u64,
    /// How many pairs of workers there are. One of each pair has a sticky queue.
    pub workers: u64,
    /// How long each client rests before its next workflow, job or event. This lowers the load.
    pub rest: Duration,
    /// The longest time between a start of the server and the next kill, in ms.
    pub life_max: u64,
    /// Whether every second server works until it has written to its redo log. Its `life_max` counts from then.
    pub awaits_redo_log: bool,
    /// The database file is checked each time after this many kills. 0 means never.
    pub check_every: u64,
    /// The folder of the database.
    pub folder: PathBuf,
    /// The URL of an empty PostgreSQL database, which the server uses instead of a file.
    pub postgres: Option<String>,
    /// After the last fault, the load goes on until the counts of the report have at least these numbers, but for three minutes at most.
    pub counts_min: &'static [(&'static str, u64)],
}

#[derive(Debug)]
pub(super) struct Context {
    /// A client of each server that takes calls now.
    pub(super) servers: watch::Sender<Vec<Client>>,
    /// Counts the calls, which go to the servers in turn.
    turn: AtomicUsize,
    /// Whether the clients should start no more workflows.
    pub(super) stopping: watch::Sender<bool>,
    /// How long each client rests before its next piece of work.
    rest: Duration,
    pub(super) summary: Summary,
    pub(super) seed: u64,
    pub(super) has_remote_store: bool,
}

impl Context {
    pub(super) fn new(seed: u64, rest: Duration, has_remote_store: bool) -> Arc<Self> {
        Arc::new(Self {
            servers: watch::Sender::default(),
            turn: AtomicUsize::new(0),
            stopping: watch::Sender::new(false),
            rest,
            summary: Summary::default(),
            seed,
            has_remote_store,
        })
    }

    /// Lets a client rest, and returns whether it should begin its next piece of work.
    pub(super) async fn goes_on(&self) -> bool {
        let mut stopping = self.stopping.subscribe();
        if !self.rest.is_zero() {
            drop(tokio::time::timeout(self.rest, stopping.wait_for(|stopping| *stopping)).await);
        }
        !*self.stopping.borrow()
    }

    /// Waits until a server runs, and returns a client.
    pub(super) async fn client(&self) -> Client {
        let mut servers = self.servers.subscribe();
        loop {
            // This cannot fail: the sender belongs to `self`.
            if let Ok(all) = servers.wait_for(|all| !all.is_empty()).await {
                return all[self.turn.fetch_add(1, Ordering::Relaxed) % all.len()].clone();
            }
        }
    }

    /// Makes a call once. If the server ends meanwhile, the caller does not know whether the server has carried out the request.
    pub(super) async fn send(&self, method: Method, request: Bytes) -> Result<Bytes, Status> {
        let client = self.client().await;
        let began = Instant::now();
        client
            .call_raw(method, request)
            .await
            .inspect_err(|status| self.check_status(status, began))
    }

    /// Repeats a call that must succeed.
    pub(super) async fn ask<R: Request + Clone + 'static>(
        &self,
        request: R,
    ) -> Result<R::Response, Error> {
        let deadline = Instant::now() + 2 * api::SHORT;
        while Instant::now() < deadline {
            let began = Instant::now();
            match self.client().await.call(request.clone()).await {
                // On a busy machine, a node of a cluster can be fenced at any time.
                Err(status) if is_retryable(&status) => self.check_status(&status, began),
                answer => return answer.map_err(Error::call::<R>),
            }
            tokio::time::sleep(BACKOFF).await;
        }
        Err(Error::Late(format!("an answer to {}", R::METHOD)))
    }

    /// Checks that a status is allowed. A running server may say that it is busy or stopping, but it may not report an
    /// internal error.
    fn check_status(&self, status: &Status, began: Instant) {
        let broke = std::error::Error::source(status).is_some();
        let inexcusable = match status.code() {
            // With a source, the status is not from the server: the client has lost the connection.
            Code::Unknown | Code::Internal => !broke && !status.message().contains("h2"),
            // A fault can hold the empty answer of a poll until its deadline. Then either side may notice that first.
            Code::DeadlineExceeded => began.elapsed() < DEADLINE_MIN,
            _ => false,
        };
        if inexcusable {
            self.summary.finding(format!("the server answered {status}"));
        }
    }
}
