//! UpdateActivityOptions, for activities of a workflow by id or type, and UpdateActivityExecutionOptions, for one
//! activity of a workflow or a standalone one: changes the queue, timeouts, retry policy and priority.

use engine::execution::Reply;
use engine::values::limits::Limits;
use engine::values::retry::timeouts;
use engine::values::{retry, spelling};
use engine::workflows::activity;
use engine::workflows::workflow::Input;
use node::shard::Stepped;
use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::common::v1::{Priority, RetryPolicy};
use proto::temporal::api::workflowservice::v1::update_activity_options_request::Activity;

use super::command;
use crate::{Call, WireError, api, validate};

pub(crate) async fn in_workflow(
    Call { frontend, request, namespace, .. }: Call<api::UpdateActivityOptionsRequest>,
) -> Result<api::UpdateActivityOptionsResponse, WireError> {
    let workflow = command::workflow_of(request.execution.as_ref(), request.activity.is_some())?;
    let options = request.activity_options.as_ref();
    validate::priority(options.and_then(|options| options.priority.as_ref()))?;
    let input = Input::UpdateActivityOptions(Box::new(request));
    let stepped =
        frontend.node.shards.step(&namespace, workflow.workflow_id, workflow.run_id, input).await?;
    Ok(api::UpdateActivityOptionsResponse { activity_options: options_of(stepped) })
}

pub(crate) async fn execution(
    Call { frontend, mut request, namespace, .. }: Call<api::UpdateActivityExecutionOptionsRequest>,
) -> Result<api::UpdateActivityExecutionOptionsResponse, WireError> {
    let run_id = command::check(&mut request, &frontend.limits)?;
    check(&request, &frontend.limits)?;
    let standalone = activity::Input::UpdateOptions;
    let done =
        command::carry_out(&frontend, &namespace, run_id, request, in_workflow_input, standalone);
    let activity_options = options_of(done.await?);
    Ok(api::UpdateActivityExecutionOptionsResponse { activity_options })
}

fn in_workflow_input(request: api::UpdateActivityExecutionOptionsRequest) -> Input {
    Input::UpdateActivityOptions(Box::new(api::UpdateActivityOptionsRequest {
        identity: request.identity,
        activity_options: request.activity_options,
        update_mask: request.update_mask,
        restore_original: request.restore_original,
        activity: Some(Activity::Id(request.activity_id)),
        ..Default::default()
    }))
}

/// The options after a change. The policy's error types cannot be changed, and are not shown.
fn options_of(stepped: Stepped) -> Option<ActivityOptions> {
    let Reply::ActivityOptions(mut options) = stepped.reply else {
        return None;
    };
    if let Some(policy) = &mut options.retry_policy {
        policy.non_retryable_error_types.clear();
    }
    Some(*options)
}

/// Checks the changed fields one by one.
fn check(
    request: &api::UpdateActivityExecutionOptionsRequest,
    limits: &Limits,
) -> Result<(), WireError> {
    let mask = request.update_mask.as_ref();
    let paths = mask.map_or(&[][..], |mask| &mask.paths);
    if request.restore_original {
        return if paths.is_empty() {
            Ok(())
        } else {
            Err(WireError::invalid("Both UpdateMask and RestoreOriginal are provided"))
        };
    }
    let Some(options) = &request.activity_options else {
        return Err(WireError::invalid("ActivityOptions are not provided"));
    };
    if mask.is_none() {
        return Err(WireError::invalid("UpdateMask is not provided"));
    }
    if paths.is_empty() {
        return Err(WireError::invalid("UpdateMask must specify at least one path"));
    }
    paths.iter().try_for_each(|path| check_field(options, path, limits))
}

fn check_field(options: &ActivityOptions, path: &str, limits: &Limits) -> Result<(), WireError> {
    let span = |value: Option<&proto::Duration>, name: &str| {
        timeouts::capped(value)
            .map(drop)
            .map_err(|cause| WireError::invalid(format!("invalid {name}: {cause}")))
    };
    let policy = options.retry_policy.clone().unwrap_or_default();
    let priority = options.priority.clone().unwrap_or_default();
    match spelling::snake(path).as_str() {
        "task_queue.name" | "task_queue_name" => {
            validate::task_queue(options.task_queue.as_ref(), limits).map(drop)
        }
        "schedule_to_close_timeout" => {
            span(options.schedule_to_close_timeout.as_ref(), "ScheduleToCloseTimeout")
        }
        "schedule_to_start_timeout" => {
            span(options.schedule_to_start_timeout.as_ref(), "ScheduleToStartTimeout")
        }
        "start_to_close_timeout" => {
            span(options.start_to_close_timeout.as_ref(), "StartToCloseTimeout")
        }
        "heartbeat_timeout" => span(options.heartbeat_timeout.as_ref(), "HeartbeatTimeout"),
        "priority" => validate::priority(Some(&priority)),
        "priority.priority_key" => validate::priority(Some(&Priority {
            priority_key: priority.priority_key,
            ..Priority::default()
        })),
        "priority.fairness_key" => validate::priority(Some(&Priority {
            fairness_key: priority.fairness_key,
            ..Priority::default()
        })),
        "priority.fairness_weight" => validate::priority(Some(&Priority {
            fairness_weight: priority.fairness_weight,
            ..Priority::default()
        })),
        "retry_policy" => retry::completed(&policy)
            .map(drop)
            .map_err(|error| WireError::invalid(error.to_string())),
        "retry_policy.initial_interval" => {
            span(policy.initial_interval.as_ref(), "InitialInterval set on retry policy")
        }
        "retry_policy.maximum_interval" => {
            span(policy.maximum_interval.as_ref(), "MaximumInterval set on retry policy")
        }
        "retry_policy.backoff_coefficient" | "retry_policy.maximum_attempts" => {
            check_numbers(&policy, path)
        }
        "start_delay" => Ok(()),
        _ => Err(WireError::invalid(format!("unsupported update_mask path: {path:?}"))),
    }
}

fn check_numbers(policy: &RetryPolicy, path: &str) -> Result<(), WireError> {
    let attempts = path.ends_with("attempts") || path.ends_with("Attempts");
    if attempts && policy.maximum_attempts < 0 {
        return Err(WireError::invalid("MaximumAttempts cannot be negative on retry policy."));
    }
    if !attempts && policy.backoff_coefficient < 1.0 {
        return Err(WireError::invalid(
            "BackoffCoefficient cannot be less than 1 on retry policy.",
        ));
    }
    Ok(())
}
