//! Actions on one schedule or several. The page shows the effect first.

use axum::response::{IntoResponse, Redirect, Response};
use jiff::{SignedDuration, Timestamp};
use maud::{Markup, html};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::{
    BackfillRequest, SchedulePatch, TriggerImmediatelyRequest,
};
use proto::temporal::api::workflowservice::v1::{
    DeleteScheduleRequest, DescribeScheduleResponse, PatchScheduleRequest,
};
use ui_kit::api::Failure;
use ui_kit::component::failed_call::sentence;
use ui_kit::component::form::{Typed, buttons, time_field};
use ui_kit::component::{icon, name};
use ui_kit::view::View;
use ui_kit::words::{counted, wire_time};

use super::page::OVERLAPS;
use super::runs::due_times;
use super::{describe, next_run, started, when};
use crate::frame::{Page, Place};

/// How many schedules can be changed at once.
const SCHEDULES_MAX: usize = 200;
/// How much of an id a button shows.
const NAME_MAX: usize = 30;
/// How many runs of a backfill are counted.
const BACKFILL_MAX: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Pause,
    Resume,
    Run,
    Backfill,
    Delete,
}

impl Action {
    fn read(name: &str) -> Option<Self> {
        let all = [Self::Pause, Self::Resume, Self::Run, Self::Backfill, Self::Delete];
        all.into_iter().find(|action| action.verb().to_lowercase() == name)
    }

    fn verb(self) -> &'static str {
        match self {
            Self::Pause => "Pause",
            Self::Resume => "Resume",
            Self::Run => "Run",
            Self::Backfill => "Backfill",
            Self::Delete => "Delete",
        }
    }

    fn effect(self) -> &'static str {
        match self {
            Self::Pause => {
                "No more runs start until somebody resumes it. Runs that have started go on. Runs that are due meanwhile \
                 are skipped."
            }
            Self::Resume => {
                "It starts again at its next time. Runs that were due during the pause were skipped: backfill them if they are \
                 needed."
            }
            Self::Run => "One run starts now, besides the scheduled ones.",
            Self::Backfill => {
                "All runs that were due in a range of time start now, also those that have run before."
            }
            Self::Delete => {
                "It starts nothing more, and its definition is gone. This cannot be undone. Runs that have started go \
                 on."
            }
        }
    }
}

/// A schedule that the action is about, as far as the server can describe it.
struct Target {
    id: String,
    described: Option<DescribeScheduleResponse>,
    /// How many runs a backfill starts.
    runs: Option<(usize, bool)>,
}

pub(super) async fn show(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let view = &view;
    let Some(action) = Action::read(typed.get("do")) else {
        return Ok(Redirect::to(&view.link(["schedules"])).into_response());
    };
    let ids: Vec<String> = typed.all("id").take(SCHEDULES_MAX).map(str::to_owned).collect();
    if ids.is_empty() {
        return Ok(Redirect::to(&view.link(["schedules"])).into_response());
    }
    if action == Action::Backfill && !typed.has("from") {
        let day = view.now.checked_sub(SignedDuration::from_hours(24)).ok();
        typed.add("from", time_field(view, day));
        typed.add("until", time_field(view, Some(view.now)));
    }
    let range = if action == Action::Backfill { range(&mut typed, view) } else { None };
    let mut targets = Vec::new();
    for id in ids {
        targets.push(target(view, id, range).await);
    }
    let what = match &targets[..] {
        [one] => one.id.clone(),
        all => counted(i64::try_from(all.len()).unwrap_or(i64::MAX), "schedule"),
    };
    let back = match &targets[..] {
        [one] => view.link(["schedules", &one.id]),
        _ => view.link(["schedules"]),
    };
    let (class, kind) = if action == Action::Delete { ("is-bad", "kill") } else { ("", "") };
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } }
        h1 { (action.verb()) " " (what) "?" }
        p class={ "note " (class) } { (action.effect()) }
        (typed.problem())
        div.cols.main {
            section {
                div.head { h2 { "What this affects" } " " span.soft { "nothing has been changed yet" } }
                (affected(view, action, &targets))
            }
            form.box.flow method="post" {
                (fields(action, &typed))
                (typed.hidden(&["do", "id"]))
                (buttons(kind, &format!("{} {}", action.verb(), prose::cut(&what, NAME_MAX)), &back))
            }
        }
    };
    let title = format!("{} {what}?", action.verb());
    Ok(Page::new(Place::Schedules, title, main).show(view).await)
}

fn range(typed: &mut Typed, view: &View) -> Option<[Timestamp; 2]> {
    let (from, until) = (typed.time("from", view), typed.time("until", view));
    let range = from.zip(until).map(|(from, until)| [from, until]);
    match range {
        Some([from, until]) if from > until => typed.wrong("until", "This is before the begin."),
        None if typed.is_fine() => typed.wrong("from", "A begin and an end are needed."),
        _ => return range,
    }
    None
}

async fn target(view: &View, id: String, range: Option<[Timestamp; 2]>) -> Target {
    let described = describe(view, &id).await.ok();
    let runs = match range {
        Some([from, until]) => {
            // A backfill includes its begin, a list of times does not.
            let before = from.checked_sub(SignedDuration::from_millis(1)).unwrap_or(from);
            let times = due_times(view, &id, [before, until], BACKFILL_MAX).await.ok();
            times.map(|(times, more)| (times.len(), more))
        }
        None => None,
    };
    Target { id, described, runs }
}

