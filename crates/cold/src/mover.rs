//! The loop of each node that moves the closed runs of its shards, or recalls them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use bytes::Bytes;
use engine::Namespace;
use engine::execution::COLD_KINDS;
use engine::values::time::Timestamp;
use store::Store;
use tokio::time::sleep;
use uuid::Uuid;

use crate::failure::Failure;
use crate::new_pack::NewPack;
use crate::pack_index::before_all_at;
use crate::scan_plan::{Interval, ScanPlan};
use crate::source::{OwnShards, Source};
use crate::status::Witness;
use crate::{Cold, rules};

/// Between two checks of what is in memory.
pub(crate) const TICK: Duration = Duration::from_millis(250);
/// With the number of a shard, the key of the note that has its cursor.
const CURSOR: &str = "cold/cursor/";
const STORED_EVERY: Duration = Duration::from_secs(60);
/// Intervals that are further apart get packs of their own, because a pack is found by its close times.
const DISTANCE_MAX: Duration = Duration::from_secs(3600);

pub(crate) async fn run(cold: Arc<Cold>) {
    let mut mover = Mover::default();
    loop {
        if cold.host.is_recalling() {
            mover = Mover::default();
            lock(&cold.health).overdue_since = None;
            cold.recall_own_runs().await;
        }
        let round = match cold.settings.is_read_only {
            true => Ok(false),
            false => mover.round(&cold).await,
        };
        match round {
            Ok(true) => tokio::task::yield_now().await,
            Ok(false) => sleep(TICK).await,
            Err(failure) => sleep(cold.mover_fails(&failure)).await,
        }
    }
}

impl Cold {
    /// Returns the pause before the next attempt.
    pub(crate) fn mover_fails(&self, failure: &Failure) -> Duration {
        let failing = lock(&self.health).fail(Witness::Mover, failure, self.clock.now());
        rules::pause_after_failures(failing)
    }
}

#[derive(Default)]
struct Mover {
    shards: OwnShards,
    /// By namespace and division.
    plans: BTreeMap<(Uuid, Option<&'static str>), ScanPlan>,
    /// The earliest of the shards' cursors in the store.
    stored: Timestamp,
    stored_at: Timestamp,
    writes: u64,
}

impl Mover {
    /// Gives each scan plan a turn. Returns whether any had work.
    async fn round(&mut self, cold: &Cold) -> Result<bool, Failure> {
        self.follow_shards(cold).await?;
        let namespaces = if self.shards.0.is_empty() { Vec::new() } else { cold.host.namespaces() };
        self.follow_namespaces(cold, &namespaces);
        let mut has_worked = false;
        for namespace in &namespaces {
            for division in COLD_KINDS.iter().map(|kind| kind.division()) {
                let Some(plan) = self.plans.get_mut(&(namespace.id, division)) else { continue };
                let source = Source { namespace, division, shards: &self.shards };
                has_worked |= turn(cold, &source, plan).await;
            }
        }
        if !self.plans.values().any(ScanPlan::has_backlog) {
            lock(&cold.health).overdue_since = None;
        }
        if self.plans.values().all(|plan| plan.retry_at.is_none()) {
            lock(&cold.health).recover(Witness::Mover);
        }
        self.store_cursors(cold).await?;
        Ok(has_worked)
    }

    /// Begins anew when the node has got a shard.
    async fn follow_shards(&mut self, cold: &Cold) -> Result<(), Failure> {
        let shards = OwnShards(cold.host.shards());
        if !self.shards.has_all_of(&shards) {
            let notes = BTreeMap::from_iter(cold.tiered().meta_scan(CURSOR).await?);
            let cursor = |(shard, _): &(u32, _)| {
                let note = notes.get(&format!("{CURSOR}{shard}")).and_then(|it| it.first_chunk());
                note.map_or(Timestamp::MIN, |note| Timestamp(i64::from_be_bytes(*note)))
            };
            self.stored = shards.0.iter().map(cursor).min().unwrap_or(Timestamp::MIN);
            self.stored_at = cold.clock.now();
            self.plans.clear();
        }
        self.shards = shards;
        Ok(())
    }

