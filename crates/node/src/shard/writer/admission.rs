//! A run enters memory only with a share of the budget (docs/internals/memory.md#loads).
//!
//! A run's size is known only after the store has read it. If the budget has no room then, the
//! shard discards the data, waits for that many bytes, and reads again. The run holds the share
//! until the work for which it was loaded is done.

use std::sync::Arc;

use base::memory_budget::{MemoryBudget, Need, SMALL_MAX, Size, Urgency, Use};
use chunks::View;
use engine::execution::{Kind, RowAnswer};
use prost::Message as _;
use store::{FoundRows, Loaded, StoreFuture};
use uuid::Uuid;

use super::Shard;
use crate::shard::cache::cell::{CommitId, When};
use crate::shard::commit::release::Release;
use crate::shard::inbox::call::{Call, Target};
use crate::shard::wake_ups::Note;

/// The estimated bytes of a cached run, not counting its records.
const RUN_BYTES: usize = 4 << 10;

/// The peak bytes needed to fold a journal: all stored parts plus the largest expanded part,
/// because the fold expands one envelope at a time.
pub(super) fn bytes_to_fold(stored: &Loaded) -> usize {
    let snapshot = stored.snapshot.iter().map(|snapshot| &snapshot.bytes);
    let parts = snapshot.chain(stored.records.iter().map(|(_, bytes)| bytes));
    let expanded = parts.clone().map(|part| chunks::size_of(part, View::Lean)).max();
    RUN_BYTES + parts.map(|part| part.len()).sum::<usize>() + expanded.unwrap_or(0)
}

pub(super) fn need_of_load(target: &Target, urgency: Urgency, bytes: usize) -> Need {
    // A function run keeps its share until the event bus answers it. With a class of their own,
    // these runs cannot use up the reserve from which the bus and all workflows are loaded.
    let is_function_run = target.kind == Kind::FunctionRun.number();
    let what = if is_function_run { Use::FunctionLoads } else { Use::Loads };
    Need { what, urgency, namespace: Some(target.namespace.id), bytes }
}

/// Delays the result of a read with large rows until the budget has room to send them. Such rows,
/// for example the data of a job, go into a response soon after their owner gets them.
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
    /// Charges a large answer to the memory budget until its commit is durable. From then on, the
    /// client's connection accounts for it.
    pub(super) fn count_until_durable(&mut self, commit: CommitId, answer: &RowAnswer) {
        let RowAnswer::Jobs(outcomes) = answer else { return };
        let bytes = outcomes.iter().map(|outcome| outcome.encoded_len()).sum();
        if bytes > SMALL_MAX {
            self.hold(commit, Release::Memory(self.budget.count_moving(bytes)));
        }
    }

    /// Parks a call until the budget grants `bytes` for its run, and then loads the run again.
    pub(super) fn await_memory(&mut self, target: Target, call: Call, bytes: usize) {
        // Move the wake-up of a large run to a separate queue (lane), so that it does not block the
        // small runs behind it.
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

    /// Releases the memory reserved for a run's load once its last commit is durable. A run that
    /// cannot be evicted yet keeps the share, which applies backpressure to further loads.
    pub(super) fn end_load(&mut self, run_id: Uuid) {
        let Some(cell) = self.cache.get_mut(run_id).filter(|cell| cell.load_share.is_some()) else {
            return;
        };
        // A run that awaits the bus has grown by its requests, such as the events for its end.
        if !cell.satisfies(When::BusAnswered) {
            return cell.load_share.iter_mut().for_each(|share| share.resize(cell.weight));
        }
        let is_due = cell.armed.is_some_and(|at| at <= self.clock.now());
        // Only workflows keep the share for volatile state. A function run's calls have shares of
        // their own, and a row owner stays cached for as long as it has requests.
        let is_needed = is_due || cell.state.kind() == Kind::Workflow && cell.state.is_volatile();
        if let Some(share) = cell.load_share.take_if(|_| !is_needed) {
            let commit = cell.last_commit;
            self.hold(commit, Release::Memory(share));
        }
    }
}
