//! Failures of executions, as workers report them: what went wrong, and what caused it.

use maud::{Html, html};
use proto::temporal::api::enums::v1::{RetryState, TimeoutType};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;

use super::name::shown;
use super::{coloured_icon, payload};
use text::cut;

const MESSAGE_MAX: usize = 500;
const STACK_TRACE_MAX: usize = 4_000;
/// A chain of causes may be as long as the API allows.
const CAUSES_MAX: usize = 20;

/// What kind of failure it is, in a word or two.
pub(crate) fn kind(failure: &Failure) -> String {
    match &failure.failure_info {
        Some(FailureInfo::ApplicationFailureInfo(info)) if !info.r#type.is_empty() => {
            info.r#type.clone()
        }
        Some(FailureInfo::TimeoutFailureInfo(info)) => match info.timeout_type() {
            TimeoutType::StartToClose => "Start-to-close timeout",
            TimeoutType::ScheduleToStart => "Schedule-to-start timeout",
            TimeoutType::ScheduleToClose => "Schedule-to-close timeout",
            TimeoutType::Heartbeat => "Heartbeat timeout",
            TimeoutType::Unspecified => "Timed out",
        }
        .to_owned(),
        Some(FailureInfo::CanceledFailureInfo(_)) => "Canceled".to_owned(),
        Some(FailureInfo::TerminatedFailureInfo(_)) => "Terminated".to_owned(),
        Some(FailureInfo::ActivityFailureInfo(info)) => {
            info.activity_type.as_ref().map_or("Activity", |kind| &kind.name).to_owned()
        }
        Some(FailureInfo::ChildWorkflowExecutionFailureInfo(info)) => {
            info.workflow_type.as_ref().map_or("Child workflow", |kind| &kind.name).to_owned()
        }
        Some(FailureInfo::NexusOperationExecutionFailureInfo(info)) => info.operation.clone(),
        _ => "Failure".to_owned(),
    }
}

/// The failure that started the others.
pub(crate) fn root(failure: &Failure) -> &Failure {
    sdk_failures::failure::chain(failure).last().unwrap_or(failure)
}

/// The message of a failure, or of its cause if it has none.
pub(crate) fn message(failure: &Failure) -> &str {
    match &failure.cause {
        Some(cause) if failure.message.is_empty() => message(cause),
        _ => &failure.message,
    }
}

/// Its type and its message.
pub(crate) fn title(failure: &Failure) -> Html {
    html! { b.c.is-bad { (shown(&kind(failure), MESSAGE_MAX)) } " " (shown(&failure.message, MESSAGE_MAX)) }
}

pub(crate) fn stack_trace(failure: &Failure) -> Html {
    html! {
        @if !failure.stack_trace.is_empty() {
            details { summary.soft { "Stack trace" } pre tabindex="0" { (cut(&failure.stack_trace, STACK_TRACE_MAX)) } }
        }
    }
}

fn note(failure: &Failure) -> Option<&'static str> {
    let state = match &failure.failure_info {
        Some(FailureInfo::ActivityFailureInfo(info)) => info.retry_state(),
        Some(FailureInfo::ChildWorkflowExecutionFailureInfo(info)) => info.retry_state(),
        Some(FailureInfo::ApplicationFailureInfo(info)) if info.non_retryable => {
            RetryState::NonRetryableFailure
        }
        _ => return None,
    };
    retry_note(state)
}

/// Why there is no further attempt.
fn retry_note(state: RetryState) -> Option<&'static str> {
    Some(match state {
        RetryState::NonRetryableFailure => "non-retryable",
        RetryState::MaximumAttemptsReached => "no attempts left",
        RetryState::Timeout => "no time left",
        RetryState::CancelRequested => "cancel requested",
        _ => return None,
    })
}

/// A failure and its causes, each below what it caused.
pub(crate) fn causes(failure: &Failure, depth: usize) -> Html {
    html! {
        li {
            (coloured_icon("s-bad", "is-bad")) " " (title(failure))
            @if let Some(note) = note(failure) { " " span.soft { (note) } }
            @if let Some(FailureInfo::ApplicationFailureInfo(info)) = &failure.failure_info {
                @for detail in info.details.iter().flat_map(|details| &details.payloads).take(3) {
                    " " (payload::inline(detail, MESSAGE_MAX))
                }
            }
            (stack_trace(failure))
            @if let Some(cause) = failure.cause.as_ref().filter(|_| depth < CAUSES_MAX) {
                ul { (causes(cause, depth + 1)) }
            }
        }
    }
}
