//! The page of recurring work of any kind.

use crate::kit::account::WRITE;
use crate::kit::api::Failure;
use crate::kit::component::form::{once, time_field};
use crate::kit::component::problem::action_button;
use crate::kit::component::{
    copy, count, icon, name, recurring, text, why, workflow_address, workflows_address,
};
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{span, time};
use axum::response::Response;
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    ActionKind, Condition, ExplainExecutionRequest, Explanation, ListRecurringWorkRequest, Reason,
    RecurringKey, RecurringKind, RecurringState, RecurringWork, RunOutcome,
};
use runbooks::Runbook;
use text::duration::precise;
use text::mistyped::similar;

use super::{describe_work, last_runs, last_success};
use crate::frame::{MenuItem, Page};
use crate::kit::component::recurring_selection::{action_address, field_name, field_value};
use crate::pages::failed_call::not_found;

const NEXT_TIMES: usize = 5;

/// What a kind adds to the page.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) buttons: Html,
    pub(super) notes: Html,
    /// Entries of a `dl`.
    pub(super) definition: Html,
    pub(super) calendar: Html,
    /// The address of a list with all its runs.
    pub(super) all_runs: String,
}

pub(super) async fn cron_workflow(view: View) -> Result<Response, Failure> {
    let key = RecurringKey::new(RecurringKind::CronWorkflow, &view.part(3));
    let parts = Parts {
        definition: origin("Workflow", &workflow_address(&view, &key.id, ""), &key.id),
        all_runs: workflows_address(&view, &format!("WorkflowId = {}", quoted(&key.id))),
        ..Parts::default()
    };
    read_and_show(&view, &key, parts).await
}

pub(super) async fn cron_function(view: View) -> Result<Response, Failure> {
    let key = RecurringKey::new(RecurringKind::CronFunction, &view.part(3));
    let all_runs = view.link(["functions", &key.id]);
    let definition = origin("Function", &all_runs, &key.id);
    read_and_show(&view, &key, Parts { definition, all_runs, ..Parts::default() }).await
}

pub(super) async fn scheduler(view: View) -> Result<Response, Failure> {
    let (job_queue, id) = (view.part(3), view.part(5));
    let all_runs = view.link(["job-queues", &job_queue]);
    let definition = origin("Job queue", &format!("{all_runs}/schedulers"), &job_queue);
    let key = RecurringKey { job_queue, ..RecurringKey::new(RecurringKind::JobScheduler, &id) };
    read_and_show(&view, &key, Parts { definition, all_runs, ..Parts::default() }).await
}

fn origin(title: &str, address: &str, id: &str) -> Html {
    html! { dt { (title) } dd { a href=(address) { (name::shown(id, 200)) } } }
}

pub(super) async fn read_and_show(
    view: &View,
    key: &RecurringKey,
    parts: Parts,
) -> Result<Response, Failure> {
    let work = match describe_work(view, key).await {
        Err(failure) if failure.is_not_found() => return Ok(unknown(view, key).await),
        work => work?,
    };
    Ok(show(view, key, &work, parts).await)
}

async fn unknown(view: &View, key: &RecurringKey) -> Response {
    let namespace = view.namespace.clone();
    let request = ListRecurringWorkRequest { namespace, kind: key.kind, ..Default::default() };
    let listed = view.call(request).await.unwrap_or_default().work;
    let keys = Vec::from_iter(listed.into_iter().filter_map(|work| work.key));
    let ids = similar(&key.id, keys.iter().map(|other| other.id.as_str()));
    let links = Vec::from_iter(
        keys.iter()
            .filter(|other| ids.contains(&other.id.as_str()))
            .map(|other| (recurring::address(view, other), other.id.clone())),
    );
    not_found(view, key.kind().noun(), &key.id, &links).await
}

pub(super) async fn show(
    view: &View,
    key: &RecurringKey,
    work: &RecurringWork,
    parts: Parts,
) -> Response {
    let runs = last_runs::section(view, &work.runs, &parts.all_runs).await;
    // The explanation may wait for a worker.
    let cost = Some(view.cost());
    let about = ExplainExecutionRequest { recurring: Some(key.clone()), ..Default::default() };
    let explained = view.explain(about).await;
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } " / " (name::shown(&key.kind_in_words(), 200)) }
        div.flow id="head" data-live {
            div.row {
                h1 { span.id { (key.id) } " " (copy(&key.id, "the id")) } " " (recurring::state(work))
                @if work.remove_time.is_none() { span.row.end { (buttons(view, key, work)) (parts.buttons) } }
            }
            @if let Some(explanation) = explained { (answer(view, key, work, explanation)) }
            @if !work.warnings.is_empty() {
                div.flow id="warnings" {
                    @for warning in &work.warnings { p.note.is-warn { span.c { (icon("i-info")) } " " (name::shown(warning, 1000)) } }
                }
            }
            (parts.notes)
        }
        div.cols.main {
            (runs)
            div.flow id="about" data-live {
                div { h2.head { "Definition" } dl.list { (facts(view, key, work)) (parts.definition) } }
                div id="next" { h2.head { "Next runs" } (next_runs(view, work)) }
                (parts.calendar)
            }
        }
    };
    let state = match work.state() {
        RecurringState::Failing => "Failing: ",
        RecurringState::Overdue => "Overdue: ",
        RecurringState::Paused => "Paused: ",
        RecurringState::Removed => "Removed: ",
        RecurringState::Unspecified | RecurringState::Ok => "",
    };
    let title = format!("{state}{}, {}", key.id, key.kind().noun());
    Page { cost, ..Page::new(MenuItem::Schedules, title, main) }.show(view).await
}

