//! Functions that build requests. Their arguments are only the fields that vary.

use bytes::Bytes;
use client::Client;
pub use client::call::SHORT;
pub use client::parts::*;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::common::v1::{Payloads, WorkflowType};
use proto::temporal::api::enums::v1::HistoryEventFilterType;
use proto::temporal::api::failure::v1 as failure;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Status;

/// The default namespace, which every server has.
pub const NAMESPACE: &str = "default";

/// Reads all events of a run, without transient ones.
pub async fn whole_history(
    client: &Client,
    workflow_id: &str,
    run_id: &str,
) -> Result<Vec<HistoryEvent>, Status> {
    let mut events = Vec::new();
    let mut request = GetWorkflowExecutionHistoryRequest {
        namespace: NAMESPACE.to_owned(),
        execution: execution(workflow_id, run_id),
        ..Default::default()
    };
    loop {
        let page = client.call(request.clone()).await?;
        events.extend(page.history.unwrap_or_default().events);
        if page.next_page_token.is_empty() {
            return Ok(events);
        }
        request.next_page_token = page.next_page_token;
    }
}

/// Waits for the close event of a run. The server answers after a while even if the run is still open. Then the next
/// request has the token of this answer.
pub fn await_close(
    workflow_id: &str,
    run_id: &str,
    token: &Bytes,
) -> GetWorkflowExecutionHistoryRequest {
    GetWorkflowExecutionHistoryRequest {
        namespace: NAMESPACE.to_owned(),
        execution: execution(workflow_id, run_id),
        next_page_token: token.clone(),
        wait_new_event: true,
        history_event_filter_type: HistoryEventFilterType::CloseEvent.into(),
        ..Default::default()
    }
}

/// A start with a new request id.
pub fn start(
    queue_name: &str,
    workflow_id: &str,
    input: Option<Payloads>,
) -> StartWorkflowExecutionRequest {
    StartWorkflowExecutionRequest {
        namespace: NAMESPACE.to_owned(),
        workflow_id: workflow_id.to_owned(),
        workflow_type: Some(WorkflowType { name: String::from("CrashTest") }),
        task_queue: queue(queue_name),
        input,
        identity: String::from("starter"),
        request_id: request_id(),
        ..Default::default()
    }
}

/// A signal to the current run, with a new request id.
pub fn signal(
    workflow_id: &str,
    name: &str,
    input: Option<Payloads>,
) -> SignalWorkflowExecutionRequest {
    SignalWorkflowExecutionRequest {
        namespace: NAMESPACE.to_owned(),
        workflow_execution: execution(workflow_id, ""),
        signal_name: name.to_owned(),
        input,
        identity: String::from("signaller"),
        request_id: request_id(),
        ..Default::default()
    }
}

pub fn poll_workflow(queue: Option<TaskQueue>, identity: &str) -> PollWorkflowTaskQueueRequest {
    PollWorkflowTaskQueueRequest {
        namespace: NAMESPACE.to_owned(),
        task_queue: queue,
        identity: identity.to_owned(),
        ..Default::default()
    }
}

pub fn poll_activity(queue_name: &str, identity: &str) -> PollActivityTaskQueueRequest {
    PollActivityTaskQueueRequest {
        namespace: NAMESPACE.to_owned(),
        task_queue: queue(queue_name),
        identity: identity.to_owned(),
        ..Default::default()
    }
}

pub fn completion(token: Bytes, commands: Vec<Command>) -> RespondWorkflowTaskCompletedRequest {
    RespondWorkflowTaskCompletedRequest {
        namespace: NAMESPACE.to_owned(),
        task_token: token,
        commands,
        identity: String::from("worker"),
        ..Default::default()
    }
}

pub fn activity_completion(
    token: Bytes,
    result: Option<Payloads>,
) -> RespondActivityTaskCompletedRequest {
    RespondActivityTaskCompletedRequest {
        namespace: NAMESPACE.to_owned(),
        task_token: token,
        result,
        identity: String::from("worker"),
        ..Default::default()
    }
}

/// A retryable failure.
pub fn application_failure(message: &str) -> failure::Failure {
    failure::Failure {
        message: message.to_owned(),
        failure_info: Some(failure::failure::FailureInfo::ApplicationFailureInfo(
            failure::ApplicationFailureInfo::default(),
        )),
        ..Default::default()
    }
}

/// Bytes that do not compress.
pub fn noise(size: usize) -> Bytes {
    std::iter::repeat_with(|| uuid::Uuid::new_v4().into_bytes()).flatten().take(size).collect()
}
