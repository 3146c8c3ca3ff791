//! Schedules: what ran, what was missed and why, and what comes next.

mod change;
mod form;
mod list;
mod month;
mod page;
mod row;
mod rules;
mod runs;
mod spec;

use maud::{Markup, html};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{Schedule, ScheduleActionResult, ScheduleSpec};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    DescribeScheduleRequest, DescribeScheduleResponse,
};
use ui_kit::account::{READ, WRITE};
use ui_kit::api::Failure;
use ui_kit::component::{count, icon, name};
use ui_kit::view::View;
use ui_kit::words::time;

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/schedules", READ, list::list)
        .page("/namespaces/{namespace}/schedules/{id}", READ, page::show)
        .form("/namespaces/{namespace}/schedules/{id}/change", WRITE, form::change, form::save)
        // The address in Temporal's web UI.
        .form("/namespaces/{namespace}/schedules/{id}/edit", WRITE, form::change, form::save)
        .form("/namespaces/{namespace}/new-schedule", WRITE, form::new, form::create)
        .form("/namespaces/{namespace}/change-schedules", WRITE, change::show, change::change)
}

pub(crate) async fn describe(view: &View, id: &str) -> Result<DescribeScheduleResponse, Failure> {
    let (namespace, schedule_id) = (view.namespace.clone(), id.to_owned());
    view.call(DescribeScheduleRequest { namespace, schedule_id }).await
}

/// When a schedule is due. Names the zone, unless it is the visitor's.
fn when(view: &View, spec: &ScheduleSpec) -> String {
    match spec::zone(spec).filter(|_| !spec::is_in(spec, &view.zone)) {
        Some(zone) => format!("{}, {zone}", spec::words(spec)),
        None => spec::words(spec),
    }
}

/// How many runs the schedule may still start by itself.
fn may_start(schedule: &Schedule) -> usize {
    match &schedule.state {
        Some(state) if state.paused => 0,
        Some(state) if state.limited_actions => {
            usize::try_from(state.remaining_actions).unwrap_or(0)
        }
        _ => usize::MAX,
    }
}

/// What people should know first about a schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Paused,
    Missed(usize),
    LastFailed,
    /// Its last run is stuck.
    Stuck,
    /// It will start no more runs.
    Over,
    Unknown,
    Fine,
}

/// How much of a note is shown beside a state.
const NOTES_MAX: usize = 120;
/// Missed runs are not counted beyond this number.
const MANY: usize = 1000;

impl State {
    fn of(paused: bool, missed: usize, recent: &[ScheduleActionResult]) -> Self {
        let ended = recent.iter().rev().map(ScheduleActionResult::start_workflow_status);
        let last = ended.into_iter().find(|status| *status != Status::Running);
        match last {
            _ if paused => Self::Paused,
            _ if missed > 0 => Self::Missed(missed),
            Some(Status::Failed | Status::TimedOut) => Self::LastFailed,
            _ => Self::Fine,
        }
    }

    /// Adds what the past runs do not say. `is_stuck` is `None` if the server has not said it.
    fn with_outlook(self, is_stuck: Option<bool>, next: &[proto::Timestamp]) -> Self {
        match (self, is_stuck) {
            (Self::Fine, Some(true)) => Self::Stuck,
            (Self::Fine, None) => Self::Unknown,
            (Self::Fine, _) if next.is_empty() => Self::Over,
            (state, _) => state,
        }
    }

    /// `notes` say why the schedule is paused.
    fn shown(self, notes: &str) -> Markup {
        match self {
            Self::Paused => html! {
                (icon("s-pause")) " "
                span.soft {
                    @if !notes.to_lowercase().starts_with("paused") { "paused" @if !notes.is_empty() { ": " } }
                    (name::short(notes, NOTES_MAX))
                }
            },
            Self::Missed(count) => {
                html! { span.st.is-warn { (icon("s-stuck")) @if count < MANY { (count) } @else { "many" } " missed" } }
            }
            Self::LastFailed => html! { span.st.is-bad { (icon("s-bad")) "last run failed" } },
            Self::Stuck => html! { span.st.is-warn { (icon("s-stuck")) "stuck" } },
            Self::Over => html! { span.soft { "no more runs" } },
            Self::Unknown => html! {},
            Self::Fine => html! { span.soft { "OK" } },
        }
    }
}

/// What the schedule starts.
fn started(schedule: &Schedule) -> Option<&NewWorkflowExecutionInfo> {
    let Action::StartWorkflow(started) = schedule.action.as_ref()?.action.as_ref()?;
    Some(started)
}

/// A time that comes, and how long it takes: "03:15 in 2 min".
fn next_run(view: &View, at: Option<&proto::Timestamp>) -> Markup {
    html! { @if let Some(at) = time(at) { (view.when(at)) " " span.soft { (count::until(view, at)) } } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_comes_first() {
        let run = |status: Status| ScheduleActionResult {
            start_workflow_status: status as i32,
            ..Default::default()
        };
        let failed = [run(Status::Completed), run(Status::Failed), run(Status::Running)];
        assert_eq!(State::of(true, 2, &failed), State::Paused);
        assert_eq!(State::of(false, 2, &failed), State::Missed(2));
        assert_eq!(State::of(false, 0, &failed), State::LastFailed);
        assert_eq!(State::of(false, 0, &failed[..1]), State::Fine);
        let next = [proto::Timestamp::default()];
        let outlook = [Some(true), Some(false), None].map(|it| State::Fine.with_outlook(it, &next));
        assert_eq!(outlook, [State::Stuck, State::Fine, State::Unknown]);
        assert_eq!(State::Fine.with_outlook(Some(false), &[]), State::Over);
    }
}
