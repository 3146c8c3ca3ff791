//! Queries of workflows: the shard finds out where a query must go, and keeps the one that waits for a workflow task.

use std::sync::Arc;

use bytes::Bytes;
use engine::Namespace;
use engine::execution::{Execution, Kind};
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use engine::workflows::workflow::query::{QueryTask, Route};
use engine::workflows::workflow_stream;
use proto::temporal::api::query::v1::WorkflowQuery;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::answer::QueryAnswer;
use super::call::{Call, QueryCall};
use super::cell::{BufferedQuery, CommitId};
use super::history::TaskHistoryPlan;
use super::shard::Shard;
use super::shards::{Shards, target};
use super::{CallError, TaskHistory};

impl Shards {
    /// Routes a query. If it goes with a workflow task, this waits for the answer.
    pub async fn query(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: &Arc<str>,
        run_id: Option<Uuid>,
        query: WorkflowQuery,
        reject_condition: i32,
        deadline: Timestamp,
    ) -> Result<QueryAnswer, CallError> {
        let (answer, receiver) = oneshot::channel();
        let id = Uuid::new_v4().to_string();
        let call = QueryCall { id, query, reject_condition, deadline, answer };
        self.send(
            target(namespace, Kind::Workflow, Arc::clone(workflow_id), run_id),
            Call::Query(Box::new(call)),
        );
        match self.receive(receiver).await {
            Err(CallError::Rejected(Rejection::NeedsJournal)) => {}
            routed => return routed,
        }
        let route = move |whole: &Execution| {
            let route = whole.route_query(reject_condition, deadline, false);
            route.map(|route| answer_for(whole.run_id(), route))
        };
        let id = Arc::clone(workflow_id);
        Ok(self.read_execution(namespace, Kind::Workflow, id, run_id, route).await??)
    }

    /// What goes out with a query task, and its history.
    pub async fn query_task(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: &Arc<str>,
        run_id: Uuid,
        sticky: bool,
    ) -> Result<(QueryTask, TaskHistory), CallError> {
        let (id, run_id) = (|| Arc::clone(workflow_id), Some(run_id));
        let task = move |whole: &Execution| whole.query_task(sticky);
        let task = self.read_execution(namespace, Kind::Workflow, id(), run_id, task).await??;
        let (from, to) = (task.history_from, task.history_to);
        let target = target(namespace, Kind::Workflow, id(), run_id);
        let plan = self.look(target, move |cell| TaskHistoryPlan::of(cell, from, to, Bytes::new()));
        Ok((task, plan.await?.complete(self.store()).await?))
    }
}

/// The answer to a caller whose query the shard does not keep.
fn answer_for(run_id: Uuid, route: Route) -> QueryAnswer {
    match route {
        Route::Rejected(status) => QueryAnswer::Rejected(status),
        Route::Direct(direct) => QueryAnswer::Direct(run_id, direct),
        Route::WithWorkflowTask => QueryAnswer::Unanswered,
    }
}

impl Shard {
    /// Routes a query, or keeps it for the next workflow task.
    pub(super) fn query(&mut self, run_id: Uuid, call: QueryCall) {
        let QueryCall { id, query, reject_condition, deadline, answer } = call;
        let Some(cell) = self.cache.get_mut(run_id) else {
            return;
        };
        let waiting = cell.waiting.as_ref().and_then(|waiting| waiting.query.as_ref());
        // The poll of a stream's follower makes room for any other query. The follower asks again.
        let is_poll = |query: &WorkflowQuery| query.query_type == workflow_stream::POLL;
        let stays = |waiting: &BufferedQuery| !is_poll(&waiting.query) || is_poll(&query);
        let one_waits = waiting.is_some_and(|it| !it.answer.is_closed() && stays(it));
        cell.state.note_lost_commits(self.lost_commits.at());
        let routed = match cell.state.route_query(reject_condition, deadline, one_waits) {
            Ok(Route::WithWorkflowTask) => {
                cell.waiting_mut().query = Some(BufferedQuery { id, query, answer });
                return;
            }
            Ok(route) => Ok(answer_for(run_id, route)),
            Err(rejection) => Err(CallError::Rejected(rejection)),
        };
        let commit = cell.last_commit;
        self.answer(commit, answer, routed);
    }

    /// Has the caller of the query that waits for a workflow task ask again, because no such task will bring it.
    pub(super) fn return_query(&mut self, run_id: Uuid, commit: CommitId) {
        let waiting = self.cache.get_mut(run_id).and_then(|cell| cell.waiting.as_mut());
        if let Some(query) = waiting.and_then(|waiting| waiting.query.take()) {
            self.answer(commit, query.answer, Ok(QueryAnswer::Unanswered));
        }
    }
}
