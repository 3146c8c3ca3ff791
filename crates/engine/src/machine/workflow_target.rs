//! How a job or an event reaches a workflow.

use proto::temporal::api::common::v1::{Payloads, WorkflowType};
use proto::temporal::api::workflowservice::v1::{
    SignalWithStartWorkflowExecutionRequest, SignalWorkflowExecutionRequest,
    StartWorkflowExecutionRequest,
};

use super::activity_options::normal_queue;
use super::{Message, MessageAnswer};

/// With a type and a task queue, the workflow is started. With a signal, it is signalled. With all three, it is started if necessary.
pub(crate) struct WorkflowTarget {
    pub(crate) workflow_id: String,
    pub(crate) workflow_type: Option<String>,
    pub(crate) task_queue: Option<String>,
    pub(crate) signal: Option<String>,
}

impl WorkflowTarget {
    pub(crate) fn message(self, input: Payloads, identity: String, request_id: String) -> Message {
        let Self { workflow_id, workflow_type, task_queue, signal } = self;
        let (input, workflow_type) = (Some(input), workflow_type.map(|name| WorkflowType { name }));
        let task_queue = task_queue.as_deref().map(normal_queue);
        match signal {
            None => Message::StartWorkflow(Box::new(StartWorkflowExecutionRequest {
                workflow_id,
                workflow_type,
                task_queue,
                input,
                identity,
                request_id,
                ..Default::default()
            })),
            Some(signal_name) if workflow_type.is_some() => Message::SignalWithStartWorkflow(
                Box::new(SignalWithStartWorkflowExecutionRequest {
                    workflow_id,
                    workflow_type,
                    task_queue,
                    signal_name,
                    signal_input: input,
                    identity,
                    request_id,
                    ..Default::default()
                }),
            ),
            Some(signal_name) => {
                Message::SignalWorkflow(Box::new(SignalWorkflowExecutionRequest {
                    signal_name,
                    input,
                    identity,
                    request_id,
                    ..Default::default()
                }))
            }
        }
    }

    /// Why the workflow has not taken such a message, if it has not.
    pub(crate) fn refusal(answer: &MessageAnswer) -> Option<&'static str> {
        match answer {
            MessageAnswer::Taken(()) | MessageAnswer::Started(_) => None,
            MessageAnswer::AlreadyExists(()) => Some("a workflow with this id runs already"),
            MessageAnswer::NotFound(()) => Some("no workflow with this id runs"),
            MessageAnswer::SignalLimit(()) => Some("it takes no more signals"),
            _ => Some("it has refused the request"),
        }
    }
}
