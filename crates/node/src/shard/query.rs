//! Queries of workflows: the shard finds out where a query must go, and keeps the one that waits for a workflow task.

use engine::workflows::workflow::query::Route;
use uuid::Uuid;

use super::CallError;
use super::answer::QueryAnswer;
use super::call::QueryCall;
use super::cell::{BufferedQuery, CommitId};
use super::shard::Shard;

impl Shard {
    /// Routes a query, or keeps it for the next workflow task.
    pub(super) fn query(&mut self, run_id: Uuid, call: QueryCall) {
        let QueryCall { id, query, reject_condition, deadline, answer } = call;
        let Some(cell) = self.cache.get_mut(run_id) else {
            return;
        };
        let waiting = cell.waiting.as_ref().and_then(|waiting| waiting.query.as_ref());
        let one_waits = waiting.is_some_and(|query| !query.answer.is_closed());
        let routed = match cell.state.route_query(reject_condition, deadline, one_waits) {
            Ok(Route::WithWorkflowTask) => {
                cell.waiting_mut().query = Some(BufferedQuery { id, query, answer });
                return;
            }
            Ok(Route::Rejected(status)) => Ok(QueryAnswer::Rejected(status)),
            Ok(Route::Direct(direct)) => Ok(QueryAnswer::Direct(run_id, direct)),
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
