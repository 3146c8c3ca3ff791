//! A new schedule, and changes of an existing one. What the form does not show stays as it is.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, span_field, time_field};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::view::View;
use crate::kit::words::time;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::common::v1::{Payload, WorkflowType};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{Schedule, ScheduleAction, ScheduleSpec};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{CreateScheduleRequest, UpdateScheduleRequest};

use super::page::OVERLAPS;
use super::rules::clocks;
use super::{describe, rules, started};
use crate::frame::{MenuItem, Page};

pub(super) async fn new(view: View) -> Response {
    let zone = view.zone.iana_name().unwrap_or("UTC").to_owned();
    let typed = Typed::new([("zone", zone), ("overlap", "skip".to_owned())]);
    page(&view, None, &typed).await
}

pub(super) async fn create(view: View, mut typed: Typed) -> Response {
    if typed.has("more") {
        return page(&view, None, &typed).await;
    }
    let schedule_id = typed.required("id");
    let schedule = schedule(&view, &mut typed, Schedule::default(), &schedule_id).await;
    let Some(schedule) = schedule else { return page(&view, None, &typed).await };
    let request = CreateScheduleRequest {
        namespace: view.namespace.clone(),
        schedule_id: schedule_id.clone(),
        schedule: Some(schedule),
        request_id: view.now.as_nanosecond().to_string(),
        ..CreateScheduleRequest::default()
    };
    match typed.send(&view, request, refused).await {
        Some(_) => Redirect::to(&view.link(["schedules", &schedule_id])).into_response(),
        None => page(&view, None, &typed).await,
    }
}

pub(super) async fn change(view: View) -> Result<Response, Failure> {
    let id = view.part(3);
    let described = describe(&view, &id).await?;
    let schedule = described.schedule.unwrap_or_default();
    let mut typed = typed(&view, &schedule);
    typed.add("token", to_hex(&described.conflict_token));
    Ok(page(&view, Some((&id, &schedule)), &typed).await)
}

pub(super) async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let id = view.part(3);
    let current = describe(&view, &id).await?.schedule.unwrap_or_default();
    if typed.has("more") {
        return Ok(page(&view, Some((&id, &current)), &typed).await);
    }
    let changed = schedule(&view, &mut typed, current.clone(), &id).await;
    let Some(changed) = changed else {
        return Ok(page(&view, Some((&id, &current)), &typed).await);
    };
    let request = UpdateScheduleRequest {
        namespace: view.namespace.clone(),
        schedule_id: id.clone(),
        schedule: Some(changed),
        // The server refuses the change if somebody else has changed the schedule since the form was opened.
        conflict_token: from_hex(typed.get("token")),
        ..UpdateScheduleRequest::default()
    };
    match typed.send(&view, request, refused).await {
        Some(_) => Ok(Redirect::to(&view.link(["schedules", &id])).into_response()),
        None => Ok(page(&view, Some((&id, &current)), &typed).await),
    }
}

/// Puts the server's answer at the field that it is about.
fn refused(typed: &mut Typed, failure: &Failure) {
    let spec = failure.message.strip_prefix("Invalid schedule spec: ");
    match spec {
        Some(cause) if cause.contains("time zone") || cause.contains("timezone") => {
            typed.wrong("zone", cause)
        }
        Some(cause) => typed.wrong("rules", cause),
        None if failure.code == Failure::ALREADY_EXISTS => {
            typed.wrong(
                "id",
                "There is a schedule with this id. Choose another one, or change that schedule.",
            );
        }
        None => typed.refused(failure),
    }
}

/// The form for an existing schedule.
fn typed(view: &View, schedule: &Schedule) -> Typed {
    let spec = schedule.spec.clone().unwrap_or_default();
    let policies = schedule.policies.unwrap_or_default();
    let state = schedule.state.clone().unwrap_or_default();
    let overlap = OVERLAPS.iter().find(|(policy, ..)| *policy == policies.overlap_policy());
    let started = started(schedule).cloned().unwrap_or_default();
    let mut typed = Typed::new([
        ("rules", lines(&spec).unwrap_or_default()),
        ("zone", spec.timezone_name.clone()),
        (clocks::NAME, clocks::value(&spec, view.now).to_owned()),
        ("begin", time_field(view, time(spec.start_time.as_ref()))),
        ("end", time_field(view, time(spec.end_time.as_ref()))),
        ("jitter", span_field(spec.jitter.as_ref())),
        ("type", started.workflow_type.map_or_else(String::new, |kind| kind.name)),
        ("queue", started.task_queue.map_or_else(String::new, |queue| queue.name)),
        ("workflow", started.workflow_id),
        ("overlap", overlap.unwrap_or(&OVERLAPS[0]).1.to_owned()),
        ("catchup", span_field(policies.catchup_window.as_ref())),
        ("notes", state.notes),
    ]);
    if policies.pause_on_failure {
        typed.add("pause-on-failure", "on");
    }
    if state.limited_actions {
        typed.add("left", state.remaining_actions.to_string());
    }
    typed
}

/// The arguments with which it starts workflows.
fn arguments(schedule: &Schedule) -> &[Payload] {
    let input = started(schedule).and_then(|started| started.input.as_ref());
    input.map_or(&[], |input| &input.payloads)
}

