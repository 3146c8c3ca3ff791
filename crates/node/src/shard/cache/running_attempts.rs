//! The attempts of activities that are with workers now, also those of workflows that have left the cache. Nothing is written
//! when a worker is killed, so only this list leads from a worker to its workflows. The same holds for the jobs that workflows wait for.

use std::sync::Arc;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use engine::explain::{Attempt, AwaitedJob};
use store::ExecutionKey;
use uuid::Uuid;

use super::cell::Cell;
use crate::shard::hash_slot::SHARD_COUNT;

/// Those of all shards. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RunningAttempts(Arc<[ShardAttempts]>);

/// Those of one shard, which alone changes them.
#[derive(Clone, Default)]
pub(crate) struct ShardAttempts(Arc<Mutex<ByRun>>);

type ByRun = HashMap<Uuid, (ExecutionKey, Vec<Attempt>, Vec<AwaitedJob>)>;

impl RunningAttempts {
    pub(crate) fn new() -> Self {
        Self((0..SHARD_COUNT).map(|_| ShardAttempts::default()).collect())
    }

    pub(crate) fn of_shard(&self, shard: u32) -> ShardAttempts {
        self.0[shard as usize].clone()
    }

    /// The workflows of a namespace with their attempts. These are copies, so that no shard waits for the caller.
    pub(crate) fn of_namespace(
        &self,
        namespace: Uuid,
    ) -> impl Iterator<Item = (ExecutionKey, Vec<Attempt>)> {
        self.0.iter().flat_map(move |shard| {
            let by_run = lock(&shard.0);
            by_run
                .values()
                .filter(|(key, attempts, _)| key.namespace == namespace && !attempts.is_empty())
                .map(|(key, attempts, _)| (key.clone(), attempts.clone()))
                .collect::<Vec<_>>()
        })
    }

    /// The jobs that the workflows of a namespace wait for, each with its workflow.
    pub(crate) fn awaited_jobs(&self, namespace: Uuid) -> Vec<(ExecutionKey, AwaitedJob)> {
        let mut all = Vec::new();
        for shard in self.0.iter() {
            for (key, _, jobs) in
                lock(&shard.0).values().filter(|(key, ..)| key.namespace == namespace)
            {
                all.extend(jobs.iter().map(|job| (key.clone(), job.clone())));
            }
        }
        all
    }
}

impl ShardAttempts {
    /// Notes the attempts of a run that was loaded or has changed.
    pub(crate) fn update(&self, cell: &Cell) {
        let Some(state) = cell.state.workflow() else { return };
        let (attempts, jobs) = (Attempt::running(state), AwaitedJob::of(state));
        if attempts.is_empty() && jobs.is_empty() {
            self.remove(cell.key.run_id);
        } else {
            lock(&self.0).insert(cell.key.run_id, (cell.key.clone(), attempts, jobs));
        }
    }

    pub(crate) fn remove(&self, run_id: Uuid) {
        lock(&self.0).remove(&run_id);
    }

    pub(crate) fn clear(&self) {
        lock(&self.0).clear();
    }
}
