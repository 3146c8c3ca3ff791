//! Probes on their way to the worker and back.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::{Buf as _, Bytes};
use proto::temporal::api::enums::v1::WorkerVersioningMode;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::answer::Reply;
use crate::api;
use crate::error::{Error, Result};
use crate::probe::Probe;
use crate::sdk::Sdk;

/// A task queue that a worker polls.
pub(crate) struct Queue {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) sdk: Sdk,
    /// The worker's deployment and build, if it is versioned.
    pub(super) version: Option<(String, String)>,
    timeout: Duration,
    tasks: Arc<Tasks>,
    sender: mpsc::UnboundedSender<u64>,
    receiver: tokio::sync::Mutex<mpsc::UnboundedReceiver<u64>>,
}

/// The probes that have no reply yet. A task token is the id of one, and a page token also has an offset.
#[derive(Default)]
pub(super) struct Tasks {
    last_id: AtomicU64,
    open: Mutex<HashMap<u64, (Probe, oneshot::Sender<Reply>)>>,
    closed: Notify,
}

/// Closes a task, also if nobody waits for its reply any more.
struct OpenTask<'a>(&'a Tasks, u64);

impl Drop for OpenTask<'_> {
    fn drop(&mut self) {
        lock(&self.0.open).remove(&self.1);
        self.0.closed.notify_waiters();
    }
}

impl Queue {
    pub(super) fn new(
        poll: api::PollWorkflowTaskQueueRequest,
        sdk: Sdk,
        tasks: Arc<Tasks>,
        timeout: Duration,
    ) -> Self {
        let options = poll.deployment_options;
        let options =
            options.filter(|it| it.worker_versioning_mode() == WorkerVersioningMode::Versioned);
        let (sender, receiver) = mpsc::unbounded_channel();
        Self {
            namespace: poll.namespace,
            name: poll.task_queue.unwrap_or_default().name,
            sdk,
            version: options.map(|it| (it.deployment_name, it.build_id)),
            timeout,
            tasks,
            sender,
            receiver: receiver.into(),
        }
    }

    /// Whether the worker would get a run that is pinned to this version, or to none.
    pub(crate) fn serves(&self, pinned_version: Option<&str>) -> bool {
        let Some(pinned) = pinned_version else { return true };
        let Some((deployment, build)) = &self.version else { return false };
        // Older servers join the two with a dot.
        [':', '.'].iter().any(|mark| pinned == format!("{deployment}{mark}{build}"))
    }

    pub(crate) async fn send(&self, probe: Probe) -> Result<Reply> {
        let workflow_id = probe.run.execution.workflow_id.clone();
        let (sender, reply) = oneshot::channel();
        let task = self.tasks.open(probe, sender).await;
        // It fails only without a receiver, and this has one.
        let _ = self.sender.send(task.1);
        let reply = tokio::time::timeout(self.timeout, reply).await;
        reply
            .ok()
            .and_then(|it| it.ok())
            .ok_or(Error::NoAnswer { workflow_id, timeout: self.timeout })
    }

    pub(super) async fn next_task(&self) -> Option<api::PollWorkflowTaskQueueResponse> {
        let id = self.receiver.lock().await.recv().await?;
        let open = lock(&self.tasks.open);
        let (probe, _) = open.get(&id)?;
        let page = page(probe, id, 0);
        Some(api::PollWorkflowTaskQueueResponse {
            task_token: token(id, 0),
            history: page.history,
            next_page_token: page.next_page_token,
            ..probe.task()
        })
    }
}

impl Tasks {
    /// A worker takes one task of a run at a time, but several files can be of the same run.
    async fn open(&self, probe: Probe, reply: oneshot::Sender<Reply>) -> OpenTask<'_> {
        while self.id_of(&probe.run.execution.run_id).is_some() {
            self.closed.notified().await;
        }
        let id = self.last_id.fetch_add(1, Ordering::Relaxed);
        lock(&self.open).insert(id, (probe, reply));
        OpenTask(self, id)
    }

    fn id_of(&self, run_id: &str) -> Option<u64> {
        let open = lock(&self.open);
        open.iter().find(|(_, (probe, _))| probe.run.execution.run_id == run_id).map(|(id, _)| *id)
    }

    pub(super) fn reply(&self, task_token: &[u8], reply: Reply) {
        if let Some((_, sender)) =
            read_token(task_token).and_then(|(id, _)| lock(&self.open).remove(&id))
        {
            // The check may have ended.
            let _ = sender.send(reply);
        }
    }

    pub(super) fn history(
        &self,
        request: &api::GetWorkflowExecutionHistoryRequest,
    ) -> Option<api::GetWorkflowExecutionHistoryResponse> {
        let from_start = || Some((self.id_of(&request.execution.as_ref()?.run_id)?, 0));
        let (id, offset) = read_token(&request.next_page_token).or_else(from_start)?;
        lock(&self.open).get(&id).map(|(probe, _)| page(probe, id, offset))
    }
}

fn page(probe: &Probe, id: u64, offset: usize) -> api::GetWorkflowExecutionHistoryResponse {
    let (history, next) = probe.page(offset);
    api::GetWorkflowExecutionHistoryResponse {
        history: Some(history),
        next_page_token: next.map(|offset| token(id, offset)).unwrap_or_default(),
        ..Default::default()
    }
}

fn token(id: u64, offset: usize) -> Bytes {
    [id, offset as u64].map(u64::to_be_bytes).concat().into()
}

fn read_token(mut token: &[u8]) -> Option<(u64, usize)> {
    Some((token.try_get_u64().ok()?, token.try_get_u64().ok()?.try_into().ok()?))
}
