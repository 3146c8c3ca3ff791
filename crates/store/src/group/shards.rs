//! Decides which batches are written: those of their shard's present epoch that contradict nothing.

use std::sync::Arc;

use hashbrown::{HashMap, HashSet};
use uuid::Uuid;

use crate::error::StoreError;
use crate::model::{Batch, ExecutionKey, Write};

/// The shards that this store writes. A clone shares them until one changes, which ordinary commits never cause.
#[derive(Debug, Clone, Default)]
pub struct Shards {
    all: Arc<HashMap<u32, Shard>>,
    /// The shards for which the present transaction opens an epoch, with their previous state.
    opened: Vec<(u32, Shard)>,
}

/// A shard in its present epoch.
#[derive(Debug, Clone, Default)]
struct Shard {
    epoch: u64,
    /// Why no more is written in this epoch: a transaction with a batch of this shard failed.
    broken: Option<StoreError>,
    /// The runs of refused batches of this epoch.
    refused: HashSet<Uuid>,
}

/// What is stored under a run id: the run's key and its last record.
type Stored<'a> = Option<(&'a ExecutionKey, u64)>;

impl Shards {
    /// Shards with these epochs.
    pub(crate) fn new(epochs: impl IntoIterator<Item = (u32, u64)>) -> Self {
        let shard = |(number, epoch)| (number, Shard { epoch, ..Shard::default() });
        Self { all: Arc::new(epochs.into_iter().map(shard).collect()), opened: Vec::new() }
    }

    pub fn has(&self, number: u32) -> bool {
        self.all.contains_key(&number)
    }

    /// Whether a batch of the shard's present epoch would be written.
    pub(crate) fn is_writable(&self, number: u32) -> bool {
        self.all.get(&number).is_some_and(|shard| shard.epoch > 0 && shard.broken.is_none())
    }

    /// Adds a shard that this node has taken, with its last epoch.
    pub fn add(&mut self, number: u32, epoch: u64) {
        Arc::make_mut(&mut self.all).insert(number, Shard { epoch, ..Shard::default() });
    }

    /// Removes a shard that this node gives away. Its batches are refused from now on.
    pub fn remove(&mut self, number: u32) {
        Arc::make_mut(&mut self.all).remove(&number);
    }

    /// Opens a new epoch and returns its number. It is final after [`end_transaction`](Self::end_transaction).
    pub fn open_epoch(&mut self, number: u32, last: Option<u64>) -> Result<u64, StoreError> {
        let shard = Arc::make_mut(&mut self.all).entry(number).or_default();
        if let Some(epoch) = last.filter(|last| *last != shard.epoch) {
            return Err(StoreError::Fenced { shard: number, epoch, current: shard.epoch });
        }
        let next = Shard { epoch: shard.epoch + 1, ..Shard::default() };
        self.opened.push((number, std::mem::replace(shard, next)));
        Ok(shard.epoch)
    }

    /// If the transaction is not durable, no caller learns about the epochs that it has opened, so they are taken back.
    pub fn end_transaction(&mut self, is_durable: bool) {
        for (number, before) in self.opened.drain(..).rev().filter(|_| !is_durable) {
            Arc::make_mut(&mut self.all).insert(number, before);
        }
    }

