//! UpdateWorkflowExecutionOptions: changes the worker version and the priority of a run, and how it skips time.

use engine::execution::Reply;
use engine::values::limits::Limits;
use engine::workflows::workflow::Input;
use proto::temporal::api::workflow::v1::WorkflowExecutionOptions;

use super::time_skipping;
use crate::{Call, WireError, api, deployment, validate};

/// The fields that a mask may contain.
const PATHS: [&str; 12] = [
    "versioning_override",
    "versioning_override.pinned",
    "versioning_override.auto_upgrade",
    "versioning_override.one_time",
    "versioning_override.behavior",
    "versioning_override.deployment",
    "versioning_override.pinned_version",
    "priority",
    "priority.priority_key",
    "priority.fairness_key",
    "priority.fairness_weight",
    "time_skipping_config",
];

pub(crate) async fn handle(
    Call { frontend, mut request, namespace, .. }: Call<api::UpdateWorkflowExecutionOptionsRequest>,
) -> Result<api::UpdateWorkflowExecutionOptionsResponse, WireError> {
    let execution = request.workflow_execution.clone().unwrap_or_default();
    if execution.workflow_id.is_empty() {
        return Err(WireError::invalid("WorkflowId is not set on request."));
    }
    let Some(mask) = &request.update_mask else {
        return Err(WireError::invalid("UpdateMask is required"));
    };
    let Some(options) = &mut request.workflow_execution_options else {
        return Err(WireError::invalid("WorkflowExecutionOptions is required"));
    };
    check_paths(&mask.paths)?;
    check(options, &frontend.limits)?;
    let run_id = validate::run_id(&execution.run_id, "RunId is not valid UUID.")?;
    let input = Input::UpdateWorkflowOptions(Box::new(request));
    let shards = &frontend.node.shards;
    let stepped = shards.step(&namespace, execution.workflow_id, run_id, input);
    let Reply::WorkflowOptions(options, changed) = stepped.await?.reply else {
        return Ok(api::UpdateWorkflowExecutionOptionsResponse::default());
    };
    if changed.is_some() {
        let pinned = options.versioning_override.as_ref();
        deployment::reactivate(&frontend, namespace.id, pinned).await;
    }
    Ok(api::UpdateWorkflowExecutionOptionsResponse {
        workflow_execution_options: Some(*options),
        update_time: changed.map(engine::values::time::Timestamp::to_proto),
    })
}

fn check_paths(paths: &[String]) -> Result<(), WireError> {
    let known = |path: &str| {
        PATHS.contains(&path)
            || path.starts_with("versioning_override.pinned.")
            || path.starts_with("time_skipping_config.")
    };
    match paths.iter().find(|path| !known(path)) {
        None => Ok(()),
        Some(path) => Err(WireError::invalid(format!(
            "error parsing UpdateMask: proto: invalid path {path:?} for message \
             \"temporal.api.workflow.v1.WorkflowExecutionOptions\""
        ))),
    }
}

/// Checks the options, except an override. The run checks that, because it knows its queue and its version.
pub(crate) fn check(
    options: &mut WorkflowExecutionOptions,
    limits: &Limits,
) -> Result<(), WireError> {
    validate::priority(options.priority.as_ref())?;
    time_skipping::check(options.time_skipping_config.as_mut(), limits)
}
