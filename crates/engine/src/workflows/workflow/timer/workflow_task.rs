//! The timeouts of a workflow task: start-to-close, and schedule-to-start on a sticky queue
//! (docs/reference/behaviour.md#failed-workflow-tasks, docs/reference/behaviour.md#sticky-queues).

use proto::temporal::api::enums::v1::TimeoutType;
use proto::temporal::api::history::v1::WorkflowTaskTimedOutEventAttributes;

use crate::machine::Observation;
use crate::workflows::workflow::started_task;
use crate::workflows::workflow::step::Step;

pub(super) fn time_out(step: &mut Step<'_>) {
    let now = step.time();
    let again = step.state.volatile.failures.offer_again_at;
    if again.is_some_and(|at| at <= now) {
        step.offer_workflow_task_again();
    }
    let Some(task) = &step.state.core.workflow_task else {
        return;
    };
    if task.due().is_none_or(|at| at > now) {
        return;
    }
    if task.started.is_some() {
        started_task::time_out(step, TimeoutType::StartToClose);
        return;
    }
    let scheduled_event_id = task.scheduled_event_id;
    step.observe(Observation::WorkflowTaskTimedOut(TimeoutType::ScheduleToStart));
    step.write_speculative_task();
    step.write(WorkflowTaskTimedOutEventAttributes {
        scheduled_event_id,
        started_event_id: 0,
        timeout_type: TimeoutType::ScheduleToStart as i32,
    });
    started_task::go_on(step);
}