/// The schedule that was typed, on the basis of `schedule`. `None` if something is wrong.
async fn schedule(
    view: &View,
    typed: &mut Typed,
    mut schedule: Schedule,
    id: &str,
) -> Option<Schedule> {
    let input = typed.payloads(view, arguments(&schedule)).await;
    let spec = schedule.spec.get_or_insert_default();
    set_times(view, typed, spec);
    let mut start = match schedule.action.take().and_then(|action| action.action) {
        Some(Action::StartWorkflow(start)) => start,
        None => NewWorkflowExecutionInfo::default(),
    };
    start.workflow_type = Some(WorkflowType { name: typed.required("type") });
    start.task_queue = Some(TaskQueue { name: typed.required("queue"), ..TaskQueue::default() });
    start.workflow_id = match typed.get("workflow") {
        "" => id.to_owned(),
        workflow => workflow.to_owned(),
    };
    start.input = input;
    schedule.action = Some(ScheduleAction { action: Some(Action::StartWorkflow(start)) });
    let policies = schedule.policies.get_or_insert_default();
    let overlap = OVERLAPS.iter().find(|(_, name, ..)| *name == typed.get("overlap"));
    policies.overlap_policy = overlap.map_or(Overlap::Unspecified, |(policy, ..)| *policy) as i32;
    policies.catchup_window = typed.span("catchup");
    policies.pause_on_failure = typed.has("pause-on-failure");
    let state = schedule.state.get_or_insert_default();
    let left = typed.number::<i64>("left");
    state.limited_actions = left.is_some();
    state.remaining_actions = left.unwrap_or_default();
    state.notes = typed.get("notes").to_owned();
    typed.is_fine().then_some(schedule)
}

/// What the field "When" shows.
fn lines(spec: &ScheduleSpec) -> Option<String> {
    due_times::words::lines(&clocks::without_choice(spec))
}

fn set_times(view: &View, typed: &mut Typed, spec: &mut ScheduleSpec) {
    typed.preset(clocks::NAME, clocks::value(spec, view.now));
    *spec = clocks::without_choice(spec);
    let rules = typed.get("rules").replace("\r\n", "\n");
    if let Some(saved) = lines(spec).filter(|saved| *saved != rules) {
        spec.structured_calendar.clear();
        spec.interval.clear();
        spec.cron_string = rules::cron_strings(typed, &saved);
    }
    if typed.get("zone") != spec.timezone_name {
        spec.timezone_name = match typed.get("zone") {
            // Temporal's API has this name, which is no zone of IANA.
            "Local" => "Local".to_owned(),
            _ => typed.understood("zone", text::typed::zone_name).unwrap_or_default(),
        };
        spec.timezone_data.clear();
    }
    let mut moment = |name, old: Option<&proto::Timestamp>| {
        // The form has no fractions of a second. A time that was not changed keeps its own.
        if typed.get(name) == time_field(view, time(old)) {
            return old.copied();
        }
        let time = typed.time(name, view)?;
        Some(proto::Timestamp { seconds: time.as_second(), nanos: 0 })
    };
    spec.start_time = moment("begin", spec.start_time.as_ref());
    spec.end_time = moment("end", spec.end_time.as_ref());
    spec.jitter = typed.span("jitter");
    clocks::apply(typed, spec, view.now);
}

async fn page(view: &View, existing: Option<(&str, &Schedule)>, typed: &Typed) -> Response {
    let (title, action, back) = match existing {
        Some((id, _)) => (format!("Change {id}"), "Save".to_owned(), view.link(["schedules", id])),
        None => ("New schedule".to_owned(), "Create".to_owned(), view.link(["schedules"])),
    };
    let spec = existing.and_then(|(_, schedule)| schedule.spec.as_ref());
    let saved = spec.map_or(Some(String::new()), lines);
    let excluded = spec.map_or(0, |spec| spec.exclude_structured_calendar.len());
    let arguments = existing.map_or(&[][..], |(_, schedule)| arguments(schedule));
    let arguments = view.decoded(arguments).await;
    let overlaps = OVERLAPS.map(|(_, name, text, _)| (name, text));
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } }
        h1 { (title) }
        (typed.problem())
        form.cols.main method="post" {
            div.flow {
                @if existing.is_none() { (typed.text("id", "Schedule id", "")) }
                @else { input type="hidden" name="token" value=(typed.get("token")); }
                @if let Some(saved) = &saved {
                    (typed.area("rules", "When", 4, rules_help()))
                    (rules::questions(view, typed, saved))
                } @else {
                    p.note { "The times of this schedule cannot be shown here. They stay as they are." }
                }
                @if excluded > 0 { p.note { "Excluded times stay as they are: " (excluded) " rules." } }
                (typed.text("zone", "Time zone", "Such as Europe/Berlin. Empty means UTC."))
                (clocks::field(typed))
                (typed.text("type", "Workflow type", ""))
                (typed.text("queue", "Task queue", ""))
                (typed.arguments(&arguments))
            }
            div.box.flow {
                (typed.choice("overlap", "Overlap policy", overlaps, ""))
                (typed.text("catchup", "Catch-up window", "After downtime, runs that were missed in this time start late. Empty means 1 year."))
                (typed.tick("pause-on-failure", "Pause after a failure", ""))
                (typed.text("notes", "Note", ""))
                (typed.text("workflow", "Workflow id", "Each run adds its time to it. Empty means the id of the schedule."))
                (typed.moment("begin", "Not before", ""))
                (typed.moment("end", "Not after", ""))
                (typed.text("jitter", "Jitter", "Each run starts up to this much later, such as 30 s."))
                (typed.text("left", "Runs left", "It stops after so many. Empty means no limit."))
                (buttons("", &action, &back))
            }
        }
    };
    Page::new(MenuItem::Schedules, title, main).show(view).await
}

fn rules_help() -> Html {
    html! {
        "One rule on each line: " code { "every 15 minutes" } ", " code { "Monday to Friday at 05:30" }
        ", or minute, hour, day, month and weekday, such as " code { "30 5 * * 1-5" } "."
    }
}
