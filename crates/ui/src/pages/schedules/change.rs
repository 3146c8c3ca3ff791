//! Actions on one piece of recurring work or several. The page shows the effect first.

use crate::kit::api::Failure;
use crate::kit::component::failed_call::sentence;
use crate::kit::component::form::{Typed, buttons, once, request_id, span_field, time_field};
use crate::kit::component::{icon, name, recurring};
use crate::kit::view::View;
use crate::kit::words::{counted, wire_time};
use axum::response::{IntoResponse, Redirect, Response};
use jiff::{SignedDuration, Timestamp};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, RecurringAction, RecurringKey, RecurringKind, RecurringWork,
    RunOutcome,
};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::{
    BackfillRequest, SchedulePatch, TriggerImmediatelyRequest,
};
use proto::temporal::api::workflowservice::v1::{DeleteScheduleRequest, PatchScheduleRequest};

use super::page::OVERLAPS;
use super::runs::due_times;
use super::{describe_work, next_run};
use crate::frame::{MenuItem, Page};
use crate::kit::component::recurring_selection::{field_name, field_value, selected};

/// How much of an id a button shows.
const NAME_MAX: usize = 30;
/// How many runs of a backfill are counted.
const BACKFILL_MAX: usize = 1000;
const ONLY_SCHEDULES: &str = "only a schedule can be deleted or backfilled here";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Pause,
    Resume,
    Run,
    Grace,
    Backfill,
    Delete,
}

impl Action {
    fn read(name: &str) -> Option<Self> {
        Some(match name {
            "pause" => Self::Pause,
            "resume" => Self::Resume,
            "run" => Self::Run,
            "grace" => Self::Grace,
            "backfill" => Self::Backfill,
            "delete" => Self::Delete,
            _ => return None,
        })
    }

    fn applies_to(self, key: &RecurringKey) -> bool {
        key.kind() == RecurringKind::Schedule || !matches!(self, Self::Backfill | Self::Delete)
    }

    fn verb(self) -> &'static str {
        match self {
            Self::Pause => "Pause",
            Self::Resume => "Resume",
            Self::Run => "Run",
            Self::Grace => "Set the grace period of",
            Self::Backfill => "Backfill",
            Self::Delete => "Delete",
        }
    }

    fn effect(self) -> &'static str {
        match self {
            Self::Pause => {
                "No more runs start until somebody resumes it. Open runs continue. It no longer counts as failing or overdue."
            }
            Self::Resume => {
                "It runs on schedule again. Runs that a schedule missed while paused are skipped: backfill them if you need them. \
                 A cron workflow or a cron function runs once now, if it missed a run."
            }
            Self::Grace => {
                "It is overdue if no run has succeeded within this period after it was due."
            }
            Self::Run => "One run starts now, besides the scheduled ones.",
            Self::Backfill => {
                "All runs that were due in a range of time start now, including those that have run before."
            }
            Self::Delete => {
                "It starts nothing more, and its definition is gone. This cannot be undone. Runs that have started go \
                 on, and its history stays for 14 days. A line that is still in its crontab comes back: remove it from the file instead."
            }
        }
    }
}

/// What the action is about, as far as the server can describe it.
struct Target {
    key: RecurringKey,
    work: Option<RecurringWork>,
    /// How many runs a backfill starts.
    runs: Option<(usize, bool)>,
}

