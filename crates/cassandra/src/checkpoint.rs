//! The task that writes the overlays into pages and trims the log, beside the commits (docs/internals/cassandra.md#checkpoints).

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

use crate::concurrency::concurrently;
use crate::error::Result;
use crate::layout::keys::{self, Body, Tag};
use crate::log::{Checkpoint, Update};
use crate::node::{End, Node};
use crate::plant::{Fault, is_planted};
use crate::queues::Upkeep;
use crate::shard::Shard;
use crate::sync::lock;
use crate::tree::{Blob, Entry, PageId, Rewritten, Series, Snapshot, rewrite};

const SHARDS_AT_ONCE: usize = 4;
const FIRST_BACKOFF: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(16);

pub(crate) async fn run(node: Arc<Node>) {
    loop {
        wait_until_due(&node).await;
        let mut backoff = FIRST_BACKOFF;
        while let Err(error) = checkpoint(&node).await {
            let is_new = lock(&node.progress).failure.replace(error.clone()).is_none();
            if is_new && node.end.borrow().is_none() {
                tracing::warn!(%error, "a checkpoint has failed; it is repeated");
            }
            lock(&node.progress).failed_checkpoints += 1;
            sleep(backoff).await;
            backoff = BACKOFF_MAX.min(2 * backoff);
        }
        let mut progress = lock(&node.progress);
        progress.failure = None;
        progress.old_bytes = 0;
        progress.checkpoints += 1;
    }
}

async fn wait_until_due(node: &Node) {
    loop {
        let at = Instant::now() + node.database.tuning.checkpoint_interval;
        while timeout_at(at, node.checkpoint_due.notified()).await.is_ok() {
            if node.is_checkpoint_due() {
                return;
            }
        }
        if lock(&node.progress).is_dirty {
            return;
        }
    }
}

async fn checkpoint(node: &Arc<Node>) -> Result<()> {
    abandon_unfinished(node).await?;
    let (position, shards) = node.upkeep(Upkeep::BeginCheckpoint).await?;
    let written = shards.into_iter().map(|(shard, series)| write_shard(node, shard, series));
    let (updates, replaced): (_, Vec<_>) =
        concurrently(SHARDS_AT_ONCE, written).await?.into_iter().flatten().unzip();
    let end = node.upkeep(|reply| Upkeep::Commit(updates, reply)).await?;
    node.database.pages.evict(&replaced.concat());
    trim(node, position, end).await
}

/// Turns the pages of checkpoints that have failed, here or on an earlier owner, into garbage.
async fn abandon_unfinished(node: &Arc<Node>) -> Result<()> {
    for shard in node.all_shards() {
        for row in shard.tree.scan(Tag::Unfinished.all()).all().await? {
            let pages = node.database.pages.probe(Uuid::from_bytes(keys::suffix(&row.key))).await?;
            let changes =
                keys::garbage(&pages).into_iter().chain([Entry::delete(row.key)]).collect();
            node.commit_updates(vec![shard.update(changes)]).await?;
        }
    }
    Ok(())
}

/// Returns the end of the shard's checkpoint, and the pages that it replaces. `None` if the shard has moved.
async fn write_shard(
    node: &Node,
    mut shard: Shard,
    series: Uuid,
) -> Result<Option<(Update, Vec<PageId>)>> {
    if node.shard(shard.number).is_none_or(|now| now.tenure != shard.tenure) {
        return Ok(None);
    }
    let rows_max = node.database.tuning.checkpoint_bytes / 256;
    let deletions = sweep(&shard.tree, rows_max).await?;
    lock(&node.progress).is_dirty |= deletions.len() >= rows_max;
    shard.tree.apply(deletions);
    let writer = Series::new(&node.database.pages, series);
    let Rewritten { root, mut garbage } =
        rewrite(&writer, shard.tree.root, shard.tree.changes()).await?;
    garbage.extend(shard.base_overlay.into_iter().flat_map(Blob::pages));
    let finished = Entry::delete(Tag::Unfinished.key(&[series.as_bytes()]));
    let changes = keys::garbage(&garbage).into_iter().chain([finished]).collect();
    Ok(Some((Update { checkpoint: Some(Checkpoint::End(root)), ..shard.update(changes) }, garbage)))
}

/// Deletions for the bodies of deleted runs. A large one takes several checkpoints.
async fn sweep(tree: &Snapshot, rows_max: usize) -> Result<Vec<Entry>> {
    let mut deletions = Vec::new();
    let mut deleted = tree.scan(Tag::Deleted.all());
    while let Some(mark) = deleted.next().await? {
        let mut rows = tree.scan(Body::in_key(&mark.key).all());
        while let Some(row) = rows.next().await? {
            if deletions.len() >= rows_max {
                return Ok(deletions);
            }
            // The key itself would keep its page in memory.
            deletions.push(Entry::delete(row.key.to_vec().into()));
        }
        deletions.push(Entry::delete(mark.key));
    }
    Ok(deletions)
}

/// The checkpoint has begun with the entry at `position`, and ended with that at `end`.
async fn trim(node: &Node, position: u64, end: u64) -> Result<()> {
    assert!(position < end, "a checkpoint ends at {end}, but has begun at {position}");
    // A shard that is being handed over has missed the checkpoint, and needs the log until it has a new base.
    drop(node.database.in_time(node.lock_moves()).await?);
    node.log.set_first(position, end).await?;
    // A fencer that has sealed the log may have read the old position.
    if !is_planted(Fault::TrimWithoutSeal) && node.log.is_sealed().await? {
        return Err(node.end_as(End::Fenced));
    }
    let trimmed = lock(&node.progress).trimmed;
    assert!(trimmed <= position, "the log is trimmed to {trimmed}, behind its checkpoint");
    node.log.trim(trimmed..position).await?;
    lock(&node.progress).trimmed = position;
    Ok(())
}
