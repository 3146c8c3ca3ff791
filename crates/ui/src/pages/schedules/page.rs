//! One schedule: what ran, what was missed and why, and what comes next.

use axum::response::Response;
use jiff::Timestamp;
use maud::{Markup, html};
use prose::mistyped::similar;
use proto::steadfast::api::v1::{
    ActionKind, Condition, ExplainExecutionRequest, Explanation, Reason,
};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::{Schedule, ScheduleInfo};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{DescribeScheduleResponse, ListSchedulesRequest};
use runbooks::Runbook;
use ui_kit::api::Failure;
use ui_kit::component::chart::Mark;
use ui_kit::component::condition::Conditions;
use ui_kit::component::form::Typed;
use ui_kit::component::workflows_address;
use ui_kit::component::{
    condition, copy, count, icon, payload, task_queue_address, text, why, workflow_address,
};
use ui_kit::listing::filter::quoted;
use ui_kit::payloads::AnyMessage;
use ui_kit::values::Values;
use ui_kit::view::View;
use ui_kit::words::{counted, number, span, span_text, time};

use super::month::{Month, first_day};
use super::runs::{Run, Runs, job_queue_of};
use super::{State, describe, spec, started};
use crate::frame::{Page, Place};
use crate::pages::failed_call::not_found;

/// How many of the last runs are shown.
const LAST_RUNS: usize = 10;
/// How much of an argument is shown.
const INPUT_BYTES: usize = 300;

pub(super) async fn show(view: View, typed: Typed) -> Result<Response, Failure> {
    let id = view.part(3);
    let mut described = match describe(&view, &id).await {
        Err(failure) if failure.is_not_found() => return Ok(unknown(&view, &id).await),
        described => described?,
    };
    view.decode([&mut described as &mut dyn AnyMessage]).await;
    let today = view.now.to_zoned(view.zone.clone()).date();
    let month = Month::read(&view, &id, &described, first_day(typed.get("month"), today)).await?;
    let last = last(&view, &id, &described).await?;
    let about = ExplainExecutionRequest { schedule_id: id.clone(), ..Default::default() };
    // The explanation may wait for a worker.
    let cost = Some(view.cost());
    let explained = view.explain(about).await;
    let schedule = described.schedule.unwrap_or_default();
    let info = described.info.unwrap_or_default();
    let schedule_state = schedule.state.clone().unwrap_or_default();
    let state = State::of(schedule_state.paused, month.missed.len(), &info.recent_actions);
    let is_stuck = explained.as_ref().map(|why| why.condition() == Condition::Stuck);
    let state = state.with_outlook(is_stuck, &info.future_action_times);
    let all = match job_queue_of(&schedule) {
        Some(queue) => view.link(["job-queues", queue]),
        None => workflows_address(&view, &format!("TemporalScheduledById = {}", quoted(&id))),
    };
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } }
        div.row id="head" data-live {
            h1 { span.id { (id) } " " (copy(&id, "the schedule id")) } " " (state.shown(&schedule_state.notes))
            (buttons(&view, &id, schedule_state.paused))
        }
        @if let Some(explanation) = &explained { (answer(&view, &id, explanation, &month)) }
        @if !info.invalid_schedule_error.is_empty() {
            p.note.is-bad { b { "The schedule cannot run: " } code { (info.invalid_schedule_error) } }
        }
        div.cols {
            div.flow id="month" data-live { (month.shown(&view)) }
            div.flow {
                div { h2.head { "Definition" } (definition(&view, &schedule, &info)) }
                div id="runs" data-live {
                    div.head {
                        h2 { "Last runs" }
                        a.end href=(all) { "All" }
                    }
                    (last_runs(&view, &last, &month.missed).await)
                }
                div id="next" data-live { h2.head { "Next runs" } (next_runs(&view, &info, schedule_state.paused)) }
            }
        }
    };
    let word = match state {
        State::Paused => "Paused: ",
        State::Missed(_) => "Missed runs: ",
        State::LastFailed => "Last run failed: ",
        State::Stuck => "Stuck: ",
        State::Over | State::Unknown | State::Fine => "",
    };
    let page = Page::new(Place::Schedules, format!("{word}{id}, schedule"), main);
    Ok(Page { cost, ..page }.show(&view).await)
}

/// The latest runs. The server does not list runs by the time at which they were due, so the schedule says from when on.
async fn last(
    view: &View,
    id: &str,
    described: &DescribeScheduleResponse,
) -> Result<Runs, Failure> {
    let schedule = described.schedule.clone().unwrap_or_default();
    let recent = described.info.as_ref().map_or(&[][..], |info| &info.recent_actions);
    if job_queue_of(&schedule).is_some() {
        return Ok(Runs { all: recent.iter().filter_map(Run::of_action).collect(), is_cut: false });
    }
    let due = recent.iter().filter_map(|run| time(run.schedule_time.as_ref()));
    match due.min() {
        // The runs have this time in whole seconds.
        Some(first) => {
            let first = Timestamp::from_second(first.as_second()).unwrap_or(first);
            Runs::read(view, id, &schedule, [first, view.now], 5 * LAST_RUNS).await
        }
        None => Ok(Runs::default()),
    }
}