pub(super) async fn show(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (view, keys) = (&view, selected(&typed));
    let Some(action) = Action::read(typed.get("do")).filter(|_| !keys.is_empty()) else {
        return Ok(Redirect::to(&view.link(["schedules"])).into_response());
    };
    if action == Action::Backfill && !typed.has("from") {
        let day = view.now.checked_sub(SignedDuration::from_hours(24)).ok();
        typed.add("from", time_field(view, day));
        typed.add("until", time_field(view, Some(view.now)));
    }
    let range = if action == Action::Backfill { range(&mut typed, view) } else { None };
    let mut targets = Vec::new();
    for key in &keys {
        targets.push(target(view, key.clone(), range).await);
    }
    if let [Target { work: Some(RecurringWork { health: Some(health), .. }), .. }] = &targets[..] {
        typed.preset("grace", span_field(health.grace_period.as_ref()));
    }
    let (what, back) = match &keys[..] {
        [one] => (one.id.clone(), recurring::address(view, one)),
        all => (counted(all.len() as i64, "schedule"), view.link(["schedules"])),
    };
    let (class, kind) = if action == Action::Delete { ("is-bad", "kill") } else { ("", "") };
    let button = match action {
        Action::Grace => "Set the grace period".to_owned(),
        _ => format!("{} {}", action.verb(), text::cut(&what, NAME_MAX)),
    };
    let main = html! {
        p.crumb { a href=(view.link(["schedules"])) { "Schedules" } }
        h1 { (action.verb()) " " (what) "?" }
        p class={ "note " (class) } { (action.effect()) }
        @if action == Action::Pause && keys.iter().any(|key| key.kind() == RecurringKind::CronFunction) {
            p.note { "A cron function is paused as a whole: events that would start it wait, too." }
        }
        (typed.problem())
        div.cols.main {
            section {
                div.head { h2 { "What this affects" } " " span.soft { "nothing has been changed yet" } }
                (affected(view, action, &targets))
            }
            form.box.flow method="post" {
                (fields(action, &typed, &keys))
                (typed.hidden(&["do"])) (typed.hidden(&RecurringKind::ALL.map(field_name))) (once(&typed))
                (buttons(kind, &button, &back))
            }
        }
    };
    let title = format!("{} {what}?", action.verb());
    Ok(Page::new(MenuItem::Schedules, title, main).show(view).await)
}

fn range(typed: &mut Typed, view: &View) -> Option<[Timestamp; 2]> {
    let (from, until) = (typed.time("from", view), typed.time("until", view));
    let range = from.zip(until).map(|(from, until)| [from, until]);
    match range {
        Some([from, until]) if from > until => {
            typed.wrong("until", "The end must be after the start.")
        }
        None if typed.is_fine() => typed.wrong("from", "A start and an end are required."),
        _ => return range,
    }
    None
}

async fn target(view: &View, key: RecurringKey, range: Option<[Timestamp; 2]>) -> Target {
    let work = describe_work(view, &key).await.ok();
    let runs = match range {
        Some([from, until]) => {
            // A backfill includes its begin, a list of times does not.
            let before = from.checked_sub(SignedDuration::from_millis(1)).unwrap_or(from);
            let times = due_times(view, &key.id, [before, until], BACKFILL_MAX).await.ok();
            times.map(|(times, more)| (times.len(), more))
        }
        None => None,
    };
    Target { key, work, runs }
}

