//! Changes of single options of an activity (docs/reference/behaviour.md#activity-operator-commands).

use proto::temporal::api::activity::v1::ActivityOptions;
use proto::temporal::api::enums::v1::TaskQueueKind;
use proto::temporal::api::taskqueue::v1::TaskQueue;

use crate::values::rejection::Rejection;
use crate::values::retry::{self, timeouts};
use crate::values::time::wire;

/// Replaces the fields that the paths name, and normalises the result. Error texts contain the activity's id and type.
pub(crate) fn merged(
    mut options: ActivityOptions,
    given: &ActivityOptions,
    paths: &[String],
    (activity_id, activity_type): (&str, &str),
) -> Result<ActivityOptions, Rejection> {
    for path in paths {
        merge(&mut options, given, path)?;
    }
    if paths.iter().any(|path| path.starts_with("retry_policy"))
        && let Some(policy) = &options.retry_policy
    {
        retry::validate(policy).map_err(|error| Rejection::invalid(error.to_string()))?;
    }
    let queue = options.task_queue.as_ref().map_or("", |queue| &queue.name);
    if queue.is_empty() {
        return Err(Rejection::invalid("missing task queue name"));
    }
    options.task_queue = Some(normal_queue(queue));
    let asked = timeouts::ActivityTimeouts::from_wire(
        options.schedule_to_close_timeout.as_ref(),
        options.schedule_to_start_timeout.as_ref(),
        options.start_to_close_timeout.as_ref(),
        options.heartbeat_timeout.as_ref(),
    );
    let normal = asked.and_then(|asked| {
        let run_timeout = std::time::Duration::ZERO;
        timeouts::normalise(asked, run_timeout, activity_id, activity_type)
    });
    let normal = normal.map_err(|error| Rejection::invalid(error.to_string()))?;
    options.schedule_to_close_timeout = Some(wire(normal.schedule_to_close));
    options.schedule_to_start_timeout = Some(wire(normal.schedule_to_start));
    options.start_to_close_timeout = Some(wire(normal.start_to_close));
    options.heartbeat_timeout = Some(wire(normal.heartbeat));
    Ok(options)
}

/// Replaces one field. As in the reference, an unknown path has no effect.
fn merge(into: &mut ActivityOptions, from: &ActivityOptions, path: &str) -> Result<(), Rejection> {
    let missing = |name: &str| Rejection::invalid(format!("{name} is not provided"));
    let priority = || from.priority.as_ref().ok_or_else(|| missing("Priority"));
    let policy = || {
        let policy = from.retry_policy.as_ref();
        policy.ok_or_else(|| missing("RetryPolicy"))
    };
    match path {
        // The official command line sends the second form.
        "task_queue.name" | "task_queue_name" => {
            let queue = from.task_queue.as_ref().ok_or_else(|| missing("TaskQueue"))?;
            into.task_queue = Some(normal_queue(&queue.name));
        }
        "schedule_to_close_timeout" => {
            into.schedule_to_close_timeout = from.schedule_to_close_timeout;
        }
        "schedule_to_start_timeout" => {
            into.schedule_to_start_timeout = from.schedule_to_start_timeout;
        }
        "start_to_close_timeout" => into.start_to_close_timeout = from.start_to_close_timeout,
        "heartbeat_timeout" => into.heartbeat_timeout = from.heartbeat_timeout,
        "priority" => into.priority.clone_from(&from.priority),
        "priority.priority_key" => {
            into.priority.get_or_insert_default().priority_key = priority()?.priority_key;
        }
        "priority.fairness_key" => {
            let own = into.priority.get_or_insert_default();
            own.fairness_key.clone_from(&priority()?.fairness_key);
        }
        "priority.fairness_weight" => {
            into.priority.get_or_insert_default().fairness_weight = priority()?.fairness_weight;
        }
        "retry_policy" => {
            let before = into.retry_policy.take().unwrap_or_default();
            let new = into.retry_policy.insert(retry::with_defaults(policy()?));
            if new.non_retryable_error_types.is_empty() {
                new.non_retryable_error_types = before.non_retryable_error_types;
            }
        }
        "retry_policy.initial_interval" => {
            into.retry_policy.get_or_insert_default().initial_interval = policy()?.initial_interval;
        }
        "retry_policy.backoff_coefficient" => {
            into.retry_policy.get_or_insert_default().backoff_coefficient =
                policy()?.backoff_coefficient;
        }
        "retry_policy.maximum_interval" => {
            into.retry_policy.get_or_insert_default().maximum_interval = policy()?.maximum_interval;
        }
        "retry_policy.maximum_attempts" => {
            into.retry_policy.get_or_insert_default().maximum_attempts = policy()?.maximum_attempts;
        }
        _ => {}
    }
    Ok(())
}

/// A queue in the form of history events.
pub(crate) fn normal_queue(name: &str) -> TaskQueue {
    TaskQueue {
        name: name.to_owned(),
        kind: TaskQueueKind::Normal as i32,
        normal_name: String::new(),
    }
}
