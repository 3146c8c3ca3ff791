//! What a search has found: its page and its state. [`links`] looks up the ids that a page finds in data.

pub(crate) mod links;

use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, FoundWork, WorkKind};
use proto::temporal::api::common::v1::WorkflowExecution;

use super::condition::{self, Conditions};
use super::{st, style, workflow_address, workflows_address};
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;

/// Each kind with its heading and with what one of it is called. Those of which there are few come first.
pub(crate) const KINDS: [(WorkKind, &str, &str); 12] = [
    (WorkKind::WorkflowType, "Workflow types", "workflow type"),
    (WorkKind::JobQueue, "Job queues", "job queue"),
    (WorkKind::TaskQueue, "Task queues", "task queue"),
    (WorkKind::Function, "Functions", "function"),
    (WorkKind::EventName, "Event names", "event name"),
    (WorkKind::Schedule, "Schedules", "schedule"),
    (WorkKind::JobScheduler, "Job schedulers", "job scheduler"),
    (WorkKind::Workflow, "Workflows", "workflow"),
    (WorkKind::Activity, "Activities", "activity"),
    (WorkKind::Job, "Jobs", "job"),
    (WorkKind::FunctionRun, "Function runs", "function run"),
    (WorkKind::Event, "Events", "event"),
];

/// What it is, such as "function run".
pub(crate) fn noun(work: &FoundWork) -> &'static str {
    KINDS.iter().find(|(kind, ..)| *kind == work.kind()).map_or("", |(.., noun)| noun)
}

/// Whether it is a job whose id is only its number in its queue.
pub(crate) fn is_counter(work: &FoundWork) -> bool {
    work.kind() == WorkKind::Job && work.id.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the text has found a run by its run id or its content. It need not be the latest run of its id then.
pub(crate) fn is_of_one_run(work: &FoundWork, text: &str) -> bool {
    let has_id = work.matched_field.is_empty() && text::search::Needle::new(text).is_in(&work.id);
    !work.run_id.is_empty() && !has_id
}

/// The page of what a search for `text` has found.
pub(crate) fn address(view: &View, work: &FoundWork, text: &str) -> String {
    let (id, queue) = (work.id.as_str(), work.job_queue.as_str());
    let run_id = if is_of_one_run(work, text) { work.run_id.as_str() } else { "" };
    match work.kind() {
        WorkKind::Workflow | WorkKind::Unspecified => workflow_address(view, id, run_id),
        WorkKind::Activity if run_id.is_empty() => view.link(["activities", id]),
        WorkKind::Activity => view.link(["activities", id, run_id]),
        WorkKind::WorkflowType => {
            workflows_address(view, &format!("WorkflowType = {}", quoted(id)))
        }
        WorkKind::Schedule => view.link(["schedules", id]),
        WorkKind::TaskQueue => view.link(["task-queues", id]),
        WorkKind::Job => view.link(["job-queues", queue, "jobs", id]),
        WorkKind::JobQueue => view.link(["job-queues", id]),
        WorkKind::JobScheduler => {
            Values::of([("id", id)]).after(&view.link(["job-queues", queue, "schedulers"]))
        }
        WorkKind::Function => view.link(["functions", id]),
        WorkKind::FunctionRun => view.link(["function-runs", id]),
        WorkKind::Event => view.link(["events", id]),
        WorkKind::EventName => Values::of([("name", id)]).after(&view.link(["events"])),
    }
}

/// The state as all pages show it. Nothing if it has none.
pub(crate) fn state(work: &FoundWork, conditions: Option<&Conditions>) -> Html {
    let waiting = |word| st(&style(Condition::Waiting), word);
    match (work.state.as_str(), conditions) {
        ("", _) => html! {},
        ("running", Some(conditions)) if work.kind() == WorkKind::Workflow => {
            condition::shown(conditions.of(&work.run_id, ""))
        }
        ("waiting", _) => waiting("Waiting"),
        ("prioritized", _) => waiting("Prioritized"),
        ("delayed", _) => waiting("Delayed"),
        ("waiting children", _) => waiting("Waiting for children"),
        ("active", _) => st(&style(Condition::Running), "Active"),
        ("retrying", _) => condition::shown(Condition::Retrying),
        ("stuck", _) => condition::shown(Condition::Stuck),
        (status, _) => condition::shown(condition::of_status(&status.replace(' ', ""))),
    }
}

/// The status of a running workflow does not say whether it is stuck.
pub(crate) async fn conditions(view: &View, found: &[FoundWork]) -> Option<Conditions> {
    let running =
        found.iter().filter(|work| work.kind() == WorkKind::Workflow && work.state == "running");
    let runs = running.map(|work| WorkflowExecution {
        workflow_id: work.id.clone(),
        run_id: work.run_id.clone(),
    });
    let runs = Some(Vec::from_iter(runs)).filter(|runs| !runs.is_empty())?;
    view.in_time(Conditions::read(view, runs)).await
}