    /// Refuses a batch of another epoch, and one that contradicts what is stored.
    pub fn admit<'a>(
        &mut self,
        batch: &'a Batch,
        stored: impl Fn(Uuid) -> Stored<'a>,
    ) -> Result<(), StoreError> {
        self.check_shard(batch)?;
        let checked = self.check_refused(batch).and_then(|()| check_writes(batch, stored));
        checked.inspect_err(|refusal| self.fail(batch, refusal))
    }

    /// Whether [`admit`](Self::admit) would take the batch. This changes nothing.
    pub(crate) fn would_admit<'a>(
        &self,
        batch: &'a Batch,
        stored: impl Fn(Uuid) -> Stored<'a>,
    ) -> bool {
        self.check_shard(batch).is_ok()
            && self.check_refused(batch).is_ok()
            && check_writes(batch, stored).is_ok()
    }

    fn check_shard(&self, batch: &Batch) -> Result<(), StoreError> {
        let shard = self.all.get(&batch.shard);
        let current = shard.map_or(0, |shard| shard.epoch);
        let Some(shard) = shard.filter(|shard| shard.epoch == batch.epoch) else {
            return Err(StoreError::Fenced { shard: batch.shard, epoch: batch.epoch, current });
        };
        shard.broken.clone().map_or(Ok(()), Err)
    }

    fn check_refused(&self, batch: &Batch) -> Result<(), StoreError> {
        let Some(shard) = self.all.get(&batch.shard) else {
            unreachable!("shard {} is unknown, but has passed its check", batch.shard);
        };
        let mut run_ids = batch.writes.iter().map(|write| write.key.run_id);
        match run_ids.find(|run_id| shard.refused.contains(run_id)) {
            Some(refused) => Err(StoreError::conflict(refused, "an earlier write was refused")),
            None => Ok(()),
        }
    }

    /// Called when a batch was not written. Later batches must not be written either: after a conflict, those with the
    /// same runs; after a failure, all of the shard.
    pub fn fail(&mut self, batch: &Batch, error: &StoreError) {
        let shard = Arc::make_mut(&mut self.all)
            .get_mut(&batch.shard)
            .filter(|shard| shard.epoch == batch.epoch);
        match (shard, error) {
            (Some(shard), StoreError::Conflict { .. }) => {
                shard.refused.extend(batch.writes.iter().map(|write| write.key.run_id));
            }
            (Some(shard), _) => drop(shard.broken.get_or_insert_with(|| error.clone())),
            (None, _) => {}
        }
    }
}

/// Refuses a batch that contradicts what is stored.
pub(super) fn check_writes<'a>(
    batch: &'a Batch,
    stored: impl Fn(Uuid) -> Stored<'a>,
) -> Result<(), StoreError> {
    if let [write] = &batch.writes[..] {
        return check_write(write, stored(write.key.run_id)).map(drop);
    }
    // The runs after the writes so far.
    let mut staged = HashMap::new();
    for write in &batch.writes {
        let run_id = write.key.run_id;
        let found = staged.get(&run_id).copied().unwrap_or_else(|| stored(run_id));
        staged.insert(run_id, check_write(write, found)?.map(|last| (&write.key, last)));
    }
    Ok(())
}

impl Write {
    /// Whether it stores anything.
    pub(super) fn has_parts(&self) -> bool {
        self.record.is_some()
            || self.snapshot.is_some()
            || self.row.is_some()
            || self.wake_at.is_some()
            || !self.owned_rows.is_empty()
    }
}

/// The last record after this write, if the write is allowed.
fn check_write(write: &Write, stored: Stored<'_>) -> Result<Option<u64>, StoreError> {
    let refuse = |cause| Err(StoreError::conflict(write.key.run_id, cause));
    let parts = write.has_parts();
    if write.delete && parts {
        return refuse("a deletion with other parts");
    }
    if (write.delete || parts) && stored.is_some_and(|(key, _)| *key != write.key) {
        return refuse("the run has another key");
    }
    let last = stored.map(|(_, last)| last);
    if write.delete {
        return Ok(None);
    }
    if !parts {
        return Ok(last);
    }
    let next = match (&write.record, last) {
        (Some(record), None) if record.seq == 1 && write.row.is_some() => 1,
        (Some(record), None) if record.seq == 1 => return refuse("record 1 without a row"),
        (_, None) => return refuse("no such execution"),
        (Some(record), Some(last)) if record.seq == last + 1 => record.seq,
        (Some(_), Some(_)) => return refuse("not the next record"),
        (None, Some(last)) => last,
    };
    let snapshot = write.snapshot.as_ref();
    if snapshot.is_some_and(|snapshot| !(1..=next).contains(&snapshot.seq)) {
        return refuse("a snapshot of records that are not there");
    }
    Ok(Some(next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_is_shared_until_a_batch_fails() {
        let mut shards = Shards::new([(1, 7)]);
        let before = shards.clone();
        let batch = Batch { shard: 1, epoch: 7, writes: Vec::new(), audit: Vec::new() };
        shards.admit(&batch, |_| None).unwrap();
        shards.end_transaction(true);
        assert!(Arc::ptr_eq(&shards.all, &before.all));
        shards.fail(&batch, &StoreError::Closed);
        assert!(before.is_writable(1) && !shards.is_writable(1));
    }
}
