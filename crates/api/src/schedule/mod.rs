//! The RPCs about schedules, and what they share: ids, and the checks of a new schedule.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod create_schedule;
pub(crate) mod delete_schedule;
pub(crate) mod describe_schedule;
pub(crate) mod list_schedule_matching_times;
pub(crate) mod list_schedules;
pub(crate) mod patch_schedule;
pub(crate) mod update_schedule;

use std::sync::Arc;

use engine::Namespace;
use engine::routing::deployment::validate_override;
use engine::values::limits::Limits;
use engine::workflows::schedule::{self, WORKFLOW_ID_PREFIX};
use proto::temporal::api::enums::v1::{TaskQueueKind, WorkflowIdReusePolicy as Reuse};
use proto::temporal::api::schedule::v1::Schedule;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use rpc::error::WireError;

use crate::validate;
use crate::workflow::start_workflow_execution::timeouts;

/// Has the length of the text that is appended to the ids of the workflows that a schedule starts.
const TIME_APPENDED: &str = "-2009-11-10T23:00:00Z";

pub(crate) fn id(schedule_id: &str) -> Arc<str> {
    schedule::workflow_id(schedule_id).into()
}

pub(crate) fn new_id(schedule_id: &str, limits: &Limits) -> Result<(), WireError> {
    validate::workflow_id(&format!("{WORKFLOW_ID_PREFIX}{schedule_id}"), limits)
}

/// Changes the spec into its stored form.
pub(crate) fn canonicalize(schedule: &mut Schedule) -> Result<(), WireError> {
    let spec = schedule.spec.get_or_insert_default();
    schedule::spec::canonicalize(spec).map_err(|error| WireError::invalid(error.to_string()))
}

pub(crate) fn action(schedule: &Schedule) -> Option<&NewWorkflowExecutionInfo> {
    let Action::StartWorkflow(start) = schedule.action.as_ref()?.action.as_ref()?;
    Some(start)
}

/// Checks the workflow that a schedule starts, and changes its search attributes into their stored form.
pub(crate) fn check_action(
    schedule: &mut Schedule,
    namespace: &Namespace,
    limits: &Limits,
) -> Result<(), WireError> {
    let action = schedule.action.as_mut().and_then(|a| a.action.as_mut());
    let Some(Action::StartWorkflow(start)) = action else {
        return Ok(());
    };
    let longest = format!("{}{TIME_APPENDED}", start.workflow_id);
    validate::workflow_id(&longest, limits)?;
    validate::workflow_type(start.workflow_type.as_ref(), limits)?;
    let (task_queue, _) = validate::task_queue(start.task_queue.as_ref(), limits)?;
    if let Some(queue) = proto::job_queue(task_queue) {
        engine::jobs::request::check(queue, start.input.clone(), limits)
            .map_err(|refusal| WireError::invalid(format!("the job cannot be added: {refusal}")))?;
    }
    if let Some(queue) = &mut start.task_queue
        && queue.kind() == TaskQueueKind::Unspecified
    {
        queue.kind = TaskQueueKind::Normal.into();
    }
    timeouts(
        start.workflow_execution_timeout.as_ref(),
        start.workflow_run_timeout.as_ref(),
        start.workflow_task_timeout.as_ref(),
    )?;
    if !start.cron_schedule.is_empty() {
        return Err(WireError::invalid("Scheduled workflow must not contain CronSchedule"));
    }
    let reuse = start.workflow_id_reuse_policy;
    if reuse != Reuse::Unspecified as i32 && reuse != Reuse::AllowDuplicate as i32 {
        return Err(WireError::invalid(
            "Scheduled workflow must not contain WorkflowIDReusePolicy",
        ));
    }
    if let Some(chosen) = &start.versioning_override {
        validate_override(chosen, limits.id_length_max)?;
    }
    validate::search_attributes(&mut start.search_attributes, namespace, limits)
}