async fn unknown(view: &View, id: &str) -> Response {
    let request = ListSchedulesRequest {
        namespace: view.namespace.clone(),
        maximum_page_size: 100,
        ..ListSchedulesRequest::default()
    };
    let listed = view.call(request).await.unwrap_or_default().schedules;
    let names = similar(id, listed.iter().map(|entry| &entry.schedule_id[..]));
    let links = names.into_iter().map(|name| (view.link(["schedules", name]), name.to_owned()));
    not_found(view, "schedule", id, &links.collect::<Vec<_>>()).await
}

/// The page that shows the effect of an action on this schedule.
fn action(view: &View, id: &str, name: &str) -> String {
    Values::of([("do", name), ("id", id)]).after(&view.link(["change-schedules"]))
}

fn buttons(view: &View, id: &str, paused: bool) -> Markup {
    let pause = if paused { ("resume", "Resume…") } else { ("pause", "Pause…") };
    html! {
        span.row.end {
            form method="post" action=(view.link(["change-schedules"])) {
                input type="hidden" name="do" value="run";
                input type="hidden" name="id" value=(id);
                button.btn { "Run now" }
            }
            @for (name, text) in [pause, ("backfill", "Backfill…")] {
                a.btn href=(action(view, id, name)) { (text) }
            }
            a.btn href=(view.link(["schedules", id, "change"])) { "Change…" }
            a.btn.kill href=(action(view, id, "delete")) { "Delete…" }
        }
    }
}

fn answer(view: &View, id: &str, explanation: &Explanation, month: &Month) -> Markup {
    let mut explanation = explanation.clone();
    match explanation.reason() {
        Reason::Unspecified | Reason::ScheduleWaits => {
            return html! { p.soft { (text(view, explanation.sentence.as_ref())) } };
        }
        // The schedule itself waits as designed, but somebody should look.
        Reason::ScheduleMissedRuns => explanation.set_condition(Condition::Stuck),
        _ => {}
    }
    let buttons = explanation.next_steps.iter().map(|step| {
        let step = step.action.clone().unwrap_or_default();
        html! {
            @match (step.kind(), &step.execution) {
                (ActionKind::UnpauseSchedule, _) => a.btn href=(action(view, id, "resume")) { "Resume…" },
                (ActionKind::TriggerSchedule, _) => {
                    // A backfill of all of them would repeat the runs between them.
                    @if let Some(last) = month.missed.last() {
                        a.btn href=(backfill(view, id, [*last, *last])) { "Run the last missed one…" }
                    } @else {
                        a.btn href=(action(view, id, "run")) { "Run now…" }
                    }
                },
                (_, Some(run)) => a.btn href=(workflow_address(view, &run.workflow_id, &run.run_id)) { "Open" },
                _ => {},
            }
        }
    });
    why(view, &explanation, &buttons.collect::<Vec<_>>(), Runbook::for_explanation(&explanation))
}

fn backfill(view: &View, id: &str, [first, last]: [Timestamp; 2]) -> String {
    let field = |time| ui_kit::component::form::time_field(view, Some(time));
    let (from, until) = (field(first), field(last));
    let pairs = [("do", "backfill"), ("id", id), ("from", &from[..]), ("until", &until[..])];
    Values::of(pairs).after(&view.link(["change-schedules"]))
}

/// What happens if a run is due while another one runs: the policy, its value in forms, and its name and meaning.
pub(super) const OVERLAPS: [(Overlap, &str, &str, &str); 6] = [
    (Overlap::Skip, "skip", "Skip the new one", "Skip: no new run while one is running"),
    (
        Overlap::BufferOne,
        "buffer-one",
        "Let one wait",
        "Buffer one: one run waits until the running one has ended",
    ),
    (Overlap::BufferAll, "buffer-all", "Let all wait", "Buffer all: all runs wait for their turn"),
    (
        Overlap::CancelOther,
        "cancel-other",
        "Cancel the running one",
        "Cancel other: the running one is canceled first",
    ),
    (
        Overlap::TerminateOther,
        "terminate-other",
        "Terminate the running one",
        "Terminate other: the running one is terminated first",
    ),
    (Overlap::AllowAll, "allow-all", "Run both", "Allow all: runs may overlap"),
];

