//! A worker's poll for requests to Nexus handlers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::Namespace;
use engine::execution::token::NexusTaskToken;
use prost::Message as _;
use proto::temporal::api::workflowservice::v1::PollNexusTaskQueueResponse;
use rpc::error::CallError;
use tokio::time::Instant;

use super::dispatch;
use crate::Node;
use crate::matching::{NexusTask, Poll, QueueKind, Task};

impl Node {
    /// Waits for a request to a Nexus handler. `None` means that none came, and that the answer is an empty message.
    ///
    /// # Errors
    /// [`CallError::TaskElsewhere`].
    pub async fn poll_nexus_task(
        &self,
        namespace: &Arc<Namespace>,
        poll: Poll,
    ) -> Result<Option<Box<PollNexusTaskQueueResponse>>, CallError> {
        loop {
            let delivery = self.matching.poll(namespace.id, QueueKind::Nexus, &poll).await;
            let Some(delivery) = delivery.map_err(CallError::TaskElsewhere)? else {
                return Ok(None);
            };
            let task = match delivery.task() {
                Some(Task::Nexus(task)) => task
                    .upgrade()
                    .filter(|task| task.is_awaited() && Instant::now() < task.request.deadline),
                Some(Task::Execution(_) | Task::Query(_)) | None => None,
            };
            match task {
                Some(task) => {
                    dispatch::trace(&delivery, &poll, "dispatch Nexus task");
                    delivery.accept().await;
                    return Ok(Some(Box::new(shown(namespace, &task, self.id_for_tokens()))));
                }
                None => delivery.gone(),
            }
        }
    }
}

fn shown(namespace: &Namespace, task: &NexusTask, node: Bytes) -> PollNexusTaskQueueResponse {
    let token = NexusTaskToken {
        namespace_id: Bytes::copy_from_slice(namespace.id.as_bytes()),
        task_id: Bytes::copy_from_slice(task.id.as_bytes()),
        node,
    };
    let left = task.request.deadline.saturating_duration_since(Instant::now());
    let mut request = task.request.request.clone();
    // Workers read either spelling.
    for name in ["request-timeout", "Request-Timeout"] {
        request.header.insert(name.to_owned(), seconds(left));
    }
    PollNexusTaskQueueResponse {
        task_token: token.encode_to_vec().into(),
        request: Some(request),
        ..PollNexusTaskQueueResponse::default()
    }
}

/// Formats a duration for the Nexus protocol: `7.5s`.
fn seconds(span: Duration) -> String {
    format!("{}s", span.as_secs_f64())
}
