//! The workers of a schedule. The id of a workflow or a job decides whether it fails.

use std::ops::Range;

use client::parts;
use proto::steadfast::api::v1::{PollJobsRequest, ProcessJobsRequest};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Complete, Fail, Operation, Take, outcome};
use proto::temporal::api::command::v1::{
    Command, ContinueAsNewWorkflowExecutionCommandAttributes,
    FailWorkflowExecutionCommandAttributes,
};
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;

use super::sdk::Sdk;
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

/// After this time, a task or a job that was lost on its way goes to a worker again.
pub(super) const LOCK_TIME: Millis = 3_000;
pub(super) const ERROR: &str = "as planned";

pub(super) struct Attempt {
    pub(super) id: String,
    pub(super) time: Range<Millis>,
    /// The server has acknowledged its report.
    pub(super) is_accepted: bool,
}

#[derive(Clone)]
pub(super) struct Worker {
    pub(super) sdk: Sdk,
    pub(super) queue: &'static str,
    pub(super) attempts: Shared<Vec<Attempt>>,
}

pub(super) fn fails(id: &str) -> bool {
    id.bytes().map(u32::from).sum::<u32>().is_multiple_of(3)
}

/// The first run of a canceled action continues as new. The next one must have the request, too, and then does the work.
fn answer_cancel(id: &str, events: &[HistoryEvent]) -> Option<Command> {
    let is_canceled = events
        .iter()
        .any(|event| event.event_type() == EventType::WorkflowExecutionCancelRequested);
    let Some(A::WorkflowExecutionStartedEventAttributes(start)) = &events.first()?.attributes
    else {
        return None;
    };
    if start.continued_execution_run_id.is_empty() {
        return is_canceled
            .then(|| parts::command(ContinueAsNewWorkflowExecutionCommandAttributes::default()));
    }
    trace::count("canceled actions that have continued as new");
    if !is_canceled {
        trace::problem(format_args!("{id}: its second run does not know of the cancellation"));
    }
    None
}

impl Worker {
    /// Only returns after a problem.
    pub(super) async fn run(self, takes_jobs: bool) -> Option<()> {
        loop {
            match takes_jobs {
                true => self.run_job().await?,
                false => self.run_workflow().await?,
            }
        }
    }

    async fn run_workflow(&self) -> Option<()> {
        let poll = workloads::api::poll_workflow(parts::queue(self.queue), "worker");
        let task = self.sdk.must(self.queue, &poll).await?;
        let Some(id) = task.workflow_execution.map(|it| it.workflow_id) else { return Some(()) };
        let events = task.history.unwrap_or_default().events;
        if let Some(command) = answer_cancel(&id, &events) {
            let request = workloads::api::completion(task.task_token, vec![command]);
            // The task may have timed out, or a new event may prevent the close.
            drop(self.sdk.call(&id, &request).await);
            return Some(());
        }
        let attempt = self.work(&id).await;
        let failure = Some(workloads::api::application_failure(ERROR));
        let end = match fails(&id) {
            true => parts::command(FailWorkflowExecutionCommandAttributes { failure }),
            false => parts::complete(None),
        };
        let answer =
            self.sdk.call(&id, &workloads::api::completion(task.task_token, vec![end])).await;
        self.attempts.lock()[attempt].is_accepted = answer.is_ok();
        Some(())
    }

    async fn run_job(&self) -> Option<()> {
        let (namespace, token) = (|| self.sdk.namespace.clone(), parts::request_id());
        let take = Take {
            token: token.clone(),
            lock_ms: LOCK_TIME,
            wait_ms: 20_000,
            stalled_max: Some(u32::MAX),
            ..Take::default()
        };
        let poll = PollJobsRequest { namespace: namespace(), batch: self.batch(Kind::Take(take)) };
        let job = match self.sdk.must(self.queue, &poll).await?.outcomes.pop()?.kind {
            Some(outcome::Kind::Taken(mut taken)) => taken.jobs.pop(),
            _ => None,
        };
        let Some(job) = job else {
            sleep(100).await;
            return Some(());
        };
        let attempt = self.work(&job.id).await;
        let (id, token) = (job.id.clone(), Some(token));
        let end = match fails(&id) {
            true => Kind::Fail(Fail { id, token, error: ERROR.to_owned(), ..Fail::default() }),
            false => Kind::Complete(Complete { id, token, ..Complete::default() }),
        };
        let report = ProcessJobsRequest { namespace: namespace(), batch: self.batch(end) };
        let answer = self.sdk.must(&job.id, &report).await?.outcomes.pop()?.kind;
        self.attempts.lock()[attempt].is_accepted = matches!(answer, Some(outcome::Kind::Ended(_)));
        Some(())
    }

    /// Returns the index of the attempt. Some attempts outlast the next due time.
    async fn work(&self, id: &str) -> usize {
        let began = scheduler::now();
        sleep(chance::one_of(&[5, 50, 400, 1_500])).await;
        let mut attempts = self.attempts.lock();
        attempts.push(Attempt {
            id: id.to_owned(),
            time: began..scheduler::now(),
            is_accepted: false,
        });
        attempts.len() - 1
    }

    fn batch(&self, kind: Kind) -> Option<Batch> {
        let operation =
            Operation { queue: self.queue.to_owned(), kind: Some(kind), ..Operation::default() };
        Some(Batch { operations: vec![operation], ..Batch::default() })
    }
}