fn affected(view: &View, action: Action, targets: &[Target]) -> Html {
    html! {
        table.cards {
            thead {
                tr {
                    th { "Id" } th { "When" } th { "State" } th { "Next run" } th.r { "Open runs" }
                    @if action == Action::Backfill { th.r { "Runs in this time" } }
                }
            }
            tbody {
                @for target in targets {
                    @let key = &target.key;
                    tr {
                        td { a.id href=(recurring::address(view, key)) { (key.id) } " " small.from { (name::shown(&key.kind_in_words(), 50)) } }
                        @if !action.applies_to(key) {
                            td.all colspan="4" { "It stays as it is, because " (ONLY_SCHEDULES) "." }
                        } @else if let Some(work) = &target.work {
                            td.all { (name::shown(&work.when, 120)) }
                            td { (recurring::state(work)) }
                            td { (next_run(view, work)) }
                            td.r data-l="open" { (work.runs.iter().filter(|run| run.outcome() == RunOutcome::Open).count()) }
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

fn fields(action: Action, typed: &Typed, keys: &[RecurringKey]) -> Html {
    let are_schedules = keys.iter().all(|key| key.kind() == RecurringKind::Schedule);
    let mut overlaps = vec![("", "As the schedule says")];
    overlaps.extend(OVERLAPS.iter().map(|(_, name, text, _)| (*name, *text)));
    html! {
        @match action {
            Action::Resume | Action::Run if !are_schedules => {},
            Action::Pause | Action::Resume => (typed.text("note", "Note", "Why? Everybody sees it on its page.")),
            Action::Run => (typed.choice("overlap", "Overlap policy", overlaps.iter().copied(), "")),
            Action::Grace => (typed.text("grace", "Grace period", "Such as 90 min. If it is empty, it lasts until the next due time.")),
            Action::Backfill => {
                (typed.moment("from", "From", ""))
                (typed.moment("until", "Until", ""))
                (typed.choice("overlap", "Overlap policy", overlaps.iter().copied(), "Without overlap, only some of them run."))
                p { button.btn name="preview" value="true" { "Count the runs" } }
            },
            Action::Delete => {},
        }
    }
}

pub(super) async fn change(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let action = Action::read(typed.get("do")).filter(|_| !typed.has("preview"));
    let Some(action) = action else { return show(view, typed).await };
    let Some(effect) = Effect::read(&view, action, &mut typed) else {
        return show(view, typed).await;
    };
    let keys = selected(&typed);
    let mut failed = Vec::new();
    for key in &keys {
        if let Err(failure) = effect.apply(&view, key).await {
            failed.push((key, failure));
        }
    }
    if let Some((key, failure)) = failed.first() {
        let text = match keys.len() - failed.len() {
            0 => sentence(failure),
            done => format!(
                "{done} of {} are done. The others failed, the first one being {}: {}",
                keys.len(),
                key.id,
                sentence(failure)
            ),
        };
        let mut again = Typed::from(typed.without(&RecurringKind::ALL.map(field_name)));
        failed.iter().for_each(|(key, _)| again.add(field_name(key.kind()), field_value(key)));
        again.wrong("", text);
        return show(view, again).await;
    }
    let next = match &keys[..] {
        [key] if action != Action::Delete => recurring::address(&view, key),
        _ => view.link(["schedules"]),
    };
    Ok(Redirect::to(&next).into_response())
}

/// The requests that a form stands for.
struct Effect {
    action: Action,
    change: ChangeRecurringWorkRequest,
    /// Takes the place of `change` for a schedule, which can do more.
    patch: Option<SchedulePatch>,
}

impl Effect {
    /// `None` if something typed is wrong.
    fn read(view: &View, action: Action, typed: &mut Typed) -> Option<Self> {
        let overlap = OVERLAPS.iter().find(|(_, name, ..)| *name == typed.get("overlap"));
        let overlap_policy = overlap.map_or(Overlap::Unspecified, |(policy, ..)| *policy) as i32;
        // In a patch, an empty note would mean that nothing changes.
        let note = Some(typed.get("note").to_owned()).filter(|note| !note.is_empty());
        let mut patch = SchedulePatch::default();
        let mut change = ChangeRecurringWorkRequest {
            namespace: view.namespace.clone(),
            request_id: request_id(typed),
            ..Default::default()
        };
        match action {
            Action::Pause => {
                change.set_action(RecurringAction::Pause);
                change.reason = note.unwrap_or_else(|| "paused in the web UI".to_owned());
                patch.pause = change.reason.clone();
            }
            Action::Resume => {
                change.set_action(RecurringAction::Resume);
                patch.unpause = note.unwrap_or_else(|| "resumed in the web UI".to_owned());
            }
            Action::Run => {
                change.set_action(RecurringAction::Run);
                patch.trigger_immediately = overlap
                    .map(|_| TriggerImmediatelyRequest { overlap_policy, scheduled_time: None });
            }
            Action::Grace => {
                change.set_action(RecurringAction::SetGracePeriod);
                change.grace_period = typed.span("grace");
            }
            Action::Backfill => {
                let [start_time, end_time] = range(typed, view)?.map(wire_time).map(Some);
                patch.backfill_request =
                    vec![BackfillRequest { start_time, end_time, overlap_policy }];
            }
            Action::Delete => {}
        }
        let patch = Some(patch).filter(|patch| *patch != SchedulePatch::default());
        typed.is_fine().then_some(Self { action, change, patch })
    }

    async fn apply(&self, view: &View, key: &RecurringKey) -> Result<(), Failure> {
        if !self.action.applies_to(key) {
            return Err(Failure::new(Failure::INVALID_ARGUMENT, ONLY_SCHEDULES));
        }
        let (namespace, schedule_id) = (view.namespace.clone(), key.id.clone());
        if self.action == Action::Delete {
            let request = DeleteScheduleRequest { namespace, schedule_id, ..Default::default() };
            return view.call(request).await.map(drop);
        }
        if self.patch.is_some() && key.kind() == RecurringKind::Schedule {
            let (patch, request_id) = (self.patch.clone(), self.change.request_id.clone());
            let request = PatchScheduleRequest {
                namespace,
                schedule_id,
                patch,
                request_id,
                ..Default::default()
            };
            return view.call(request).await.map(drop);
        }
        let request = ChangeRecurringWorkRequest { key: Some(key.clone()), ..self.change.clone() };
        view.call(request).await.map(drop)
    }
}
