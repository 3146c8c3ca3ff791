use engine::Namespace;
use engine::workflows::workflow::Input;
use proto::temporal::api::common::v1::Link;
use proto::temporal::api::common::v1::link::workflow_event::{Reference, RequestIdReference};
use proto::temporal::api::common::v1::link::{Variant, WorkflowEvent};
use proto::temporal::api::enums::v1::EventType;

use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::SignalWorkflowExecutionRequest>,
) -> Result<api::SignalWorkflowExecutionResponse, WireError> {
    let execution = validate::execution(request.workflow_execution.as_ref())?;
    if request.signal_name.is_empty() {
        return Err(WireError::invalid("SignalName is not set on request."));
    }
    let limits = &frontend.limits;
    validate::length(&request.signal_name, limits, "SignalName length exceeds limit.")?;
    validate::request_id(&request.request_id, limits)?;
    validate::links(&request.links)?;
    validate::blob(request.input.as_ref(), limits)?;
    let request_id = request.request_id.clone();
    let workflow_id = execution.workflow_id.clone();
    let input = Input::Signal(Box::new(request));
    let stepped = frontend
        .node
        .shards
        .step(&namespace, execution.workflow_id, execution.run_id, input)
        .await?;
    let run_id = stepped.run_id.to_string();
    let signaled = EventType::WorkflowExecutionSignaled;
    let link = request_link(&namespace, &workflow_id, &run_id, &request_id, signaled);
    Ok(api::SignalWorkflowExecutionResponse { link: Some(link) })
}

/// Whether it has the form of a signal that an SDK sends for its worker: Go's tells a workflow about
/// its session, and the small SDK asks for a workflow task. This gives the role `worker` nothing
/// new: the code of a workflow can signal any other one.
pub(crate) fn is_from_sdk(request: &api::SignalWorkflowExecutionRequest) -> bool {
    let names_run = request.workflow_execution.as_ref().is_some_and(|it| !it.run_id.is_empty());
    let name = &request.signal_name;
    names_run
        && (sdk_failures::session::is_session_id(name) || name == sdk_failures::small::WAKE_SIGNAL)
}

/// A link to the event of this type that a request has caused or will cause.
pub(crate) fn request_link(
    namespace: &Namespace,
    workflow_id: &str,
    run_id: &str,
    request_id: &str,
    event_type: EventType,
) -> Link {
    let reference =
        RequestIdReference { request_id: request_id.to_owned(), event_type: event_type.into() };
    Link {
        variant: Some(Variant::WorkflowEvent(WorkflowEvent {
            namespace: namespace.name.to_string(),
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
            reference: Some(Reference::RequestIdRef(reference)),
        })),
    }
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::common::v1::WorkflowExecution;

    use super::*;

    #[test]
    fn a_worker_may_wake_a_run_that_it_names() {
        let may = |name: &str, run_id: &str| {
            let execution = WorkflowExecution { workflow_id: "w".into(), run_id: run_id.into() };
            is_from_sdk(&api::SignalWorkflowExecutionRequest {
                signal_name: name.into(),
                workflow_execution: Some(execution),
                ..Default::default()
            })
        };
        assert!(may("__steadfast_wake", "run"));
        assert!(!may("__steadfast_wake", ""));
        assert!(!may("approve", "run"));
    }
}