fn buttons(view: &View, key: &RecurringKey, work: &RecurringWork) -> Html {
    html! {
        form method="post" action=(view.link(["change-schedules"])) {
            input type="hidden" name="do" value="run";
            input type="hidden" name=(field_name(key.kind())) value=(field_value(key));
            (once(&Values::default()))
            button.btn { "Run now" }
        }
        // Work that the server has paused has both: only a person's pause ends its problem.
        @if work.is_paused { a.btn href=(action_address(view, key, "resume")) { "Resume…" } }
        @if work.state() != RecurringState::Paused { a.btn href=(action_address(view, key, "pause")) { "Pause…" } }
    }
}

fn answer(
    view: &View,
    key: &RecurringKey,
    work: &RecurringWork,
    mut explanation: Explanation,
) -> Html {
    match explanation.reason() {
        Reason::Unspecified | Reason::ScheduleWaits | Reason::RecurringWorkRemoved => {
            return html! { p.soft { (text(view, explanation.sentence.as_ref())) } };
        }
        Reason::ScheduleMissedRuns => explanation.set_condition(Condition::Stuck),
        _ => {}
    }
    let buttons = explanation.next_steps.iter().map(|step| {
        let step = step.action.clone().unwrap_or_default();
        html! {
            @match (step.kind(), &step.execution) {
                (ActionKind::UnpauseSchedule, _) => a.btn href=(action_address(view, key, "resume")) { "Resume…" },
                (ActionKind::TriggerSchedule, _) => {
                    @if let Some(address) = backfill_of_missed(view, key, work) { a.btn href=(address) { "Run the missed ones…" } }
                    a.btn href=(action_address(view, key, "run")) { "Run now…" }
                },
                (_, Some(run)) => a.btn href=(workflow_address(view, &run.workflow_id, &run.run_id)) { "Open" },
                _ => (action_button(view, &step)),
            }
        }
    });
    why(view, &explanation, &buttons.collect::<Vec<_>>(), Runbook::for_explanation(&explanation))
}

/// Only if nothing has run since, because a backfill would repeat that.
fn backfill_of_missed(view: &View, key: &RecurringKey, work: &RecurringWork) -> Option<String> {
    let missed = work.runs.first().filter(|run| run.outcome() == RunOutcome::Missed)?;
    let values = Values::of([("do", "backfill"), ("id", key.id.as_str())])
        .with("from", time_field(view, time(missed.due_time.as_ref())))
        .with("until", time_field(view, Some(view.now)));
    Some(values.after(&view.link(["change-schedules"])))
}

fn facts(view: &View, key: &RecurringKey, work: &RecurringWork) -> Html {
    let grace = work.health.as_ref().and_then(|health| health.grace_period.as_ref());
    html! {
        @if let Some(place) = &work.place {
            dt { "Crontab" } dd { a href=(view.link(["crontabs", &place.crontab])) { (name::shown(&place.in_words(), 400)) } }
        }
        dt { "When" } dd { (work.when) }
        dt { "Last success" } dd { (last_success(view, work)) }
        dt { "Grace period" }
        dd {
            @if grace.is_some() { (precise(span(grace))) } @else { "until the next due time" }
            @if view.may(WRITE) && work.remove_time.is_none() { " · " a href=(action_address(view, key, "grace")) { "Set…" } }
        }
        @if !work.note.is_empty() { dt { "Note" } dd { (name::shown(&work.note, 1000)) } }
    }
}

fn next_runs(view: &View, work: &RecurringWork) -> Html {
    let times = work.next_times.iter().filter_map(|at| time(Some(at)));
    let times: Vec<Timestamp> = times.take(NEXT_TIMES).collect();
    html! {
        @if work.is_paused { p.soft { "None while it is paused." } }
        @else if times.is_empty() { p.soft { "None." } }
        @else {
            table { tbody { @for at in times { tr { td.nw { (view.when(at)) } td.soft { (count::ago(view, at)) } } } } }
        }
    }
}
