//! What an activity does now: the API's "running" has many meanings.

use crate::kit::component::execution_failure::message;
use crate::kit::component::{Style, condition, name, style};
use crate::kit::view::View;
use crate::kit::words::{number, span_between, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::temporal::api::activity::v1::activity_execution_outcome::Value;
use proto::temporal::api::activity::v1::{ActivityExecutionInfo, ActivityExecutionOutcome};
use proto::temporal::api::enums::v1::{ActivityExecutionStatus, PendingActivityState};

/// This many failures in a row are more than bad luck, as for workflows.
const STUCK_FAILURES: i32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// For a worker.
    Waiting,
    /// It may not start yet.
    Delayed,
    Active,
    Retrying,
    Stuck,
    Canceling,
    Other(Condition),
}

impl State {
    pub(super) fn of(info: &ActivityExecutionInfo, now: Timestamp) -> Self {
        if info.status() != ActivityExecutionStatus::Running {
            return Self::Other(condition::of_status(info.status().as_str_name()));
        }
        let is_later = time(info.execution_time.as_ref()).is_some_and(|start| start > now);
        match info.run_state() {
            PendingActivityState::Paused | PendingActivityState::PauseRequested => {
                Self::Other(Condition::Paused)
            }
            PendingActivityState::CancelRequested => Self::Canceling,
            _ if info.attempt > STUCK_FAILURES => Self::Stuck,
            PendingActivityState::Started => Self::Active,
            _ if info.attempt > 1 => Self::Retrying,
            _ if is_later => Self::Delayed,
            _ => Self::Waiting,
        }
    }

    pub(super) fn style(self) -> Style {
        match self {
            Self::Waiting => style(Condition::Waiting),
            Self::Delayed => Style { word: "Delayed", ..style(Condition::Waiting) },
            Self::Active => Style { word: "Active", ..style(Condition::Running) },
            Self::Retrying => style(Condition::Retrying),
            Self::Stuck => style(Condition::Stuck),
            Self::Canceling => Style { word: "Canceling", ..style(Condition::Running) },
            Self::Other(condition) => style(condition),
        }
    }
}

/// What to know about an activity in a list.
pub(super) fn detail(
    view: &View,
    info: &ActivityExecutionInfo,
    outcome: Option<&ActivityExecutionOutcome>,
) -> Html {
    let state = State::of(info, view.now);
    let failed = outcome.and_then(|outcome| match &outcome.value {
        Some(Value::Failure(failure)) => Some(failure),
        _ => None,
    });
    let failure = failed.or(info.last_failure.as_ref());
    match state {
        State::Retrying | State::Stuck => html! {
            span.c.(state.style().class) { (name::shown(failure.map_or("", message), 300)) }
            span.soft { ", " (attempt(info)) }
        },
        State::Waiting => {
            html! { span.soft { "for a worker of " code { (text::cut(&info.task_queue, 60)) } } }
        }
        State::Other(Condition::Completed) => html! {},
        State::Other(condition) => html! {
            span.c.(style(condition).class) { (name::shown(failure.map_or("", message), 300)) }
        },
        State::Active if info.attempt > 1 => html! { (attempt(info)) },
        _ => html! {},
    }
}

/// "attempt 2 of 5"
pub(super) fn attempt(info: &ActivityExecutionInfo) -> String {
    let attempt = number(info.attempt.into());
    match info.retry_policy.as_ref().map_or(0, |policy| policy.maximum_attempts) {
        0 => format!("attempt {attempt}"),
        max => format!("attempt {attempt} of {}", number(max.into())),
    }
}

/// When something happens next, or how long it took.
pub(super) fn when(view: &View, info: &ActivityExecutionInfo) -> String {
    let next = time(info.next_attempt_schedule_time.as_ref()).filter(|next| *next > view.now);
    match State::of(info, view.now) {
        State::Delayed => time(info.execution_time.as_ref())
            .map_or_else(String::new, |at| format!("at {}", view.when(at))),
        State::Active => time(info.last_started_time.as_ref())
            .map_or_else(String::new, |start| format!("for {}", span_between(start, view.now))),
        State::Retrying | State::Stuck => {
            next.map_or_else(String::new, |next| format!("in {}", span_between(view.now, next)))
        }
        State::Waiting => time(info.execution_time.as_ref())
            .map_or_else(String::new, |start| format!("for {}", span_between(start, view.now))),
        _ => match (time(info.schedule_time.as_ref()), time(info.close_time.as_ref())) {
            (Some(start), Some(end)) => span_between(start, end),
            _ => String::new(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(
        status: ActivityExecutionStatus,
        run_state: PendingActivityState,
        attempt: i32,
        start: i64,
    ) -> State {
        let now = Timestamp::from_second(1_000).unwrap_or_default();
        let info = ActivityExecutionInfo {
            status: status.into(),
            run_state: run_state.into(),
            attempt,
            execution_time: Some(proto::Timestamp { seconds: start, nanos: 0 }),
            ..Default::default()
        };
        State::of(&info, now)
    }

    #[test]
    fn running_is_not_an_answer() {
        use ActivityExecutionStatus::{Failed, Running};
        use PendingActivityState::{CancelRequested, Paused, Scheduled, Started, Unspecified};
        assert_eq!(state(Running, Scheduled, 1, 900), State::Waiting);
        assert_eq!(state(Running, Scheduled, 1, 1_100), State::Delayed);
        assert_eq!(state(Running, Started, 1, 900), State::Active);
        assert_eq!(state(Running, Scheduled, 2, 900), State::Retrying);
        assert_eq!(state(Running, Scheduled, 6, 900), State::Stuck);
        assert_eq!(state(Running, Paused, 1, 900), State::Other(Condition::Paused));
        assert_eq!(state(Running, CancelRequested, 1, 900), State::Canceling);
        assert_eq!(state(Failed, Unspecified, 1, 900), State::Other(Condition::Failed));
    }
}
