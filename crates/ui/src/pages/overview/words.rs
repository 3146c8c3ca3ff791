//! A problem in the few words that a row has room for.

use maud::{Html, html};
use proto::steadfast::api::v1::{Level, Problem, Reason};

use crate::kit::component::name;

const NAME_CHARACTERS: usize = 32;

/// What is wrong, and the remedy. `None` if only its sentence can say that.
pub(super) fn fault_and_remedy(problem: &Problem) -> Option<(&'static str, &'static str)> {
    Some(match problem.reason() {
        Reason::NoWorker | Reason::NeverAWorker | Reason::NoJobWorker => {
            ("No worker", "Start a worker")
        }
        Reason::NoWorkerOfBuild => ("No worker of the build", "Start that build"),
        Reason::UnknownWorkflowType => ("No worker knows the type", "Register the type"),
        Reason::Nondeterminism => ("Code differs from history", "Restore the code"),
        Reason::WorkflowCodeFails => ("Code keeps failing", "Fix the code"),
        Reason::WorkflowCodeTimesOut => ("Code times out", "Fix the code"),
        Reason::ActivityFails if problem.activity_type.is_empty() => {
            ("Step keeps failing", "Fix the cause")
        }
        Reason::ActivityFails => ("Activity keeps failing", "Fix the cause"),
        Reason::NexusOperationFails => ("Nexus operation fails", "Fix the cause"),
        Reason::ActivityWorkerGone => ("Worker is gone", "Check the worker"),
        Reason::JobWorkerGone => ("Worker gone or blocked", "Check the worker"),
        Reason::WorkersDiffer => ("Workers differ", "Align the workers"),
        Reason::Failed | Reason::JobsFailed => ("Failed", "Fix the cause"),
        Reason::TimedOut => ("Timed out", "Fix the cause"),
        Reason::FunctionFails if problem.level() == Level::Error => ("Failed", "Fix the cause"),
        Reason::JobFails | Reason::FunctionFails => ("Keeps failing", "Fix the cause"),
        Reason::DeadFlow => ("Flow waits for a failed job", "Retry that job"),
        Reason::AppUnreachable => ("App is unreachable", "Start the app"),
        Reason::ScheduleMissedRuns => ("Overdue", "Find the cause"),
        Reason::ScheduleActionFails => ("Failing", "Fix the cause"),
        Reason::CrontabBroken => ("Crontab is broken", "Mend the file"),
        Reason::NoEventListener => ("Nothing listens", "Check the name"),
        Reason::Backlog => ("Backlog", "Add workers"),
        _ => return None,
    })
}

/// The work that has it, such as "job queue mail". `None` if it is not about one type, queue or function.
pub(super) fn subject(problem: &Problem) -> Option<Html> {
    let recurring = problem.recurring.as_ref().map_or("", |key| &key.id);
    let names = [
        ("schedule", recurring),
        ("crontab", &problem.crontab),
        ("workflow", &problem.workflow_type),
        ("job queue", &problem.job_queue),
        ("function", &problem.function_id),
        ("event", &problem.event_name),
        ("task queue", &problem.task_queue),
    ];
    let (noun, name) = names.into_iter().find(|(_, name)| !name.is_empty())?;
    Some(html! {
        span.soft { (noun) } " " (name::short(name, NAME_CHARACTERS))
        @if !problem.activity_type.is_empty() { span.soft { " at " } (name::short(&problem.activity_type, NAME_CHARACTERS)) }
    })
}