fn affected(view: &View, action: Action, targets: &[Target]) -> Markup {
    html! {
        table.cards {
            thead {
                tr {
                    th { "Schedule" } th { "When" } th { "Starts" } th { "Next run" } th.r { "Running now" }
                    @if action == Action::Backfill { th.r { "Runs in this time" } }
                }
            }
            tbody {
                @for target in targets {
                    @let described = target.described.clone().unwrap_or_default();
                    @let (schedule, info) = (described.schedule.unwrap_or_default(), described.info.unwrap_or_default());
                    @let kind = started(&schedule).and_then(|started| started.workflow_type.clone()).unwrap_or_default();
                    @let paused = schedule.state.as_ref().is_some_and(|state| state.paused);
                    tr {
                        td { a.id href=(view.link(["schedules", &target.id])) { (target.id) } }
                        @if target.described.is_some() {
                            td.all { (when(view, &schedule.spec.clone().unwrap_or_default())) }
                            td { (name::short(&kind.name, 30)) }
                            td.nw { @if paused { "paused" } @else { (next_run(view, info.future_action_times.first())) } }
                            td.r data-l="running" { (info.running_workflows.len()) }
                        } @else {
                            td.all colspan="4" { span.st.is-warn { (icon("s-stuck")) "not there" } }
                        }
                        @if let Some((runs, more)) = target.runs {
                            td.r data-l="runs" { b { (runs) @if more { " or more" } } }
                        }
                    }
                }
            }
        }
    }
}

fn fields(action: Action, typed: &Typed) -> Markup {
    let mut overlaps = vec![("", "As the schedule says")];
    overlaps.extend(OVERLAPS.iter().map(|(_, name, text, _)| (*name, *text)));
    html! {
        @match action {
            Action::Pause | Action::Resume => {
                (typed.text("note", "Note", "Why? Everybody sees it at the schedule."))
            },
            Action::Run => (typed.choice("overlap", "If another run is running", overlaps.iter().copied(), "")),
            Action::Backfill => {
                (typed.moment("from", "From", ""))
                (typed.moment("until", "Until", ""))
                (typed.choice("overlap", "If another run is running", overlaps.iter().copied(), "Without overlap, only some of them run."))
                p { button.btn name="preview" value="true" { "Count the runs" } }
            },
            Action::Delete => {},
        }
    }
}

pub(super) async fn change(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let action = Action::read(typed.get("do")).filter(|_| !typed.has("preview"));
    let Some(action) = action else { return show(view, typed).await };
    let Some(patch) = patch(&view, action, &mut typed) else { return show(view, typed).await };
    let ids: Vec<String> = typed.all("id").take(SCHEDULES_MAX).map(str::to_owned).collect();
    let mut failed = Vec::new();
    for id in &ids {
        if let Err(failure) = apply(&view, action, id, &patch).await {
            failed.push((id, failure));
        }
    }
    if let Some((id, failure)) = failed.first() {
        let done = ids.len() - failed.len();
        let text = match done {
            0 => sentence(failure),
            done => format!(
                "{done} of {} are done. The others failed, the first one being {id}: {}",
                ids.len(),
                sentence(failure)
            ),
        };
        let mut again = Typed::from(typed.without(&["id"]));
        failed.iter().for_each(|(id, _)| again.add("id", *id));
        again.wrong("", text);
        return show(view, again).await;
    }
    let next = match &ids[..] {
        [id] if action != Action::Delete => view.link(["schedules", id]),
        _ => view.link(["schedules"]),
    };
    Ok(Redirect::to(&next).into_response())
}

async fn apply(
    view: &View,
    action: Action,
    id: &str,
    patch: &SchedulePatch,
) -> Result<(), Failure> {
    let (namespace, schedule_id) = (view.namespace.clone(), id.to_owned());
    if action == Action::Delete {
        let request = DeleteScheduleRequest { namespace, schedule_id, ..Default::default() };
        return view.call(request).await.map(drop);
    }
    let patch = Some(patch.clone());
    let request = PatchScheduleRequest { namespace, schedule_id, patch, ..Default::default() };
    view.call(request).await.map(drop)
}

/// `None` if something typed is wrong.
fn patch(view: &View, action: Action, typed: &mut Typed) -> Option<SchedulePatch> {
    let note = |default: &str| match typed.get("note") {
        "" => default.to_owned(),
        note => note.to_owned(),
    };
    let overlap = OVERLAPS.iter().find(|(_, name, ..)| *name == typed.get("overlap"));
    let overlap_policy = overlap.map_or(Overlap::Unspecified, |(policy, ..)| *policy) as i32;
    let mut patch = SchedulePatch::default();
    match action {
        // An empty note would mean that nothing changes.
        Action::Pause => patch.pause = note("paused in the web UI"),
        Action::Resume => patch.unpause = note("resumed in the web UI"),
        Action::Run => {
            patch.trigger_immediately =
                Some(TriggerImmediatelyRequest { overlap_policy, scheduled_time: None });
        }
        Action::Backfill => {
            let [from, until] = range(typed, view)?.map(wire_time);
            patch.backfill_request = vec![BackfillRequest {
                start_time: Some(from),
                end_time: Some(until),
                overlap_policy,
            }];
        }
        Action::Delete => {}
    }
    Some(patch)
}
