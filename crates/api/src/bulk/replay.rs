//! Which runs a replay leaves out, so that each piece of work runs once (docs/reference/bulk-actions.md#replay).
//!
//! This gives the preview its count. If two replays race for a run, the bus refuses the second one.

use std::slice;

use engine::events::event_bus::read::{self, Lineage};
use engine::events::functions::event::INVOKED;
use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{FunctionRun, ListFunctionRunsRequest, WorkFilter};
use text::search::Needle;

use super::selection::Selection;
use crate::WireError;

/// A function may invoke itself without an end. In a chain that has failed, the first parent already decides.
const ANCESTORS_MAX: usize = 16;

impl Selection {
    /// Removes the runs whose work another run does. Returns their number.
    pub(super) async fn leave_out_replayed(
        &self,
        runs: &mut Vec<FunctionRun>,
    ) -> Result<i64, WireError> {
        if self.action.verb() != Verb::Replay || self.action.force || runs.is_empty() {
            return Ok(0);
        }
        // An index row of an earlier version does not name the event.
        for run in runs.iter_mut().filter(|run| run.event_id.is_empty()) {
            let whole = self.describe_run(&run.id).await?.unwrap_or_default();
            (run.event_id, run.event_name) = (whole.event_id, whole.event_name);
        }
        let (lineages, mut left_out) = (self.lineages(runs).await?, 0);
        for (run, lineage) in std::mem::take(runs).into_iter().zip(lineages) {
            let is_invoked = run.event_name == INVOKED;
            if !self.was_latest(&run, &lineage)
                || is_invoked && self.is_invoked_again(lineage.first).await?
            {
                left_out += 1;
            } else {
                runs.push(run);
            }
        }
        Ok(left_out)
    }

    async fn lineages(&self, runs: &[FunctionRun]) -> Result<Vec<Lineage>, WireError> {
        let shards = &self.calls.frontend.node.shards;
        let stored =
            shards.read_bus(&self.calls.namespace, |found| read::lineages(runs, found)).await?;
        let alone =
            |id: &String| Lineage { first: id.clone(), latest: id.clone(), ..Lineage::default() };
        Ok(runs.iter().zip(stored).map(|(run, it)| it.unwrap_or_else(|| alone(&run.id))).collect())
    }

    /// As of the snapshot. After a crash, the action must find the runs that it has replayed, to count them.
    fn was_latest(&self, run: &FunctionRun, lineage: &Lineage) -> bool {
        lineage.latest == run.id || lineage.previous == run.id && lineage.time > self.snapshot.time
    }

    /// Whether an ancestor of this run has run again or will, with a new invocation. Only the first run of a lineage knows its parent.
    async fn is_invoked_again(&self, mut id: String) -> Result<bool, WireError> {
        for _ in 0..ANCESTORS_MAX {
            let Some(parent) = self.parent_of(&id).await? else { break };
            let lineage = self.lineages(slice::from_ref(&parent)).await?.pop().unwrap_or_default();
            let invokes_again = match self.was_latest(&parent, &lineage) {
                true => self.selects(&parent).await?,
                false => !self.keeps_result(&lineage.latest, &id).await?,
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

    /// Whether the action matches this run, and can replay it.
    async fn selects(&self, run: &FunctionRun) -> Result<bool, WireError> {
        let catalog = self.calls.frontend.node.functions.apps.catalogs.of(self.calls.namespace.id);
        let can_run = !run.is_endpoint && catalog.function(&run.function_id).is_some();
        let filter = self.pinned_filter();
        if !can_run || !self.allows_id(&run.id) || !Needle::new(&filter.id).is_in(&run.id) {
            return Ok(false);
        }
        let filter = Some(WorkFilter { id: run.id.clone(), ..filter });
        let request = ListFunctionRunsRequest { filter, ..self.list_request(1) };
        Ok(!self.calls.call(request).await?.runs.is_empty())
    }
}
