//! How a run has ended.

use proto::temporal::api::common::v1::{Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::history_event::Attributes;

use super::history::{History, Reading};
use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::cli::json::{Json, given, object};
use crate::cli::payloads;

#[derive(Default)]
pub(super) struct Outcome {
    pub status: Status,
    pub result: Option<Payloads>,
    /// The failure, or the reason of a termination.
    pub error: String,
    pub stack: String,
    /// The run that follows by continue-as-new, a retry or a cron schedule.
    pub next_run_id: String,
}

impl Outcome {
    /// Waits for the end of an open run.
    pub(super) async fn of(context: &Context<'_>, run: Option<WorkflowExecution>) -> Result<Self> {
        let end = History::new(context, run, Reading::End).next().await?;
        let plain = |status, next_run_id| Self { status, next_run_id, ..Self::default() };
        Ok(match end.and_then(|event| event.attributes) {
            Some(Attributes::WorkflowExecutionCompletedEventAttributes(it)) => {
                Self { result: it.result, ..plain(Status::Completed, it.new_execution_run_id) }
            }
            Some(Attributes::WorkflowExecutionFailedEventAttributes(it)) => Self {
                error: message(it.failure.as_ref()),
                stack: stack(it.failure.as_ref()),
                ..plain(Status::Failed, it.new_execution_run_id)
            },
            Some(Attributes::WorkflowExecutionTerminatedEventAttributes(it)) => {
                Self { error: it.reason, ..plain(Status::Terminated, String::new()) }
            }
            Some(Attributes::WorkflowExecutionTimedOutEventAttributes(it)) => {
                plain(Status::TimedOut, it.new_execution_run_id)
            }
            Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(it)) => {
                plain(Status::ContinuedAsNew, it.new_execution_run_id)
            }
            Some(Attributes::WorkflowExecutionCanceledEventAttributes(_)) => {
                plain(Status::Canceled, String::new())
            }
            _ => Self::default(),
        })
    }

    pub(super) fn json(&self) -> Result<Json> {
        Ok(object! {
            "result": payloads::values(self.result.as_ref())?.first(),
            "error": given(&self.error), "stack": given(&self.stack),
        })
    }

    pub(super) fn fields(&self) -> [(&'static str, String); 4] {
        let label = if self.status == Status::Terminated { "Reason" } else { "Error" };
        [
            ("Result", payloads::excerpt(self.result.as_ref())),
            (label, self.error.clone()),
            ("Stack", self.stack.trim_end().to_owned()),
            ("Next run", self.next_run_id.clone()),
        ]
    }
}

fn causes(failure: Option<&Failure>) -> impl Iterator<Item = &Failure> {
    std::iter::successors(failure, |failure| failure.cause.as_deref())
}

/// A failure with its causes: "Activity task failed: CardError: declined".
pub(super) fn message(failure: Option<&Failure>) -> String {
    let parts = causes(failure).flat_map(|failure| match &failure.failure_info {
        Some(FailureInfo::ApplicationFailureInfo(info)) => [info.r#type.as_str(), &failure.message],
        _ => ["", &failure.message],
    });
    Vec::from_iter(parts.filter_map(given)).join(": ")
}

/// The innermost stack trace, which is that of the user's code.
fn stack(failure: Option<&Failure>) -> String {
    causes(failure).filter_map(|it| given(&it.stack_trace)).last().unwrap_or_default().to_owned()
}
