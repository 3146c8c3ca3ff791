//! ResetActivity, for activities of a workflow by id or type, and ResetActivityExecution, for one activity of a
//! workflow or a standalone one: the next attempt is the first again.

use engine::workflows::activity::Input as Standalone;
use engine::workflows::workflow::Input;
use proto::temporal::api::workflowservice::v1::reset_activity_request::Activity;

use super::command;
use crate::{Call, Metadata, WireError, api};

/// As the name of a client or the identity in a request, it makes a reset only retry. A user of Temporal's command line can set the latter.
pub const RETRIER: &str = "steadfast-retry";

/// Whether the caller means a reset as "Retry now". Temporal's clients expect that a reset also interrupts an attempt.
pub(crate) fn only_retries(metadata: &Metadata, identity: &str) -> bool {
    identity == RETRIER
        || matches!(metadata.client_name.as_str(), "steadfast-mcp" | "steadfast-ui" | RETRIER)
}

pub(crate) async fn in_workflow(
    Call { frontend, request, namespace, metadata }: Call<api::ResetActivityRequest>,
) -> Result<api::ResetActivityResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let retries = only_retries(&metadata, &request.identity);
    let verb = if retries { Input::RetryActivity } else { Input::ResetActivity };
    let input = verb(Box::new(request));
    frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::ResetActivityResponse {})
}

pub(crate) async fn execution(
    Call { frontend, mut request, namespace, metadata }: Call<api::ResetActivityExecutionRequest>,
) -> Result<api::ResetActivityExecutionResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    command::check_jitter(request.jitter.as_ref())?;
    let retries = only_retries(&metadata, &request.identity);
    let input: fn(api::ResetActivityExecutionRequest) -> Input = match retries {
        true => |request| Input::RetryActivity(Box::new(by_id(request))),
        false => |request| Input::ResetActivity(Box::new(by_id(request))),
    };
    let standalone = if retries { Standalone::Retry } else { Standalone::Reset };
    command::carry_out(&frontend, &namespace, run_id, request, input, standalone).await?;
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
