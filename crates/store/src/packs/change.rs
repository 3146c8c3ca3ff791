//! What the stores share of the writes of [`Packs`](super::Packs): how they are split into transactions, and which are refused.

use std::sync::Arc;

use hashbrown::HashSet;
use uuid::Uuid;

use super::{Cut, Pack, Recall};
use crate::StoreFuture;
use crate::error::StoreError;
use crate::group::Shards;
use crate::model::ExecutionKey;

/// The most work in one transaction, in bytes: some milliseconds, for which commits wait. A larger run is alone in its transaction.
const WORK_MAX: u64 = 1 << 20;
/// What the rows of a run and of a record count for, besides their content.
const RUN_WORK: u64 = 4 << 10;
const RECORD_WORK: u64 = 512;

/// One transaction. It decides by what the tables have, so no batch shares it.
#[derive(Debug)]
pub(crate) enum PackChange {
    Prepare,
    Put { pack: Pack, cuts: Vec<Cut> },
    Remove { id: Uuid, revision: u64 },
    Recall(Vec<Recall>),
}

/// Which cuts or recalls of a change were made. `None` if the row of the pack is refused.
pub(crate) type Made = Option<Vec<bool>>;

/// What a cut or a recall must know of a stored run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    /// The sequence numbers of its first and its last record.
    pub(crate) first: u64,
    pub(crate) last: u64,
    /// The pack that its first record names, if that is a pointer.
    pub(crate) pack: Option<Uuid>,
    /// Whether it is closed, and owns no rows.
    pub(crate) may_move: bool,
}

impl PackChange {
    /// The runs whose journals it changes.
    pub(crate) fn keys(&self) -> Vec<&ExecutionKey> {
        match self {
            Self::Put { cuts, .. } => cuts.iter().map(|cut| &cut.key).collect(),
            Self::Recall(recalls) => recalls.iter().map(|recall| &recall.key).collect(),
            Self::Prepare | Self::Remove { .. } => Vec::new(),
        }
    }

    /// Which cuts or recalls can be made. `extents` has an entry for each of the [`keys`](Self::keys).
    pub(crate) fn admit(&self, extents: &[Option<Extent>], shards: &Shards) -> Vec<bool> {
        let mut changed = HashSet::new();
        let admit = |(index, (key, extent)): (usize, (&ExecutionKey, &Option<Extent>))| {
            extent.is_some_and(|extent| self.fits(index, extent, shards))
                && changed.insert(key.run_id)
        };
        self.keys().into_iter().zip(extents).enumerate().map(admit).collect()
    }

    fn fits(&self, index: usize, run: Extent, shards: &Shards) -> bool {
        match self {
            Self::Put { pack, cuts } => {
                let Cut { shard, last, .. } = &cuts[index];
                let is_whole = (run.first, run.last, run.pack) == (1, *last, None);
                pack.state.takes_pointers()
                    && shards.is_writable(*shard)
                    && run.may_move
                    && is_whole
            }
            Self::Recall(recalls) => {
                let Recall { shard, pack, records, .. } = &recalls[index];
                shards.is_writable(*shard)
                    && (run.pack, run.first) == (Some(*pack), records.len() as u64)
            }
            Self::Prepare | Self::Remove { .. } => false,
        }
    }
}

/// The cuts or recalls that are admitted.
pub(crate) fn admitted<'a, T>(all: &'a [T], made: &[bool]) -> Vec<&'a T> {
    all.iter().zip(made).filter(|(_, is_made)| **is_made).map(|(one, _)| one).collect()
}

pub(crate) fn no_pack_index() -> StoreError {
    StoreError::unavailable("it has no pack index yet")
}

/// Hands changes to the writer of a store.
#[derive(Clone)]
pub(crate) struct PackWriter(Arc<dyn Fn(PackChange) -> StoreFuture<Made> + Send + Sync>);

impl PackWriter {
    pub(crate) fn new(
        queue: impl Fn(PackChange) -> StoreFuture<Made> + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(queue))
    }

    pub(crate) fn prepare(&self) -> StoreFuture<()> {
        let made = (self.0)(PackChange::Prepare);
        Box::pin(async move { made.await.map(drop) })
    }

    pub(crate) fn put(&self, pack: Pack) -> StoreFuture<bool> {
        let made = (self.0)(PackChange::Put { pack, cuts: Vec::new() });
        Box::pin(async move { Ok(made.await?.is_some()) })
    }

    pub(crate) fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool> {
        let made = (self.0)(PackChange::Remove { id, revision });
        Box::pin(async move { Ok(made.await?.is_some()) })
    }

    /// Each part changes the row. Otherwise somebody could find no pointer to the pack, and retire it, before a later part.
    pub(crate) fn cut(&self, mut pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Made> {
        let (queue, count) = (Arc::clone(&self.0), cuts.len());
        let size = pack.bytes / pack.runs.max(1);
        let mut parts =
            split(cuts, |cut| cut.last.saturating_mul(RECORD_WORK).saturating_add(size));
        let first =
            queue(PackChange::Put { pack: pack.clone(), cuts: parts.next().unwrap_or_default() });
        Box::pin(async move {
            let Some(mut made) = first.await? else { return Ok(None) };
            for cuts in parts {
                pack.revision += 1;
                let Some(more) = queue(PackChange::Put { pack: pack.clone(), cuts }).await? else {
                    break;
                };
                made.extend(more);
            }
            made.resize(count, false);
            Ok(Some(made))
        })
    }

    pub(crate) fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>> {
        let queue = Arc::clone(&self.0);
        let work = |recall: &Recall| -> u64 {
            recall.records.iter().map(|record| RECORD_WORK + record.len() as u64).sum()
        };
        let mut parts = split(recalls, work);
        let first = queue(PackChange::Recall(parts.next().unwrap_or_default()));
        Box::pin(async move {
            let mut made = first.await?.unwrap_or_default();
            for recalls in parts {
                made.extend(queue(PackChange::Recall(recalls)).await?.unwrap_or_default());
            }
            Ok(made)
        })
    }
}

/// Splits the changes of runs into those of each transaction.
fn split<T>(all: Vec<T>, work: impl Fn(&T) -> u64) -> std::vec::IntoIter<Vec<T>> {
    let (mut parts, mut sum) = (Vec::<Vec<T>>::new(), 0_u64);
    for one in all {
        let work = work(&one).saturating_add(RUN_WORK);
        sum = sum.saturating_add(work);
        match parts.last_mut() {
            Some(part) if sum <= WORK_MAX => part.push(one),
            _ => {
                parts.push(vec![one]);
                sum = work;
            }
        }
    }
    parts.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_run_is_alone_in_its_transaction() {
        let (half, large) = (WORK_MAX / 2 - RUN_WORK, u64::MAX);
        let parts = Vec::from_iter(split(vec![half, half, 0, large, large, 0, 0], |work| *work));
        assert_eq!(parts, [vec![half, half], vec![0], vec![large], vec![large], vec![0, 0]]);
    }
}