    fn follow_namespaces(&mut self, cold: &Cold, namespaces: &[Arc<Namespace>]) {
        let writes = cold.writes();
        let has_written = std::mem::replace(&mut self.writes, writes) != writes;
        let (now, mut before) = (cold.clock.now(), std::mem::take(&mut self.plans));
        for namespace in namespaces {
            let Some(delay) = rules::delay(namespace, cold.settings.after) else { continue };
            for key in COLD_KINDS.iter().map(|kind| (namespace.id, kind.division())) {
                let plan = before.remove(&key).filter(|plan| plan.delay == delay);
                let mut plan = plan.unwrap_or_else(|| ScanPlan::new(delay, self.stored, now));
                if has_written {
                    plan.note_close(now);
                }
                plan.advance(now);
                self.plans.insert(key, plan);
            }
        }
    }

    async fn store_cursors(&mut self, cold: &Cold) -> Result<(), Failure> {
        let now = cold.clock.now();
        let progress = self.plans.values().map(ScanPlan::progress).min().unwrap_or(self.stored);
        if progress == self.stored || now.since(self.stored_at) < STORED_EVERY {
            return Ok(());
        }
        let value = Bytes::copy_from_slice(&progress.0.to_be_bytes());
        let note = |(shard, _): &(u32, _)| (format!("{CURSOR}{shard}"), Some(value.clone()));
        self.stored_at = now;
        cold.tiered().meta_put(self.shards.0.iter().map(note).collect()).await?;
        self.stored = progress;
        Ok(())
    }
}

/// Moves one pack at most. Returns whether the scan plan had work. After a failure, the other scan plans go on.
async fn turn(cold: &Cold, source: &Source<'_>, plan: &mut ScanPlan) -> bool {
    if plan.retry_at.is_some_and(|due| due > cold.clock.now()) {
        return false;
    }
    let mut taken = Vec::new();
    if let Err(failure) = fill_and_ship(cold, source, plan, &mut taken).await {
        let due = cold.clock.now().after(cold.mover_fails(&failure));
        taken.into_iter().for_each(|interval| plan.add(Interval { due, ..interval }));
        plan.retry_at = Some(due);
        return false;
    }
    plan.retry_at = plan.retry_at.filter(|_| taken.is_empty());
    if let Some(horizon) = plan.horizon_to_confirm() {
        match close_beyond(cold, source, horizon).await {
            Ok(None) => {}
            Ok(Some(closed)) => plan.note_close(closed),
            Err(_) => plan.note_close(cold.clock.now()),
        }
    }
    !taken.is_empty()
}

async fn fill_and_ship(
    cold: &Cold,
    source: &Source<'_>,
    plan: &mut ScanPlan,
    taken: &mut Vec<Interval>,
) -> Result<(), Failure> {
    let now = cold.clock.now();
    let Some(first) = plan.take(now, |_| true) else { return Ok(()) };
    let (mut next, mut rest) = (Some(first), None);
    let mut new_pack = NewPack::new(cold, source, plan.delay);
    while let Some(interval) = next.take() {
        taken.push(interval);
        rest = new_pack.fill(interval).await?;
        if rest.is_none() {
            next = plan.take(now, |interval| interval.distance(&first) <= DISTANCE_MAX);
        }
    }
    let stayed = new_pack.ship().await?;
    let now = cold.clock.now();
    stayed.into_iter().for_each(|closed| plan.stay(closed, now));
    rest.into_iter().for_each(|rest| plan.add(Interval { due: now, ..rest }));
    Ok(())
}

async fn close_beyond(
    cold: &Cold,
    source: &Source<'_>,
    horizon: Timestamp,
) -> Result<Option<Timestamp>, Failure> {
    let runs =
        cold.pack_index()?.0.closed(source.query(before_all_at(horizon.0), i64::MAX, 1)).await?;
    Ok(runs.first().and_then(|run| run.row.close_time).map(Timestamp))
}
