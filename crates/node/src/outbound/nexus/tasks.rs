//! Offers requests to the workers that have Nexus handlers, and waits for their answers.

use engine::workflows::nexus::answer::Answer;
use engine::workflows::nexus::failure::handler_failure;
use proto::temporal::api::nexus::v1::Request;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use crate::matching::{Matching, NexusRequest, PendingRequests};

/// Requests that wait for a worker's answer.
pub(crate) type NexusTasks = PendingRequests<NexusRequest, Answer>;

impl NexusTasks {
    /// Offers a request to workers, and waits for an answer until the deadline.
    pub async fn dispatch(
        &self,
        matching: &Matching,
        namespace: Uuid,
        task_queue: &str,
        request: Request,
        deadline: Instant,
    ) -> Answer {
        let Some(_share) = self.take_share(namespace) else {
            let text = "too many requests wait for the workers of this namespace";
            return Answer::Failed(handler_failure("RESOURCE_EXHAUSTED", text));
        };
        let request = NexusRequest { task_queue: task_queue.into(), request, deadline };
        let (registered, answer) = self.add(namespace, request, matching);
        matching.offer_nexus_task(&registered.task);
        match timeout_at(deadline, answer).await {
            Ok(Ok(answer)) => answer,
            // `registered` holds the sender while we wait, so only the timeout happens.
            Ok(Err(_)) | Err(_) => Answer::TimedOut,
        }
    }
}
