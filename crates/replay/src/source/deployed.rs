//! Asks the real server about the workers that are deployed. They know what no history says about the old code.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::enums::v1::TaskQueueType;
use proto::temporal::api::query::v1::WorkflowQuery;
use tokio::time::timeout;

use super::Server;
use crate::api;
use crate::history::Run;

const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ActivityWorkers {
    /// Only processes that also take the workflow tasks, and that the deploy therefore replaces.
    ThisProgram,
    Others,
    /// None has polled lately, or the server does not say.
    Unknown,
}

/// The deployed workers of one task queue. A check of files has none.
pub(crate) struct Deployed<'a> {
    server: Option<&'a Server>,
    /// `Some(false)` if a query has timed out before any was answered. No more are sent then.
    answers: Cell<Option<bool>>,
    /// By the task queue of the activities.
    activity_workers: RefCell<HashMap<String, ActivityWorkers>>,
}

impl<'a> Deployed<'a> {
    pub(crate) fn new(server: Option<&'a Server>) -> Self {
        Self { server, answers: Cell::default(), activity_workers: RefCell::default() }
    }

    /// `None` without an answer, and if the run has moved on since it was read.
    pub(crate) async fn query(&self, run: &Run, name: &str) -> Option<Payload> {
        let server = self.server.filter(|_| self.answers.get() != Some(false))?;
        let request = api::QueryWorkflowRequest {
            namespace: server.namespace.name.clone(),
            execution: Some(run.execution.clone()),
            query: Some(WorkflowQuery { query_type: name.to_owned(), ..Default::default() }),
            ..Default::default()
        };
        let Ok(answer) = timeout(QUERY_TIMEOUT, server.client.call(request)).await else {
            self.answers.set(self.answers.get().or(Some(false)));
            return None;
        };
        let payload = answer.ok()?.query_result?.payloads.pop()?;
        self.answers.set(Some(true));
        (history_length(server, run).await? == run.events.last()?.event_id).then_some(payload)
    }

    /// Who takes the activities of one task queue, compared with those who take the workflow tasks of the other.
    pub(crate) async fn activity_workers(
        &self,
        of_activities: &str,
        of_runs: &str,
    ) -> ActivityWorkers {
        let Some(server) = self.server else { return ActivityWorkers::Unknown };
        if let Some(known) = self.activity_workers.borrow().get(of_activities) {
            return *known;
        }
        let activity_workers = pollers(server, of_activities, TaskQueueType::Activity).await;
        let workflow_workers = pollers(server, of_runs, TaskQueueType::Workflow).await;
        let workers = match activity_workers.zip(workflow_workers) {
            Some((all, own)) if !all.is_subset(&own) => ActivityWorkers::Others,
            Some((all, _)) if !all.is_empty() => ActivityWorkers::ThisProgram,
            _ => ActivityWorkers::Unknown,
        };
        self.activity_workers.borrow_mut().insert(of_activities.to_owned(), workers);
        workers
    }
}

/// The identities of the workers that have polled lately.
async fn pollers(server: &Server, queue: &str, kind: TaskQueueType) -> Option<BTreeSet<String>> {
    let request = api::DescribeTaskQueueRequest {
        namespace: server.namespace.name.clone(),
        task_queue: client::parts::queue(queue),
        task_queue_type: kind.into(),
        ..Default::default()
    };
    Some(server.call(request).await.ok()?.pollers.into_iter().map(|it| it.identity).collect())
}

async fn history_length(server: &Server, run: &Run) -> Option<i64> {
    let request = api::DescribeWorkflowExecutionRequest {
        namespace: server.namespace.name.clone(),
        execution: Some(run.execution.clone()),
    };
    Some(server.call(request).await.ok()?.workflow_execution_info?.history_length)
}
