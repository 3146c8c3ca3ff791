//! Asks the real server about the workers that are deployed. They know what no history says about the old code.

use std::cell::Cell;
use std::time::Duration;

use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::query::v1::WorkflowQuery;
use tokio::time::timeout;

use super::Server;
use crate::api;
use crate::history::Run;

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The deployed workers of one task queue. A check of files has none.
pub(crate) struct Deployed<'a> {
    server: Option<&'a Server>,
    /// `Some(false)` if a query has timed out before any was answered. No more are sent then.
    answers: Cell<Option<bool>>,
}

impl<'a> Deployed<'a> {
    pub(crate) fn new(server: Option<&'a Server>) -> Self {
        Self { server, answers: Cell::default() }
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
}

async fn history_length(server: &Server, run: &Run) -> Option<i64> {
    let request = api::DescribeWorkflowExecutionRequest {
        namespace: server.namespace.name.clone(),
        execution: Some(run.execution.clone()),
    };
    Some(server.call(request).await.ok()?.workflow_execution_info?.history_length)
}
