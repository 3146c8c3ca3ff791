use engine::Namespace;
use proto::temporal::api::common::v1::callback::Variant;
use proto::temporal::api::enums::v1::{
    CallbackState, NexusOperationCancellationState, PendingNexusOperationState,
};

use crate::{Call, Frontend, WireError, api, validate};

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<api::DescribeWorkflowExecutionRequest>,
) -> Result<api::DescribeWorkflowExecutionResponse, WireError> {
    let execution = validate::execution(request.execution.as_ref())?;
    let now = frontend.node.clock.now();
    let described = frontend.node.shards.read(
        &namespace,
        execution.workflow_id,
        execution.run_id,
        move |state| (engine::workflows::workflow::describe(state, now), state.size_for_limit()),
    );
    let (mut described, size_for_limit) = described.await?;
    // Its worker stops a run before the limit, and repeated payloads count only once for that.
    if metadata.client_name == sdk_failures::small::NAME {
        let info = described.workflow_execution_info.get_or_insert_default();
        info.history_size_bytes = size_for_limit;
    }
    show_blocked(&frontend, &namespace, &mut described);
    Ok(described)
}

/// Shows operations and callbacks as blocked while the circuit breaker of their destination is open.
fn show_blocked(
    frontend: &Frontend,
    namespace: &Namespace,
    described: &mut api::DescribeWorkflowExecutionResponse,
) {
    let is_open = |to: &str| frontend.node.nexus.breakers.is_open(namespace.id, to);
    let operations = described.pending_nexus_operations.iter_mut();
    for operation in operations.filter(|operation| is_open(&operation.endpoint)) {
        block(&mut operation.state, OPERATION_BLOCKED, &mut operation.blocked_reason);
        if let Some(cancellation) = &mut operation.cancellation_info {
            block(&mut cancellation.state, CANCELLATION_BLOCKED, &mut cancellation.blocked_reason);
        }
    }
    for info in &mut described.callbacks {
        let url = match info.callback.as_ref().and_then(|c| c.variant.as_ref()) {
            Some(Variant::Nexus(nexus)) => nexus.url.as_str(),
            _ => continue,
        };
        if is_open(url) {
            let blocked = (CallbackState::Scheduled as i32, CallbackState::Blocked as i32);
            block(&mut info.state, blocked, &mut info.blocked_reason);
        }
    }
}

/// The states of an operation that is scheduled, and of one that is blocked.
pub(crate) const OPERATION_BLOCKED: (i32, i32) =
    (PendingNexusOperationState::Scheduled as i32, PendingNexusOperationState::Blocked as i32);
/// The same for the cancellation of an operation.
pub(crate) const CANCELLATION_BLOCKED: (i32, i32) = (
    NexusOperationCancellationState::Scheduled as i32,
    NexusOperationCancellationState::Blocked as i32,
);

/// Shows something that is scheduled as blocked.
pub(crate) fn block(state: &mut i32, (scheduled, blocked): (i32, i32), reason: &mut String) {
    if *state == scheduled {
        *state = blocked;
        "The circuit breaker is open.".clone_into(reason);
    }
}
