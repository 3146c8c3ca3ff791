//! Deletes runs: when a caller asks for it, or when their retention is over.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{Input, child_deleted, missing};
use store::{ExecutionKey, Write};
use uuid::Uuid;

use super::Shard;
use super::quarantine::Quarantined;
use crate::shard::CallError;
use crate::shard::answer::AnswerTo;
use crate::shard::cache::Tombstone;
use crate::shard::cache::cell::CommitId;
use crate::shard::commit::release::Release;
use crate::shard::counters::Counters;

impl Shard {
    /// Deletes a run. An open one is terminated first, and one that has messages to deliver is marked for deletion.
    pub(super) fn delete(
        &mut self,
        namespace: &Arc<Namespace>,
        run_id: Uuid,
        answer: AnswerTo<()>,
    ) {
        let cell = self.cache.cell_mut(run_id);
        let mut outcome = Ok(());
        let state = &cell.state;
        if state.is_open() || (state.has_messages() && !state.is_deleting()) {
            let (done, commit) = self.handle(namespace, run_id, Input::Delete);
            outcome = done.map(drop);
            self.after_step(run_id, commit);
        } else {
            self.remove_if_silent(run_id);
        }
        self.answer(self.last_commit(run_id), answer, outcome);
    }

    /// Deletes a closed run, unless it has messages to deliver.
    pub(super) fn remove_if_silent(&mut self, run_id: Uuid) {
        let cell = self.cache.cell(run_id);
        if cell.state.is_open() || cell.state.has_messages() {
            return;
        }
        let key = cell.key.clone();
        let missing = missing(key.kind, &key.id, Some(run_id));
        let commit = self.write_deletion(key);
        self.expiry.left_changed(run_id);
        let cell = self.cache.bury(run_id, Tombstone::Deleted(commit));
        self.refuse_waiting(cell.waiting, commit, &CallError::Rejected(missing));
    }

    /// Deletes a quarantined run without reading it. Only its journal says which executions wait for it to close, but the
    /// index names its parent, so the shard tells the parent.
    pub(super) fn delete_unread(&mut self, run: &Quarantined) -> CommitId {
        let key = &run.key;
        let commit = self.write_deletion(key.clone());
        self.expiry.left_changed(key.run_id);
        self.cache.put_tombstone(key, run.current, Tombstone::Deleted(commit));
        self.quarantine.remove(key.run_id);
        self.permits.forget(key.run_id);
        self.outside.matching.withdraw_all(key.run_id);
        if let Some(parent) = &run.parent {
            let tell = child_deleted(key.namespace, parent, &key.id);
            self.hold(commit, Release::Effects(key.clone(), vec![tell], None));
        }
        commit
    }

    pub(super) fn write_deletion(&mut self, key: ExecutionKey) -> CommitId {
        Counters::add(&self.counters.deletions, 1);
        let mut write = Write::new(key);
        write.delete = true;
        self.pipeline.write(write)
    }
}
