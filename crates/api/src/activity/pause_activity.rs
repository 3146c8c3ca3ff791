//! PauseActivity and UnpauseActivity, for activities of a workflow by id or type. PauseActivityExecution and
//! UnpauseActivityExecution, for one activity of a workflow or a standalone one. Workers get no further attempt of a paused
//! activity.

use engine::workflows::activity::Input as Standalone;
use engine::workflows::workflow::Input;
use proto::temporal::api::workflowservice::v1::pause_activity_request::Activity;
use proto::temporal::api::workflowservice::v1::unpause_activity_request::Activity as Unpaused;

use super::command;
use crate::{Call, WireError, api};

pub(crate) async fn pause_in_workflow(
    Call { frontend, request, namespace, .. }: Call<api::PauseActivityRequest>,
) -> Result<api::PauseActivityResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let input = Input::PauseActivity(Box::new(request));
    frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::PauseActivityResponse {})
}

pub(crate) async fn pause(
    Call { frontend, mut request, namespace, .. }: Call<api::PauseActivityExecutionRequest>,
) -> Result<api::PauseActivityExecutionResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    command::reason(&request.reason, &frontend.limits)?;
    command::carry_out(&frontend, &namespace, run_id, request, pause_input, Standalone::Pause)
        .await?;
    Ok(api::PauseActivityExecutionResponse {})
}

fn pause_input(request: api::PauseActivityExecutionRequest) -> Input {
    Input::PauseActivity(Box::new(api::PauseActivityRequest {
        identity: request.identity,
        activity: Some(Activity::Id(request.activity_id)),
        reason: request.reason,
        request_id: request.request_id,
        ..Default::default()
    }))
}

pub(crate) async fn unpause_in_workflow(
    Call { frontend, request, namespace, .. }: Call<api::UnpauseActivityRequest>,
) -> Result<api::UnpauseActivityResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let input = Input::UnpauseActivity(Box::new(request));
    frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::UnpauseActivityResponse {})
}

pub(crate) async fn unpause(
    Call { frontend, mut request, namespace, .. }: Call<api::UnpauseActivityExecutionRequest>,
) -> Result<api::UnpauseActivityExecutionResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    command::check_jitter(request.jitter.as_ref())?;
    command::carry_out(&frontend, &namespace, run_id, request, unpause_input, Standalone::Unpause)
        .await?;
    Ok(api::UnpauseActivityExecutionResponse {})
}

fn unpause_input(request: api::UnpauseActivityExecutionRequest) -> Input {
    Input::UnpauseActivity(Box::new(api::UnpauseActivityRequest {
        identity: request.identity,
        activity: Some(Unpaused::Id(request.activity_id)),
        jitter: request.jitter,
        ..Default::default()
    }))
}
