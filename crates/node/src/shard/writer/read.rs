//! Reads the state of a run for a caller, now or when it meets a condition.

use uuid::Uuid;

use super::Shard;
use crate::shard::cache::cell::{StateRead, When};
use crate::shard::commit::release::Release;

impl Shard {
    /// Reads a state. The answer goes out once what was seen is durable.
    pub(super) fn read(&mut self, run_id: Uuid, mut read: Box<dyn StateRead>) {
        let cell = self.cache.cell_mut(run_id);
        read.read(cell);
        let commit = cell.last_commit;
        self.hold(commit, Release::Answer(read, Ok(())));
    }

    /// Reads a state as soon as it meets a condition.
    pub(super) fn read_when(&mut self, run_id: Uuid, when: When, read: Box<dyn StateRead>) {
        let cell = self.cache.cell_mut(run_id);
        if cell.satisfies(when) {
            self.read(run_id, read);
        } else {
            cell.waiting_mut().readers.push((when, read));
        }
    }
}