fn definition(view: &View, schedule: &Schedule, info: &ScheduleInfo) -> Markup {
    let times = schedule.spec.clone().unwrap_or_default();
    let policies = schedule.policies.unwrap_or_default();
    let state = schedule.state.clone().unwrap_or_default();
    let overlap = OVERLAPS.iter().find(|(policy, ..)| *policy == policies.overlap_policy());
    let overlap = overlap.unwrap_or(&OVERLAPS[0]).3;
    let jitter = span(times.jitter.as_ref());
    html! {
        dl.list {
            dt { "When" }
            dd { (spec::words(&times)) @if let Some(zone) = spec::zone(&times) { ", " (zone) } }
            @if let Some(start) = time(times.start_time.as_ref()) { dt { "Not before" } dd { (view.when(start)) } }
            @if let Some(end) = time(times.end_time.as_ref()) { dt { "Not after" } dd { (view.when(end)) } }
            @if !jitter.is_zero() { dt { "Jitter" } dd { "starts up to " (span_text(jitter)) " later" } }
            @if let Some(started) = started(schedule) { dt { "Starts" } dd { (starts(view, started)) } }
            dt { "Overlap" } dd { (overlap) }
            dt { "Catch-up" }
            dd { "after downtime, runs that were missed in the last " (span_text(span(policies.catchup_window.as_ref()))) }
            dt { "After a failure" }
            dd { @if policies.pause_on_failure { "pause" } @else { "keep running" } }
            @if state.limited_actions { dt { "Runs left" } dd { (number(state.remaining_actions)) } }
            dt { "Started" } dd { (counted(info.action_count, "run")) }
            @for (label, count, why) in [
                ("Skipped", info.overlap_skipped, "because another run was running"),
                ("Too late", info.missed_catchup_window, "after downtime"),
                ("Dropped", info.buffer_dropped, "because too many were waiting"),
            ] {
                @if count > 0 { dt { (label) } dd { (number(count)) ", " (why) } }
            }
            @if let Some(created) = time(info.create_time.as_ref()) { dt { "Created" } dd { (view.when(created)) } }
            @if let Some(updated) = time(info.update_time.as_ref()) { dt { "Changed" } dd { (view.when(updated)) } }
        }
    }
}

fn starts(view: &View, started: &NewWorkflowExecutionInfo) -> Markup {
    let queue = started.task_queue.as_ref().map_or("", |queue| &queue.name);
    let inputs = started.input.as_ref().map_or(&[][..], |input| &input.payloads);
    html! {
        b { (started.workflow_type.as_ref().map_or("", |kind| &kind.name)) }
        " on the task queue " a href=(task_queue_address(view, queue)) { (queue) }
        @for (index, input) in inputs.iter().enumerate() {
            @if index == 0 { ", with " } @else { ", " }
            (payload::inline(input, INPUT_BYTES))
        }
    }
}

async fn last_runs(view: &View, runs: &Runs, missed: &[Timestamp]) -> Markup {
    let first = runs.all.first().map_or(Timestamp::MIN, |run| run.due);
    let mut rows: Vec<(Timestamp, Option<&Run>)> =
        runs.all.iter().map(|run| (run.due, Some(run))).collect();
    // Many missed times must not hide the run that caused them.
    rows.extend(
        missed.iter().rev().take(LAST_RUNS / 2).filter(|at| **at > first).map(|at| (*at, None)),
    );
    rows.sort_by_key(|(due, _)| std::cmp::Reverse(*due));
    rows.truncate(LAST_RUNS);
    let open = rows
        .iter()
        .filter_map(|(_, run)| run.filter(|run| run.started.is_some() && run.closed.is_none()));
    let open = open.map(|run| WorkflowExecution {
        workflow_id: run.workflow_id.clone(),
        run_id: run.run_id.clone(),
    });
    let conditions = Conditions::read(view, open.collect()).await;
    html! {
        @if rows.is_empty() { p.soft { "None yet, or their retention is over." } }
        @if missed.len() > LAST_RUNS / 2 { p.soft { "Only the last " (LAST_RUNS / 2) " missed times are listed." } }
        table {
            tbody {
                @for (due, run) in rows {
                    tr {
                        @if let Some(run) = run {
                            // The queue removes a job of a schedule when it has completed.
                            @if proto::job_queue(&run.run_id).is_some() && run.mark() == Mark::Ran {
                                td.nw { (view.when(due)) }
                            } @else {
                                td.nw { a href=(workflow_address(view, &run.workflow_id, &run.run_id)) { (view.when(due)) } }
                            }
                            td { (condition::shown(conditions.of(&run.run_id, run.status.as_str_name()))) }
                            td.r { (run_time(view, run)) }
                        } @else {
                            td.nw { (view.when(due)) }
                            td { span.st.is-warn { (icon("s-stuck")) "missed" } }
                            td {}
                        }
                    }
                }
            }
        }
    }
}

fn run_time(view: &View, run: &Run) -> String {
    let end = run.closed.unwrap_or(view.now);
    let length = run.started.and_then(|start| end.duration_since(start).try_into().ok());
    length.map_or_else(String::new, span_text)
}

fn next_runs(view: &View, info: &ScheduleInfo, paused: bool) -> Markup {
    let times = info.future_action_times.iter().filter_map(|at| time(Some(at)));
    let times: Vec<Timestamp> = times.take(LAST_RUNS / 2).collect();
    html! {
        @if paused { p.soft { "None while it is paused." } }
        @else if times.is_empty() { p.soft { "None." } }
        @else {
            table { tbody { @for at in times { tr { td.nw { (view.when(at)) } td.soft { (count::until(view, at)) } } } } }
        }
    }
}
