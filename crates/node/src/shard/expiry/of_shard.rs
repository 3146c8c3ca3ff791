//! What one shard keeps for expiry.

use std::collections::VecDeque;

use engine::values::time::Timestamp;
use uuid::Uuid;

use super::news::Expiry;
use crate::shard::cache::cell::{Cell, CommitId};
use crate::shard::inbox::expired::Group;

pub(crate) struct ShardExpiry {
    shard: u32,
    task: Expiry,
    /// Runs to delete, because their retention is over.
    pub(crate) group: Option<Box<Group>>,
    /// The namespace and the close time of closed runs whose writes are not durable yet.
    closing: VecDeque<(CommitId, Uuid, Timestamp)>,
}

impl ShardExpiry {
    pub(crate) fn new(shard: u32, task: Expiry) -> Self {
        Self { shard, task, group: None, closing: VecDeque::new() }
    }

    /// Notes a run's last write. If the run is closed, the task learns of it once that is durable.
    pub(crate) fn written(&mut self, cell: &Cell) {
        if let Some(close_time) = cell.listed_close_time() {
            self.closing.push_back((cell.last_commit, cell.key.namespace, close_time));
        }
    }

    /// All commits up to this one are durable.
    pub(crate) fn durable(&mut self, durable: CommitId) {
        while let Some(&(commit, namespace, close_time)) = self.closing.front()
            && commit <= durable
        {
            self.closing.pop_front();
            self.task.closed(namespace, close_time);
        }
    }

    pub(crate) fn shard_opened(&self) {
        self.task.shard_opened(self.shard);
    }

    /// A closed run leaves memory, and has changed while it was there.
    pub(crate) fn left_changed(&self, run_id: Uuid) {
        self.task.left_changed(run_id);
    }

    /// Whether a run that is not in memory still is as the task's present round has read it.
    pub(crate) fn is_unchanged(&self, run_id: Uuid) -> bool {
        self.task.is_unchanged(self.shard, run_id)
    }
}
