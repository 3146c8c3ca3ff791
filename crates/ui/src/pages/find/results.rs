//! The results of a search, by kind.

use crate::kit::component::condition::{self, Conditions};
use crate::kit::component::{name, st, style, workflow_address};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use maud::{Markup, html};
use proto::steadfast::api::v1::{Condition, FoundWork, WorkKind};
use proto::temporal::api::common::v1::WorkflowExecution;

/// Each kind with its heading and with what one of it is called. Those of which there are few come first.
const KINDS: [(WorkKind, &str, &str); 11] = [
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
const ID_MAX: usize = 120;

/// What it is, such as "function run".
pub(super) fn noun(work: &FoundWork) -> &'static str {
    KINDS.iter().find(|(kind, ..)| *kind == work.kind()).map_or("", |(.., noun)| noun)
}

/// Whether it is a job whose id is only its number in its queue.
pub(super) fn is_counter(work: &FoundWork) -> bool {
    work.kind() == WorkKind::Job && work.id.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the text has found a run by its run id. It need not be the latest run of its id then.
fn is_by_run_id(work: &FoundWork, text: &str) -> bool {
    !work.run_id.is_empty() && !text::search::Needle::new(text).is_in(&work.id)
}

/// The page of what a search for `text` has found.
pub(super) fn address(view: &View, work: &FoundWork, text: &str) -> String {
    let (id, queue) = (work.id.as_str(), work.job_queue.as_str());
    let run_id = if is_by_run_id(work, text) { work.run_id.as_str() } else { "" };
    match work.kind() {
        WorkKind::Workflow | WorkKind::Unspecified => workflow_address(view, id, run_id),
        WorkKind::Activity if run_id.is_empty() => view.link(["activities", id]),
        WorkKind::Activity => view.link(["activities", id, run_id]),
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
pub(super) fn state(work: &FoundWork, conditions: Option<&Conditions>) -> Markup {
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
pub(super) async fn conditions(view: &View, found: &[FoundWork]) -> Option<Conditions> {
    let running =
        found.iter().filter(|work| work.kind() == WorkKind::Workflow && work.state == "running");
    let runs = running.map(|work| WorkflowExecution {
        workflow_id: work.id.clone(),
        run_id: work.run_id.clone(),
    });
    let runs = Some(Vec::from_iter(runs)).filter(|runs| !runs.is_empty())?;
    view.in_time(Conditions::read(view, runs)).await
}

/// A table for each kind. The empty ones are there for the script, which adds what later pages find.
pub(super) async fn tables(view: &View, found: &[FoundWork], text: &str) -> Markup {
    let conditions = conditions(view, found).await;
    let mut kinds = KINDS;
    // An exact match must not be below a hundred others. The number of a job may be one by chance.
    let is_meant = |work: &FoundWork| work.is_exact && !is_counter(work);
    kinds
        .sort_by_key(|(kind, ..)| !found.iter().any(|work| work.kind() == *kind && is_meant(work)));
    html! {
        @for (kind, heading, _) in kinds {
            @let rows = Vec::from_iter(found.iter().filter(|work| work.kind() == kind));
            section hidden[rows.is_empty()] {
                h2 { (heading) }
                table.cards.found aria-label=(heading) {
                    tbody id={ "found-" (i32::from(kind)) } data-found {
                        @for work in rows { (row(view, work, text, conditions.as_ref())) }
                    }
                }
            }
        }
    }
}

fn row(view: &View, work: &FoundWork, text: &str, conditions: Option<&Conditions>) -> Markup {
    let details = [
        ("in queue ", work.job_queue.as_str()),
        ("the sender’s id is ", work.own_id.as_str()),
        ("run ", if is_by_run_id(work, text) { work.run_id.as_str() } else { "" }),
    ];
    html! {
        tr {
            td.all {
                a.id href=(address(view, work, text)) { (name::id(&work.id, ID_MAX)) }
                @if work.is_exact { " " span.soft.nw { "exact match" } }
            }
            td {
                @if !work.name.is_empty() { (name::shown(&work.name, 60)) }
                @for (label, value) in details.into_iter().filter(|(_, value)| !value.is_empty()) {
                    " " span.soft { (label) (name::shown(value, ID_MAX)) }
                }
            }
            td { (state(work, conditions)) }
            td.nw.soft { @if let Some(time) = time(work.create_time.as_ref()) { (view.when(time)) } }
        }
    }
}
