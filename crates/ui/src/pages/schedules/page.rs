//! What the page of a schedule has beyond that of other recurring work: its policies, its calendar and more actions.

use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::component::{payload, task_queue_address, workflows_address};
use crate::kit::listing::filter::quoted;
use crate::kit::payloads::AnyMessage;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span, span_text, time};
use axum::response::Response;
use due_times::options::catches_up_once;
use maud::{Html, html};
use proto::steadfast::api::v1::{RecurringKey, RecurringKind};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::{Schedule, ScheduleInfo};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;

use super::month::{Month, first_day};
use super::runs::job_queue_of;
use super::work::{self, Parts};
use super::{describe, describe_work, started};
use crate::kit::component::recurring_selection::action_address;

/// How much of an argument is shown.
const INPUT_BYTES: usize = 300;

pub(super) async fn show(view: View, typed: Typed) -> Result<Response, Failure> {
    let id = view.part(3);
    let key = RecurringKey::new(RecurringKind::Schedule, &id);
    let mut described = match describe(&view, &id).await {
        Err(failure) if failure.is_not_found() => {
            return work::read_and_show(&view, &key, Parts::default()).await;
        }
        described => described?,
    };
    view.decode([&mut described as &mut dyn AnyMessage]).await;
    let work = describe_work(&view, &key).await?;
    let first = first_day(typed.get("month"), view.now.to_zoned(view.zone.clone()).date());
    let month = Month::read(&view, &id, &described, &work.runs, first).await?;
    let crontab = described.crontab();
    let schedule = described.schedule.unwrap_or_default();
    let info = described.info.unwrap_or_default();
    let parts = Parts {
        buttons: html! {
            a.btn href=(action_address(&view, &key, "backfill")) { "Backfill…" }
            @if crontab.is_none() {
                a.btn href=(view.link(["schedules", &id, "change"])) { "Change…" }
                a.btn.kill href=(action_address(&view, &key, "delete")) { "Delete…" }
            }
        },
        notes: html! {
            @if !info.invalid_schedule_error.is_empty() {
                p.note.is-bad { b { "The schedule cannot run: " } code { (info.invalid_schedule_error) } }
            }
            @if let Some(crontab) = &crontab {
                p.note { "This is a line of the crontab " code { (crontab) } ". Its command is only in that file. Edit the file to change or remove it." }
            }
        },
        definition: definition(&view, &schedule, &info),
        calendar: html! { div.flow id="month" { (month.shown(&view)) } },
        all_runs: match job_queue_of(&schedule) {
            Some(queue) => view.link(["job-queues", queue]),
            None => workflows_address(&view, &format!("TemporalScheduledById = {}", quoted(&id))),
        },
    };
    Ok(work::show(&view, &key, &work, parts).await)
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

fn definition(view: &View, schedule: &Schedule, info: &ScheduleInfo) -> Html {
    let times = schedule.spec.clone().unwrap_or_default();
    let policies = schedule.policies.unwrap_or_default();
    let state = schedule.state.clone().unwrap_or_default();
    let overlap = OVERLAPS.iter().find(|(policy, ..)| *policy == policies.overlap_policy());
    let overlap = overlap.unwrap_or(&OVERLAPS[0]).3;
    let jitter = span(times.jitter.as_ref());
    html! {
        @if let Some(start) = time(times.start_time.as_ref()) { dt { "Not before" } dd { (view.when(start)) } }
        @if let Some(end) = time(times.end_time.as_ref()) { dt { "Not after" } dd { (view.when(end)) } }
        @if !jitter.is_zero() { dt { "Jitter" } dd { "starts up to " (span_text(jitter)) " later" } }
        @if let Some(started) = started(schedule) { dt { "Starts" } dd { (starts(view, started)) } }
        dt { "Overlap" } dd { (overlap) }
        dt { "After an outage" } dd { (catch_up(schedule)) }
        dt { "After a failure" }
        dd { @if policies.pause_on_failure { "pause" } @else { "keep running" } }
        @if state.limited_actions { dt { "Runs left" } dd { (number(state.remaining_actions)) } }
        dt { "Started" } dd { (counted(info.action_count, "run")) }
        @for (label, count, why) in [
            ("Skipped", info.overlap_skipped, "because another run took their place"),
            ("Missed", info.missed_catchup_window, "in an outage"),
            ("Dropped", info.buffer_dropped, "because too many were waiting"),
        ] {
            @if count > 0 { dt { (label) } dd { (number(count)) ", " (why) } }
        }
        @if let Some(created) = time(info.create_time.as_ref()) { dt { "Created" } dd { (view.when(created)) } }
        @if let Some(updated) = time(info.update_time.as_ref()) { dt { "Changed" } dd { (view.when(updated)) } }
    }
}

/// The due times of an outage all come at once, so the overlap policy decides which of them run.
fn catch_up(schedule: &Schedule) -> String {
    let policies = schedule.policies.unwrap_or_default();
    let which = match policies.overlap_policy() {
        _ if schedule.spec.as_ref().is_some_and(catches_up_once) => "only the latest runs",
        Overlap::Unspecified | Overlap::Skip => "only the oldest runs",
        Overlap::BufferOne => "only the two oldest run",
        Overlap::BufferAll => "all run, one after another",
        Overlap::CancelOther | Overlap::TerminateOther => "only the latest runs to its end",
        Overlap::AllowAll => "all run at once",
    };
    let window = span_text(span(policies.catchup_window.as_ref()));
    format!("of the due times that are at most {window} old, {which}")
}

fn starts(view: &View, started: &NewWorkflowExecutionInfo) -> Html {
    let queue = started.task_queue.as_ref().map_or("", |queue| &queue.name);
    let inputs = started.input.as_ref().map_or(&[][..], |input| &input.payloads);
    html! {
        b { (started.workflow_type.as_ref().map_or("", |kind| &kind.name)) }
        @if let Some(jobs) = proto::job_queue(queue) { " as a job in the queue " a href=(task_queue_address(view, queue)) { (jobs) } }
        @else { " on the task queue " a href=(task_queue_address(view, queue)) { (queue) } }
        @for (index, input) in inputs.iter().enumerate() {
            @if index == 0 { ", with " } @else { ", " }
            (payload::inline(input, INPUT_BYTES))
        }
    }
}
