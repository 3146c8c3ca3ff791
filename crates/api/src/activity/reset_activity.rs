//! ResetActivity, for activities of a workflow by id or type, and ResetActivityExecution, for one activity of a
//! workflow or a standalone one: the next attempt is the first again.

use engine::execution::{Execution, Kind};
use engine::workflows::activity::{Include, Input as Standalone, describe};
use engine::workflows::workflow::Input;
use proto::temporal::api::enums::v1::PendingActivityState;
use proto::temporal::api::workflowservice::v1::reset_activity_request::Activity;

use super::command;
use crate::{Call, Metadata, WireError, api};

/// The client's name in the calls of a batch operation that only retries.
pub(crate) const RETRYING_BATCH: &str = "steadfast-retry";

/// Whether the caller offers a reset as "Retry now". Temporal's clients expect that a reset also interrupts an attempt.
pub(crate) fn only_retries(metadata: &Metadata) -> bool {
    matches!(metadata.client_name.as_str(), "steadfast-mcp" | "steadfast-ui" | RETRYING_BATCH)
}

pub(crate) async fn in_workflow(
    Call { frontend, request, namespace, metadata }: Call<api::ResetActivityRequest>,
) -> Result<api::ResetActivityResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let verb = if only_retries(&metadata) { Input::RetryActivity } else { Input::ResetActivity };
    let input = verb(Box::new(request));
    frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::ResetActivityResponse {})
}

pub(crate) async fn execution(
    Call { frontend, mut request, namespace, metadata }: Call<api::ResetActivityExecutionRequest>,
) -> Result<api::ResetActivityExecutionResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    command::check_jitter(request.jitter.as_ref())?;
    if only_retries(&metadata) && request.workflow_id.is_empty() {
        let (id, now) = (request.activity_id.clone(), frontend.node.clock.now());
        let look = move |state: &Execution| {
            Some(describe(state.activity()?, Include::default(), now).info?.run_state())
        };
        let shards = &frontend.node.shards;
        let state = shards.read_execution(&namespace, Kind::Activity, id, run_id, look).await?;
        if state == Some(PendingActivityState::Started) {
            return Err(WireError::failed_precondition("An attempt of this activity runs now."));
        }
    }
    let input: fn(api::ResetActivityExecutionRequest) -> Input = match only_retries(&metadata) {
        true => |request| Input::RetryActivity(Box::new(by_id(request))),
        false => |request| Input::ResetActivity(Box::new(by_id(request))),
    };
    command::carry_out(&frontend, &namespace, run_id, request, input, Standalone::Reset).await?;
    Ok(api::ResetActivityExecutionResponse {})
}

fn by_id(request: api::ResetActivityExecutionRequest) -> api::ResetActivityRequest {
    api::ResetActivityRequest {
        identity: request.identity,
        activity: Some(Activity::Id(request.activity_id)),
        reset_heartbeat: request.reset_heartbeat,
        keep_paused: request.keep_paused,
        jitter: request.jitter,
        restore_original_options: request.restore_original_options,
        ..Default::default()
    }
}
