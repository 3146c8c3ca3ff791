//! The runs that have lost an acknowledged batch.
//!
//! Their shard does not know that, so its later batches build on the lost one. The numbers of records cannot show this, because
//! job queues and event buses write rows without a record.

use hashbrown::HashSet;
use uuid::Uuid;

use crate::error::StoreError;
use crate::model::Batch;

/// By shard, epoch and run id. In a later epoch, the shard has read the run from the tables again.
#[derive(Default)]
pub(in crate::sqlite) struct Lost(HashSet<(u32, u64, Uuid)>);

impl Lost {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn add(&mut self, batch: &Batch) {
        self.0.extend(runs(batch));
    }

    /// # Errors
    /// A conflict, if the batch builds on a lost one.
    pub(in crate::sqlite) fn check(&self, batch: &Batch) -> Result<(), StoreError> {
        match runs(batch).find(|run| self.0.contains(run)) {
            Some((_, _, run_id)) => Err(StoreError::conflict(run_id, "an earlier write was lost")),
            None => Ok(()),
        }
    }
}

fn runs(batch: &Batch) -> impl Iterator<Item = (u32, u64, Uuid)> {
    batch.writes.iter().map(|write| (batch.shard, batch.epoch, write.key.run_id))
}
