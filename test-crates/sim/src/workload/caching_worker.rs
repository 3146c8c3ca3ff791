//! A worker that keeps the state of its runs as the SDKs on Temporal's Core do. It skips the events whose ids it knows, also in a whole
//! history, and drops a run only if its task fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::{parts, payload};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::{
    PollWorkflowTaskQueueResponse, RespondWorkflowTaskCompletedRequest,
};
use tokio::sync::Mutex;
use workloads::workflows::QUEUE;

use super::sdk::Sdk;
use crate::chance;
use crate::scheduler::{Millis, sleep};
use crate::shared::Shared;

/// After this signal, a workflow returns the names of all its signals.
pub(super) const LAST: &str = "last";
const STICKY_TIME: Millis = 300;

/// The state of a run.
#[derive(Default)]
pub(super) struct Account {
    last_event_id: i64,
    pub(super) signals: Vec<String>,
}

impl Account {
    pub(super) fn apply(&mut self, events: &[HistoryEvent], up_to: i64) {
        let new = self.last_event_id + 1..=up_to;
        for event in events.iter().filter(|event| new.contains(&event.event_id)) {
            if let Some(Attributes::WorkflowExecutionSignaledEventAttributes(signal)) =
                &event.attributes
            {
                self.signals.push(signal.signal_name.clone());
            }
        }
        self.last_event_id = self.last_event_id.max(up_to);
    }
}

struct Worker {
    sdk: Sdk,
    name: String,
    /// By run id. A run has one task at a time.
    runs: Shared<BTreeMap<String, Arc<Mutex<Account>>>>,
}

pub(super) fn start(sdk: Sdk, name: String) {
    let sticky = parts::sticky_queue(&name, QUEUE);
    let worker = Arc::new(Worker { sdk, name, runs: Shared::default() });
    for queue in [parts::queue(QUEUE), sticky] {
        tokio::spawn(Arc::clone(&worker).poll(queue));
    }
}

impl Worker {
    async fn poll(self: Arc<Self>, queue: Option<TaskQueue>) {
        let request = workloads::api::poll_workflow(queue, &self.name);
        loop {
            match self.sdk.call(&self.name, &request).await {
                Ok(task) if !task.task_token.is_empty() => {
                    drop(tokio::spawn(Arc::clone(&self).work(task)))
                }
                _ => sleep(STICKY_TIME).await,
            }
            // So runs change their workers, and come back to one that has an old state.
            if chance::percent(15) {
                sleep(2 * STICKY_TIME).await;
            }
        }
    }

    async fn work(self: Arc<Self>, task: PollWorkflowTaskQueueResponse) {
        let run_id = task.workflow_execution.clone().unwrap_or_default().run_id;
        let run = Arc::clone(self.runs.lock().entry(run_id).or_default());
        let mut account = run.lock().await;
        if self.complete(task, &mut account).await.is_none() {
            *account = Account::default();
        }
    }

    async fn complete(
        &self,
        task: PollWorkflowTaskQueueResponse,
        account: &mut Account,
    ) -> Option<()> {
        let (execution, mut events) = (task.workflow_execution?, task.history?.events);
        if events.first()?.event_id > account.last_event_id + 1 || !task.next_page_token.is_empty()
        {
            events = self
                .sdk
                .try_history(&self.sdk.namespace, &execution.workflow_id, &execution.run_id)
                .await
                .ok()?;
        }
        account.apply(&events, task.started_event_id);
        let is_done = account.signals.iter().any(|name| name == LAST);
        let close = is_done.then(|| parts::complete(Some(payload::of_json(&account.signals))));
        let request = RespondWorkflowTaskCompletedRequest {
            identity: self.name.clone(),
            sticky_attributes: parts::sticky(parts::sticky_queue(&self.name, QUEUE), STICKY_TIME),
            ..workloads::api::completion(task.task_token, Vec::from_iter(close))
        };
        self.sdk.call(&execution.workflow_id, &request).await.ok().map(drop)
    }
}
