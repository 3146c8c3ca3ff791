//! A run enters memory only with a share of the budget (docs/internals/memory.md#loads).
//!
//! Its size shows only when the store has read it. If there is no memory then, the shard drops what it has read, waits for that
//! much, and reads again. The share lasts as long as the reason for the load keeps the run in memory.

use std::sync::Arc;

use base::memory_budget::{MemoryBudget, Need, SMALL_MAX, Size, Urgency, Use};
use chunks::View;
use engine::execution::{Kind, RowAnswer};
use prost::Message as _;
use store::{FoundRows, Loaded, StoreFuture};
use uuid::Uuid;

use super::Shard;
use crate::shard::cache::cell::CommitId;
use crate::shard::commit::release::Release;
use crate::shard::inbox::call::{Call, Target};
use crate::shard::wake_ups::Note;

/// What a run takes besides its records.
const RUN_BYTES: usize = 4 << 10;

/// What the fold of a journal needs. It expands one envelope at a time.
pub(super) fn bytes_to_fold(stored: &Loaded) -> usize {
    let snapshot = stored.snapshot.iter().map(|snapshot| &snapshot.bytes);
    let parts = snapshot.chain(stored.records.iter().map(|(_, bytes)| bytes));
    let expanded = parts.clone().map(|part| chunks::size_of(part, View::Lean)).max();
    RUN_BYTES + parts.map(|part| part.len()).sum::<usize>() + expanded.unwrap_or(0)
}

pub(super) fn need_of_load(target: &Target, urgency: Urgency, bytes: usize) -> Need {
    Need { what: Use::Loads, urgency, namespace: Some(target.namespace.id), bytes }
}

/// A large row, such as the data of a job, soon goes into an answer. So its owner gets it only when there is memory for that.
pub(super) fn admit_rows(
    read: StoreFuture<Vec<FoundRows>>,
    budget: Arc<MemoryBudget>,
    namespace: Uuid,
) -> StoreFuture<Vec<FoundRows>> {
    Box::pin(async move {
        let found = read.await?;
        let sizes = found.iter().flatten().flatten().map(|(_, value)| value.len());
        let bytes = sizes.filter(|bytes| *bytes > SMALL_MAX).sum();
        if bytes > 0 {
            let _rows = budget.count(Use::Loads, Some(namespace), bytes);
            drop(budget.take(Need::to_send(Some(namespace), bytes)).await);
        }
        Ok(found)
    })
}

impl Shard {
    /// Counts a large answer while it waits for its commit. After that, its connection counts it.
    pub(super) fn count_until_durable(&mut self, commit: CommitId, answer: &RowAnswer) {
        let RowAnswer::Jobs(outcomes) = answer else { return };
        let bytes = outcomes.iter().map(|outcome| outcome.encoded_len()).sum();
        if bytes > SMALL_MAX {
            self.hold(commit, Release::Memory(self.budget.count_moving(bytes)));
        }
    }

    /// Has a call wait until there are so many bytes for its run.
    pub(super) fn await_memory(&mut self, target: Target, call: Call, bytes: usize) {
        // Large runs get a lane of their own, so the small ones behind them go on.
        if let (Call::WakeUp(Some(permit)), Some(run_id)) = (&call, target.run_id)
            && permit.bytes.is_none()
            && Size::of(bytes) == Size::Large
        {
            return self.outside.wake_ups.tell(Note::TooLarge(target.key(run_id), bytes));
        }
        let need = need_of_load(&target, call.urgency(), bytes);
        self.loads.begin_with_memory(&target, &self.budget, need);
        let is_parked = self.loads.park(target, call).is_none();
        assert!(is_parked, "a call waits for a load that is not under way");
    }

    /// Gives the share of a run's load back with its last commit, unless the run cannot leave memory yet. So runs that
    /// stay also stop further loads.
    pub(super) fn end_load(&mut self, run_id: Uuid) {
        let Some(cell) = self.cache.get_mut(run_id).filter(|cell| cell.load_share.is_some()) else {
            return;
        };
        let is_due = cell.armed.is_some_and(|at| at <= self.clock.now());
        // The calls of a function have shares of their own, and a row owner stays as long as it has requests.
        let is_needed = is_due || cell.state.kind() == Kind::Workflow && cell.state.is_volatile();
        if let Some(share) = cell.load_share.take_if(|_| !is_needed) {
            let commit = cell.last_commit;
            self.hold(commit, Release::Memory(share));
        }
    }
}
