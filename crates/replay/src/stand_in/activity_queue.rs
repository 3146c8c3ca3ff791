//! The probes of pending activities on their way to the worker and back.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use proto::temporal::api::failure::v1::Failure;
use tokio::sync::{mpsc, oneshot};

use crate::api::PollActivityTaskQueueResponse as Task;
use crate::error::{Error, Result};
use crate::sdk::Sdk;

/// A task queue on which a worker polls for activities.
pub(crate) struct ActivityQueue {
    pub(super) namespace: String,
    pub(crate) name: String,
    pub(crate) sdk: Sdk,
    timeout: Duration,
    sender: mpsc::UnboundedSender<Task>,
    receiver: tokio::sync::Mutex<mpsc::UnboundedReceiver<Task>>,
    /// The probes that have no reply yet, by their tokens.
    open: Mutex<HashMap<Bytes, oneshot::Sender<Failure>>>,
}

impl ActivityQueue {
    pub(super) fn new(namespace: String, name: String, sdk: Sdk, timeout: Duration) -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        let receiver = receiver.into();
        Self { namespace, name, sdk, timeout, sender, receiver, open: Mutex::default() }
    }

    /// Each probe fails.
    pub(crate) async fn send(&self, task: Task) -> Result<Failure> {
        static LAST_ID: AtomicU64 = AtomicU64::new(0);
        let task_token = Bytes::from(LAST_ID.fetch_add(1, Ordering::Relaxed).to_string());
        let workflow_id = task.workflow_execution.clone().unwrap_or_default().workflow_id;
        let (sender, reply) = oneshot::channel();
        lock(&self.open).insert(task_token.clone(), sender);
        let workflow_namespace = self.namespace.clone();
        // It fails only without a receiver, and this has one.
        let _ = self.sender.send(Task { task_token, workflow_namespace, ..task });
        let reply = tokio::time::timeout(self.timeout, reply).await;
        let failure = reply.ok().and_then(|it| it.ok());
        failure.ok_or(Error::NoAnswer { workflow_id, timeout: self.timeout })
    }

    pub(super) async fn next_task(&self) -> Option<Task> {
        self.receiver.lock().await.recv().await
    }

    /// Ignores the token of another queue.
    pub(super) fn reply(&self, task_token: &[u8], failure: Option<&Failure>) {
        if let Some(sender) = lock(&self.open).remove(task_token) {
            // The check may have ended.
            let _ = sender.send(failure.cloned().unwrap_or_default());
        }
    }
}
