//! What the clients and workers of one namespace share.

use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Status;

use super::ledger::Ledger;
use crate::api;
use crate::world::{Caller, lock};

#[derive(Clone)]
pub(super) struct Context {
    pub(super) caller: Caller,
    pub(super) namespace: String,
    pub(super) seed: u64,
    pub(super) ledger: Arc<Mutex<Ledger>>,
}

impl Deref for Context {
    type Target = Caller;

    fn deref(&self) -> &Caller {
        &self.caller
    }
}

impl Context {
    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.ledger)
    }

    /// Whether a worker does something now that may cost its task. Never in a gentle world, where no task may be lost.
    pub(super) fn takes_risk(&self, percent: u64) -> bool {
        !self.is_gentle() && self.percent(percent)
    }

    pub(super) fn signal(
        &self,
        id: &str,
        name: &str,
        input: Option<Payloads>,
    ) -> SignalWorkflowExecutionRequest {
        SignalWorkflowExecutionRequest {
            namespace: self.namespace.clone(),
            ..api::signal(id, name, input)
        }
    }

    pub(super) fn describe(&self, id: &str, run_id: &str) -> DescribeWorkflowExecutionRequest {
        DescribeWorkflowExecutionRequest {
            namespace: self.namespace.clone(),
            execution: api::execution(id, run_id),
        }
    }

    pub(super) fn activity_completion(
        &self,
        token: Bytes,
        nonce: &str,
    ) -> RespondActivityTaskCompletedRequest {
        RespondActivityTaskCompletedRequest {
            namespace: self.namespace.clone(),
            ..api::activity_completion(token, Some(client::payload::of_json(&nonce)))
        }
    }

    /// Polls until it has a task.
    pub(super) async fn next_activity(&self, queue: &str) -> Option<PollActivityTaskQueueResponse> {
        let request = PollActivityTaskQueueRequest {
            namespace: self.namespace.clone(),
            ..api::poll_activity(queue, "worker")
        };
        loop {
            let task = self.must(queue, &request).await?;
            if !task.task_token.is_empty() {
                return Some(task);
            }
        }
    }

    /// Waits until a run has closed.
    pub(super) async fn close_event(&self, id: &str, run_id: &str) -> Result<HistoryEvent, Status> {
        let mut request = GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.clone(),
            ..api::await_close(id, run_id, &Bytes::new())
        };
        loop {
            let page = self.call(id, &request).await?;
            match page.history.unwrap_or_default().events.pop() {
                Some(event) => return Ok(event),
                None => request.next_page_token = page.next_page_token,
            }
        }
    }
}
