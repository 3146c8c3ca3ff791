//! DescribeNexusOperationExecution: answers at once, or when something has changed since the answer that contained the
//! token.

use std::sync::Arc;

use engine::execution::{Execution, Kind, records_seen};
use engine::workflows::nexus_operation::{self, Include};

use crate::standalone::{OPERATION, describe};
use crate::workflow::describe_workflow_execution::{
    CANCELLATION_BLOCKED, OPERATION_BLOCKED, block,
};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, metadata, namespace }: Call<
        api::DescribeNexusOperationExecutionRequest,
    >,
) -> Result<api::DescribeNexusOperationExecutionResponse, WireError> {
    let token = request.long_poll_token;
    OPERATION.id(&request.operation_id, &frontend.limits)?;
    if !token.is_empty() && request.run_id.is_empty() {
        return Err(WireError::invalid("run_id is required when long_poll_token is provided"));
    }
    let run_id = OPERATION.run_id(&request.run_id)?;
    let include = Include { input: request.include_input, outcome: request.include_outcome };
    let clock = Arc::clone(&frontend.node.clock);
    let extract = move |state: &Execution| {
        Some(nexus_operation::describe(state.nexus_operation()?, include, clock.now()))
    };
    let run = run_id.filter(|_| !token.is_empty());
    let records = run.map(|run| records_seen(&token, run)).transpose()?;
    let which = (Kind::NexusOperation, request.operation_id, run_id);
    let mut described = describe(&frontend, &metadata, &namespace, which, records, extract).await?;
    let breakers = &frontend.node.nexus.breakers;
    if let Some(info) = &mut described.info
        && breakers.is_open(namespace.id, &info.endpoint)
    {
        block(&mut info.state, OPERATION_BLOCKED, &mut info.blocked_reason);
        if let Some(cancellation) = &mut info.cancellation_info {
            block(&mut cancellation.state, CANCELLATION_BLOCKED, &mut cancellation.blocked_reason);
        }
    }
    Ok(described)
}
