//! The state that all tasks of a crash run share: the servers, the ledger and the seed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use client::{Client, Method, is_answer};
use proto::Request;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, ListWorkflowExecutionsRequest,
};
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::ledger::Ledger;
use crate::api;
use crate::error::Error;

/// How long a caller waits after a call without an answer.
const REST: Duration = Duration::from_millis(20);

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
    pub(super) ledger: Ledger,
    pub(super) seed: u64,
    /// The task queue of the workflows and their activities.
    pub(super) queue: String,
}

impl Context {
    pub(super) fn new(seed: u64, rest: Duration) -> Arc<Self> {
        Arc::new(Self {
            servers: watch::Sender::default(),
            turn: AtomicUsize::new(0),
            stopping: watch::Sender::new(false),
            rest,
            ledger: Ledger::default(),
            seed,
            queue: String::from("crash-test"),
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

    /// Makes a call once. If the server ends meanwhile, the caller does not know whether the server has carried out the
    /// request.
    pub(super) async fn call_once<R: Request + 'static>(
        &self,
        request: R,
    ) -> Result<R::Response, Status> {
        let outcome = self.client().await.call(request).await;
        self.check_outcome(&outcome).await;
        outcome
    }

    /// As [`Self::call_once`], with encoded messages.
    pub(super) async fn send_once(&self, method: Method, request: Bytes) -> Result<Bytes, Status> {
        let outcome = self.client().await.send_raw(method, request).await;
        self.check_outcome(&outcome).await;
        outcome
    }

    /// Repeats a call until the server answers it. Also returns whether the server may have received an earlier try.
    pub(super) async fn call_until_answered<R: Request + Clone + 'static>(
        &self,
        request: &R,
    ) -> (Result<R::Response, Status>, bool) {
        let mut repeated = false;
        loop {
            match self.call_once(request.clone()).await {
                Err(status) if !is_answer(&status) || status.code() == Code::ResourceExhausted => {
                    repeated = true;
                }
                answer => return (answer, repeated),
            }
        }
    }

    /// Makes a call that must succeed. This is for the end of a run, when no more kills happen.
    pub(super) async fn ask<R: Request + Clone + 'static>(
        &self,
        request: R,
    ) -> Result<R::Response, Error> {
        // On a busy machine, a node of a cluster can be fenced at any time.
        let asked = tokio::time::timeout(2 * api::SHORT, self.call_until_answered(&request)).await;
        let (answer, _) = asked.map_err(|_| Error::Late(format!("an answer to {}", R::METHOD)))?;
        answer.map_err(Error::call::<R>)
    }

    pub(super) async fn list(&self, query: &str) -> Result<Vec<WorkflowExecutionInfo>, Error> {
        let mut request = ListWorkflowExecutionsRequest {
            namespace: api::NAMESPACE.to_owned(),
            query: query.to_owned(),
            ..Default::default()
        };
        let mut all = Vec::new();
        loop {
            let page = self.ask(request.clone()).await?;
            all.extend(page.executions);
            if page.next_page_token.is_empty() {
                return Ok(all);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    pub(super) async fn history(&self, id: &str, run_id: &str) -> Result<Vec<HistoryEvent>, Error> {
        let until = Instant::now() + 2 * api::SHORT;
        loop {
            let outcome = api::whole_history(&self.client().await, id, run_id).await;
            self.check_outcome(&outcome).await;
            if outcome.as_ref().err().is_none_or(is_answer) || Instant::now() > until {
                return outcome.map_err(Error::call::<GetWorkflowExecutionHistoryRequest>);
            }
        }
    }

    /// Checks the status of a failed call. Waits a moment if there was no answer.
    async fn check_outcome<T>(&self, outcome: &Result<T, Status>) {
        if let Err(status) = outcome {
            self.check_status(status);
            if !is_answer(status) {
                tokio::time::sleep(REST).await;
            }
        }
    }

    /// Checks that a status is allowed. A running server may say that it is busy or stopping, but it may not report an
    /// internal error.
    fn check_status(&self, status: &Status) {
        let broke = std::error::Error::source(status).is_some();
        let inexcusable = match status.code() {
            // With a source, the status is not from the server: the client has lost the connection.
            Code::Unknown | Code::Internal => !broke && !status.message().contains("h2"),
            Code::DeadlineExceeded => true,
            _ => false,
        };
        if inexcusable {
            self.ledger.finding(format!("the server answered {status}"));
        }
    }
}
