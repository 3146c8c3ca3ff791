use engine::Namespace;
use engine::values::limits::Limits;
use engine::values::time::Timestamp;
use engine::workflows::workflow::StartInput;
use prost::Message;
use proto::temporal::api::enums::v1::{EventType, WorkflowIdConflictPolicy};
use uuid::Uuid;

use super::signal_workflow_execution::request_link;
use super::start_workflow_execution::timeouts;
use super::time_skipping;
use crate::{Call, WireError, api, deployment, validate};

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<
        api::SignalWithStartWorkflowExecutionRequest,
    >,
) -> Result<api::SignalWithStartWorkflowExecutionResponse, WireError> {
    check(&mut request, &namespace, &frontend.limits, frontend.node.clock.now())?;
    let (workflow_id, request_id) = (request.workflow_id.clone(), request.request_id.clone());
    let version_override = request.versioning_override.clone();
    let input = StartInput::SignalWithStart(Box::new(request));
    let reply = frontend.node.shards.start(&namespace, input).await?.reply;
    deployment::reactivate(&frontend, namespace.id, version_override.as_ref()).await;
    let run_id = reply.run_id.to_string();
    let signaled = EventType::WorkflowExecutionSignaled;
    let link = request_link(&namespace, &workflow_id, &run_id, &request_id, signaled);
    Ok(api::SignalWithStartWorkflowExecutionResponse {
        first_execution_run_id: reply.first_execution_run_id,
        started: reply.started,
        signal_link: Some(link),
        run_id,
    })
}

/// Checks a request in the order of Temporal's server, and sets defaults.
fn check(
    request: &mut api::SignalWithStartWorkflowExecutionRequest,
    namespace: &Namespace,
    limits: &Limits,
    now: Timestamp,
) -> Result<(), WireError> {
    validate::workflow_id(&request.workflow_id, limits)?;
    if request.signal_name.is_empty() {
        return Err(WireError::invalid("signal not set"));
    }
    validate::counted_length("signal name", &request.signal_name, limits)?;
    // This RPC has its own error texts.
    let name = request.workflow_type.as_ref().map_or("", |kind| kind.name.as_str());
    if name.is_empty() {
        return Err(WireError::invalid("workflow type not set"));
    }
    validate::counted_length("workflow type name", name, limits)?;
    validate::task_queue(request.task_queue.as_ref(), limits)?;
    validate::no_job_queue(request.task_queue.as_ref())?;
    validate::counted_length("Request ID", &request.request_id, limits)?;
    timeouts(
        request.workflow_execution_timeout.as_ref(),
        request.workflow_run_timeout.as_ref(),
        request.workflow_task_timeout.as_ref(),
    )?;
    validate::retry_policy(&mut request.retry_policy)?;
    let delay = request.workflow_start_delay.as_ref();
    validate::first_task_delay(&request.cron_schedule, delay, now.0)?;
    validate::id_policies(request.workflow_id_reuse_policy, request.workflow_id_conflict_policy)?;
    if request.workflow_id_conflict_policy == WorkflowIdConflictPolicy::Fail as i32 {
        return Err(WireError::invalid(
            "Invalid WorkflowIDConflictPolicy: WORKFLOW_ID_CONFLICT_POLICY_FAIL is not supported \
             for this operation.",
        ));
    }
    validate::search_attributes(&mut request.search_attributes, namespace, limits)?;
    validate::priority(request.priority.as_ref())?;
    validate::links(&request.links)?;
    time_skipping::check(request.time_skipping_config.as_mut(), limits)?;
    validate::blob_size(request.input.as_ref().map_or(0, Message::encoded_len), limits)?;
    validate::blob_size(request.signal_input.as_ref().map_or(0, Message::encoded_len), limits)?;
    validate::memo(request.memo.as_ref(), limits)?;
    if request.request_id.is_empty() {
        request.request_id = Uuid::new_v4().to_string();
    }
    Ok(())
}
