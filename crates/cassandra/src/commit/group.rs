//! Plans a group commit: which of the waiting work is admitted, and the one entry of the log that has all of it.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::join_all;
use store::backend::Shards;
use store::{AuditEntry, Batch, StoreError, Write};

use super::draft::Draft;
use crate::audit_rows::audit_rows;
use crate::codec::encode;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::keys::Tag;
use crate::layout::shard_of;
use crate::log::LogEntry;
use crate::node::Node;
use crate::notes::{self, NoteWrites};
use crate::queues::{Queued, Work};
use crate::sync::lock;
use crate::tree::Entry;

struct GroupCommit<'a> {
    admission: &'a mut Shards,
    /// A shard that cannot be read fails alone.
    drafts: BTreeMap<u32, Result<Draft>>,
    audit: BTreeMap<u32, Vec<AuditEntry>>,
    notes: BTreeMap<String, Option<Bytes>>,
}

/// Returns the entry, and what each caller is told once that is confirmed.
pub(super) async fn plan(
    node: &Node,
    admission: &mut Shards,
    queued: &[Queued<Work>],
) -> Result<(LogEntry, Vec<Result<u64>>)> {
    let drafts = read_drafts(node, queued).await;
    let mut group =
        GroupCommit { admission, drafts, audit: BTreeMap::new(), notes: BTreeMap::new() };
    let mut verdicts = Vec::new();
    for (work, _) in queued {
        verdicts.push(match work {
            Work::Commit(batch) => group.add_batch(batch).map(|()| 0),
            Work::OpenEpoch { shard, last } => group.open_epoch(*shard, *last).await,
            Work::Notes(writes) => group.add_notes(writes).map(|()| 0),
            Work::Audit { shard, entries } => group.add_audit(*shard, entries).map(|()| 0),
        });
    }
    Ok((group.finish(node).await?, verdicts))
}

async fn read_drafts(node: &Node, queued: &[Queued<Work>]) -> BTreeMap<u32, Result<Draft>> {
    let mut writes = BTreeMap::<u32, Vec<&Write>>::new();
    for (work, _) in queued {
        if let Work::Commit(Batch { shard, .. })
        | Work::OpenEpoch { shard, .. }
        | Work::Audit { shard, .. } = work
        {
            writes.entry(*shard).or_default();
        }
        if let Work::Commit(batch) = work {
            batch
                .writes
                .iter()
                .for_each(|write| writes.entry(shard_of(write.key.slot)).or_default().push(write));
        }
    }
    let position = lock(&node.progress).confirmed;
    let mut reads = Vec::new();
    for (number, writes) in writes {
        let Some(shard) = node.shard(number) else { continue };
        reads.push(async move { (number, Draft::read(shard, position, writes).await) });
    }
    join_all(reads).await.into_iter().collect()
}

impl GroupCommit<'_> {
    fn draft(&mut self, shard: u32, epoch: u64) -> Result<&mut Draft> {
        let draft =
            self.drafts.get_mut(&shard).ok_or(StoreError::Fenced { shard, epoch, current: 0 })?;
        draft.as_mut().map_err(|error| error.clone())
    }

    fn add_batch(&mut self, batch: &Batch) -> Result<()> {
        let shards = BTreeMap::from_iter(
            batch.writes.iter().map(|it| (it.key.run_id, shard_of(it.key.slot))),
        );
        let mut touched =
            batch.writes.iter().map(|write| shard_of(write.key.slot)).chain([batch.shard]);
        let readable = touched.try_for_each(|shard| self.draft(shard, batch.epoch).map(drop));
        readable.inspect_err(|error| self.admission.fail(batch, error))?;
        self.admission.admit(batch, |run_id| {
            let run = self.drafts.get(shards.get(&run_id)?)?.as_ref().ok()?.run(run_id)?;
            Some((&run.key, run.last))
        })?;
        for write in &batch.writes {
            self.draft(shard_of(write.key.slot), batch.epoch)?.apply(write);
        }
        self.add_audit(batch.shard, &batch.audit)
    }

    fn add_audit(&mut self, shard: u32, entries: &[AuditEntry]) -> Result<()> {
        self.draft(shard, 0)?;
        self.audit.entry(shard).or_default().extend_from_slice(entries);
        Ok(())
    }

    async fn open_epoch(&mut self, shard: u32, last: Option<u64>) -> Result<u64> {
        let key = Tag::Epoch.key(&[]);
        let tree = self.draft(shard, last.unwrap_or(0))?.shard.tree.clone();
        if !self.admission.has(shard) {
            self.admission.add(shard, tree.get_decoded(key.clone()).await?.unwrap_or(0));
        }
        let epoch = self.admission.open_epoch(shard, last)?;
        self.draft(shard, epoch)?.changes.push(Entry::put(key, encode(&epoch)));
        Ok(epoch)
    }

    fn add_notes(&mut self, writes: &[(String, Option<Bytes>)]) -> Result<()> {
        writes.iter().try_for_each(|(key, value)| notes::check_size(key, value.as_ref()))?;
        self.notes.extend(writes.iter().cloned());
        Ok(())
    }

    async fn finish(mut self, node: &Node) -> Result<LogEntry> {
        let updates = self.drafts.into_values().flatten().map(|draft| {
            let shard = draft.shard.clone();
            let audit = self.audit.remove(&shard.number).unwrap_or_default();
            async move {
                let mut changes = audit_rows(node, &shard.tree, audit).await?;
                changes.extend(draft.finish().await?);
                Ok(shard.update(changes))
            }
        });
        let mut updates = concurrently(STATEMENTS, updates).await?;
        updates.retain(|update| !update.changes.is_empty());
        let notes =
            NoteWrites::new(&*node.database.tables, self.notes, node.database.now()).await?;
        Ok(LogEntry { updates, notes })
    }
}
