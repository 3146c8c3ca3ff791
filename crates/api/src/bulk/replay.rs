//! Which runs a replay leaves out, so that each piece of work runs once (docs/reference/bulk-actions.md#replay).
//!
//! This gives the preview its count. If two replays race for a run, the bus refuses the second one.

use std::slice;

use engine::events::event_bus::read::{self, Lineage};
use engine::events::functions::event::INVOKED;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkTarget, FunctionRun, FunctionRunStatus, WorkState};

use super::selection::Selection;
use crate::WireError;
use crate::function::rerun::{comes_first, obstacle};
use crate::function::run_filter;

/// A function may invoke itself without an end. In a chain that has failed, the first parent already decides.
const ANCESTORS_MAX: usize = 16;

impl Selection {
    /// Removes the runs that a replay only takes with `force`. Returns them, each with the reason.
    pub(super) async fn leave_out(
        &self,
        runs: &mut Vec<FunctionRun>,
    ) -> Result<Vec<BulkTarget>, WireError> {
        if self.action.verb() != Verb::Replay || self.action.force || runs.is_empty() {
            return Ok(Vec::new());
        }
        // An index row of an earlier version does not name the event.
        for run in runs.iter_mut().filter(|run| run.event_id.is_empty()) {
            let whole = self.describe_run(&run.id).await?.unwrap_or_default();
            (run.event_id, run.event_name) = (whole.event_id, whole.event_name);
        }
        let (lineages, mut left_out) = (self.lineages(runs).await?, Vec::new());
        for (run, lineage) in std::mem::take(runs).into_iter().zip(lineages) {
            match self.why_left_out(&run, lineage).await? {
                Some(error) => {
                    left_out.push(BulkTarget { id: run.id, error, ..BulkTarget::default() })
                }
                None => runs.push(run),
            }
        }
        Ok(left_out)
    }

    /// As of the snapshot. After a crash, the action must find the runs that it has replayed, to count them.
    async fn why_left_out(
        &self,
        run: &FunctionRun,
        lineage: Lineage,
    ) -> Result<Option<String>, WireError> {
        let work = lineage.work_at(run, self.snapshot.time);
        let later = lineage.runs_after(&run.id, self.snapshot.time);
        let is_repeated = match work.state {
            _ if run.status() == FunctionRunStatus::Completed => !later.is_empty(),
            WorkState::Undone => self.selects_any(&later).await?,
            WorkState::Withdrawn => {
                return Ok(Some("The application has withdrawn its work.".to_owned()));
            }
            WorkState::Done => {
                return Ok(Some(format!("The run {} has done its work.", work.run_id)));
            }
            WorkState::Open | WorkState::Unspecified => true,
        };
        if is_repeated || run.event_name == INVOKED && self.is_invoked_again(lineage.first).await? {
            return Ok(Some("Another run repeats its work.".to_owned()));
        }
        if !self.action.from_failed_step {
            return Ok(None);
        }
        let last = self.describe_run(&work.run_id).await?.unwrap_or_default();
        obstacle(&self.calls.frontend, &self.calls.namespace, &last).await
    }

    /// Whether the action leaves out this run until a run that it has invoked has been continued.
    async fn postpones(&self, run: &FunctionRun) -> Result<bool, WireError> {
        let is_guarded = self.action.from_failed_step;
        Ok(is_guarded
            && comes_first(&self.calls.frontend, &self.calls.namespace, run).await?.is_some())
    }

    async fn lineages(&self, runs: &[FunctionRun]) -> Result<Vec<Lineage>, WireError> {
        let shards = &self.calls.frontend.node.shards;
        Ok(shards.read_bus(&self.calls.namespace, |found| read::lineages(runs, found)).await?)
    }

    /// Whether an ancestor of this run has run again or will, with a new invocation. Only the first run of a lineage knows its parent.
    async fn is_invoked_again(&self, mut id: String) -> Result<bool, WireError> {
        for _ in 0..ANCESTORS_MAX {
            let Some(parent) = self.parent_of(&id).await? else { break };
            let lineage = self.lineages(slice::from_ref(&parent)).await?.pop().unwrap_or_default();
            let is_withdrawn =
                lineage.work_at(&parent, self.snapshot.time).state == WorkState::Withdrawn;
            let invokes_again = match lineage.runs_after(&parent.id, self.snapshot.time).first() {
                None => !is_withdrawn && self.selects(&parent) && !self.postpones(&parent).await?,
                Some(latest) => !self.keeps_result(latest, &id).await?,
            };
            if invokes_again {
                return Ok(true);
            }
            id = lineage.first;
        }
        Ok(false)
    }

    async fn parent_of(&self, id: &str) -> Result<Option<FunctionRun>, WireError> {
        match self.describe_run(id).await?.filter(|run| !run.parent_run_id.is_empty()) {
            Some(run) => self.describe_run(&run.parent_run_id).await,
            None => Ok(None),
        }
    }

    /// Whether a rerun has begun after the step that had invoked `child`.
    async fn keeps_result(&self, rerun: &str, child: &str) -> Result<bool, WireError> {
        let steps = self.describe_run(rerun).await?.unwrap_or_default().steps;
        Ok(steps.iter().any(|step| step.is_kept && step.source_id == child))
    }

    async fn selects_any(&self, ids: &[String]) -> Result<bool, WireError> {
        for id in ids {
            if self.describe_run(id).await?.is_some_and(|run| self.selects(&run)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the action matches this whole run, and can replay it.
    fn selects(&self, run: &FunctionRun) -> bool {
        let (action, node) = (&self.action, &self.calls.frontend.node);
        let catalog = node.functions.apps.catalogs.of(self.calls.namespace.id);
        let closed = run.close_time.as_ref().map(Timestamp::from_proto);
        !run.is_endpoint
            && catalog.function(&run.function_id).is_some()
            && (action.function_id.is_empty() || action.function_id == run.function_id)
            && run.status == action.run_status
            && closed.is_some_and(|closed| self.snapshot.covers(closed))
            && self.allows_id(&run.id)
            && run_filter::matches(&self.pinned_filter(), run)
    }
}
