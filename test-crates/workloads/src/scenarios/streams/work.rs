//! The work of an owner: a worker takes it and fails, and an operator resets it.

use bytes::Bytes;
use client::parts;
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::steadfast::jobs::v1::{Fail, Retry, Take, outcome};
use proto::temporal::api::command::v1::ScheduleActivityTaskCommandAttributes;
use proto::temporal::api::enums::v1::WorkflowTaskFailedCause;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use super::owner::{DAY, Kind, Owner, TASK_TIME, quick_retries};
use crate::api;
use crate::scenarios::NAMESPACE;

/// The event that ends the first task of a workflow.
const FIRST_TASK_END: i64 = 4;

/// What a worker knows of its work.
#[derive(Default)]
pub(super) struct Task {
    token: Bytes,
    /// It runs within a workflow task.
    is_local: bool,
    pub(super) run_id: String,
    pub(super) attempt: u64,
}

impl Owner<'_> {
    pub(super) fn has_work(&self) -> bool {
        matches!(self.kind, Kind::Workflow | Kind::Activity | Kind::Job(_))
    }

    pub(super) async fn take(&mut self, is_local: bool) -> Option<Task> {
        let mark = self.mark;
        match &mut self.kind {
            Kind::Job(session) => {
                let take = Take { token: mark.to_owned(), lock_ms: DAY, ..Take::default() };
                let attempt = match session.must(mark, Operation::Take(take)).await? {
                    outcome::Kind::Taken(it) if it.jobs.len() == 1 => it.jobs[0].attempts_started,
                    other => return self.caller.fail(mark, format_args!("a take has {other:?}")),
                };
                Some(Task { attempt: attempt.into(), ..Task::default() })
            }
            Kind::Workflow if is_local => self.take_workflow_task().await,
            Kind::Workflow => {
                self.schedule_activity().await?;
                self.take_activity().await
            }
            _ => self.take_activity().await,
        }
    }

    /// Fails a task, so that its work runs again. Returns whether the task was certainly still its worker's.
    pub(super) async fn fail(&mut self, task: Task) -> Option<bool> {
        let Self { caller, mark, .. } = *self;
        let (namespace, task_token) = (NAMESPACE.to_owned(), task.token);
        let failure = Some(api::application_failure("as planned"));
        if let Kind::Job(session) = &mut self.kind {
            let (id, token) = (mark.to_owned(), Some(mark.to_owned()));
            let reset_attempts_started = caller.percent(50);
            let retry = Retry { id: id.clone(), reset_attempts_started, ..Retry::default() };
            let fail = Fail { id, token, no_retry: true, ..Fail::default() };
            session.must(mark, Operation::Fail(fail)).await?;
            caller.count("retries of writing jobs");
            session.must(mark, Operation::Retry(retry)).await.map(|_| true)
        } else if task.is_local {
            let cause = WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure.into();
            let request = RespondWorkflowTaskFailedRequest {
                namespace,
                task_token,
                cause,
                failure,
                ..Default::default()
            };
            caller.count("reruns of writing local activities");
            caller.may(mark, &request, Code::NotFound).await
        } else {
            let request = RespondActivityTaskFailedRequest {
                namespace,
                task_token,
                failure,
                ..Default::default()
            };
            let was_current = caller.may(mark, &request, Code::NotFound).await?;
            if caller.percent(50) {
                self.reset_activity().await?;
            }
            Some(was_current)
        }
    }

    pub(super) async fn reset_workflow(&self) -> Option<()> {
        let request = ResetWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution: parts::execution(self.mark, &self.run_id().await?),
            reason: String::from("as planned"),
            workflow_task_finish_event_id: FIRST_TASK_END,
            request_id: parts::request_id(),
            ..Default::default()
        };
        self.caller.count("resets of writing workflows");
        self.caller.must(self.mark, &request).await.map(drop)
    }

    async fn reset_activity(&self) -> Option<()> {
        let workflow_id = if matches!(self.kind, Kind::Workflow) { self.mark } else { "" };
        let request = ResetActivityExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_id: workflow_id.to_owned(),
            activity_id: self.mark.to_owned(),
            request_id: parts::request_id(),
            ..Default::default()
        };
        self.caller.count("resets of writing activities");
        // An earlier reset may still wait for the end of an attempt that no worker has got.
        self.caller.may(self.mark, &request, Code::FailedPrecondition).await.map(drop)
    }

    async fn take_workflow_task(&self) -> Option<Task> {
        let poll = PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_workflow(parts::queue(self.mark), self.caller.one_of(&["one", "other"]))
        };
        loop {
            let task = self.caller.must(self.mark, &poll).await?;
            if !task.task_token.is_empty() {
                let run_id = task.workflow_execution.unwrap_or_default().run_id;
                return Some(Task { token: task.task_token, is_local: true, run_id, attempt: 1 });
            }
        }
    }

    async fn take_activity(&self) -> Option<Task> {
        let poll = PollActivityTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_activity(self.mark, "worker")
        };
        loop {
            let task = self.caller.must(self.mark, &poll).await?;
            if !task.task_token.is_empty() {
                let run_id = task.workflow_execution.unwrap_or_default().run_id;
                let attempt = task.attempt.unsigned_abs().into();
                return Some(Task { token: task.task_token, is_local: false, run_id, attempt });
            }
        }
    }

    /// Does nothing if the workflow has its activity.
    async fn schedule_activity(&self) -> Option<()> {
        let Self { caller, mark, .. } = *self;
        let describe = DescribeWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            execution: parts::execution(mark, ""),
        };
        while caller.must(mark, &describe).await?.pending_activities.is_empty() {
            let token = self.take_workflow_task().await?.token;
            let schedule = parts::command(ScheduleActivityTaskCommandAttributes {
                retry_policy: Some(quick_retries()),
                ..parts::activity(mark, mark, None, TASK_TIME)
            });
            let request = RespondWorkflowTaskCompletedRequest {
                namespace: NAMESPACE.to_owned(),
                ..api::completion(token, vec![schedule])
            };
            caller.may(mark, &request, Code::NotFound).await?;
        }
        Some(())
    }
}
