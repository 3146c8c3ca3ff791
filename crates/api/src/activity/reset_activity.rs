//! ResetActivity, for activities of a workflow by id or type, and ResetActivityExecution, for one activity of a
//! workflow or a standalone one: the next attempt is the first again.

use engine::workflows::activity::Input as Standalone;
use engine::workflows::workflow::Input;
use proto::temporal::api::workflowservice::v1::reset_activity_request::Activity;

use super::command;
use crate::{Call, WireError, api};

pub(crate) async fn in_workflow(
    Call { frontend, request, namespace, .. }: Call<api::ResetActivityRequest>,
) -> Result<api::ResetActivityResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let input = Input::ResetActivity(Box::new(request));
    frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::ResetActivityResponse {})
}

pub(crate) async fn execution(
    Call { frontend, mut request, namespace, .. }: Call<api::ResetActivityExecutionRequest>,
) -> Result<api::ResetActivityExecutionResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    command::check_jitter(request.jitter.as_ref())?;
    command::carry_out(
        &frontend,
        &namespace,
        run_id,
        request,
        in_workflow_input,
        Standalone::Reset,
    )
    .await?;
    Ok(api::ResetActivityExecutionResponse {})
}

fn in_workflow_input(request: api::ResetActivityExecutionRequest) -> Input {
    Input::ResetActivity(Box::new(api::ResetActivityRequest {
        identity: request.identity,
        activity: Some(Activity::Id(request.activity_id)),
        reset_heartbeat: request.reset_heartbeat,
        keep_paused: request.keep_paused,
        jitter: request.jitter,
        restore_original_options: request.restore_original_options,
        ..Default::default()
    }))
}
