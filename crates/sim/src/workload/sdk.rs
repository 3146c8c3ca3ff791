//! Calls a node over the network, and repeats calls as the official SDKs do.

use std::sync::Arc;

use client::Method;
use crash::scenarios::is_retryable;
use prost::Message as _;
use proto::Request;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::GetWorkflowExecutionHistoryRequest;
use tonic::Status;

use crate::cluster::Cluster;
use crate::connection::{Connection, text};
use crate::scheduler::{Millis, sleep};
use crate::{chance, trace};

/// The pause after an attempt: the first one, and the longest.
const BACKOFF: (Millis, Millis) = (100, 1_000);

/// A client in one namespace. Cheap to clone.
#[derive(Clone)]
pub(super) struct Sdk {
    connection: Connection,
    pub(super) namespace: String,
}

impl Sdk {
    pub(super) fn new(cluster: &Arc<Cluster>, namespace: &str, node: Option<usize>) -> Self {
        Self { connection: Connection::new(cluster, node), namespace: namespace.to_owned() }
    }

    /// One attempt. `about` is for the trace.
    pub(super) async fn attempt<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> Result<R::Response, Status> {
        let answer =
            self.connection.send(Method::of::<R>(), about, request.encode_to_vec().into()).await?;
        R::Response::decode(answer).map_err(|error| Status::data_loss(error.to_string()))
    }

    /// Repeats a call until the server has decided it.
    pub(super) async fn call<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> Result<R::Response, Status> {
        let mut backoff = Backoff::default();
        loop {
            match self.attempt(about, request).await {
                Err(status) if is_retryable(&status) => backoff.wait().await,
                answer => return answer,
            }
        }
    }

    /// Repeats a call that the server has no reason to refuse.
    pub(super) async fn must<R: Request>(&self, about: &str, request: &R) -> Option<R::Response> {
        self.call(about, request).await.inspect_err(|status| unexpected::<R>(about, status)).ok()
    }

    /// All events of a run that exists.
    pub(super) async fn history(
        &self,
        workflow_id: &str,
        run_id: &str,
    ) -> Option<Vec<HistoryEvent>> {
        let read = self.try_history(workflow_id, run_id).await;
        read.inspect_err(|status| {
            unexpected::<GetWorkflowExecutionHistoryRequest>(workflow_id, status)
        })
        .ok()
    }

    pub(super) async fn try_history(
        &self,
        workflow_id: &str,
        run_id: &str,
    ) -> Result<Vec<HistoryEvent>, Status> {
        let mut request = GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.clone(),
            execution: client::parts::execution(workflow_id, run_id),
            ..Default::default()
        };
        let mut events = Vec::new();
        loop {
            let page = self.call(workflow_id, &request).await?;
            events.extend(page.history.unwrap_or_default().events);
            if page.next_page_token.is_empty() {
                return Ok(events);
            }
            request.next_page_token = page.next_page_token;
        }
    }
}

#[derive(Default)]
pub(super) struct Backoff(Millis);

impl Backoff {
    pub(super) async fn wait(&mut self) {
        self.0 = (2 * self.0).clamp(BACKOFF.0, BACKOFF.1);
        sleep(chance::within(self.0 / 2..self.0)).await;
    }
}

pub(super) fn unexpected<R: Request>(about: &str, status: &Status) {
    trace::problem(format_args!("{} of {about} is refused: {}", R::METHOD, text(status)));
}
