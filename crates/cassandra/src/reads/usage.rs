//! What takes the room: the bytes of one replica, before compression, and without what waits for compaction.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use store::usage::{self, Content, Share};
use store::{AuditEntry, ExecutionKey};

use super::owners::{Kind, Request, ask_all};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::Counter;
use crate::layout::keys::{Body, Tag};
use crate::node::Node;
use crate::shard::Shard;
use crate::tree::{Entry, KeyRange, Size, Snapshot, prefixed};

/// A range with more rows is estimated.
const SAMPLE_ROWS: usize = 512;

#[derive(Serialize, Deserialize)]
pub(crate) struct TotalBytes;

impl Request for TotalBytes {
    const KIND: Kind = Kind::Bytes;
    type Answer = u64;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<u64> {
        let all = prefixed(&[]);
        let sizes =
            concurrently(STATEMENTS, shards.iter().map(|shard| shard.tree.estimate(&all))).await?;
        Ok(sizes.into_iter().sum::<Size>().bytes)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Usage;

impl Request for Usage {
    const KIND: Kind = Kind::Usage;
    type Answer = Vec<Share>;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        Ok(added_up(
            concurrently(STATEMENTS, shards.iter().map(|shard| shares(&shard.tree))).await?,
        ))
    }
}

pub(crate) async fn usage(node: Arc<Node>) -> Result<usage::Usage> {
    let mut all = ask_all(&node, &Usage).await?;
    all.push(shares(&node.database.current_registry().await?).await?);
    Ok(usage::Usage { shares: added_up(all) })
}

fn added_up(shares: Vec<Vec<Share>>) -> Vec<Share> {
    let mut sums = BTreeMap::<_, Share>::new();
    for share in shares.into_iter().flatten() {
        let add = |sum: &mut Share| {
            sum.count += share.count;
            sum.bytes += share.bytes;
            sum.is_estimate |= share.is_estimate;
        };
        sums.entry((share.namespace, share.content.clone())).and_modify(add).or_insert(share);
    }
    sums.into_values().collect()
}

async fn shares(tree: &Snapshot) -> Result<Vec<Share>> {
    let mut shares = audit_shares(tree).await?;
    for row in tree.scan(Tag::Counter.all()).all().await? {
        let Counter { group, runs, bytes } = tree.decoded(&row).await?;
        let content = Content::Runs {
            division: group.division.as_deref().map(str::to_owned),
            is_open: group.is_open,
        };
        shares.push(Share {
            namespace: group.namespace,
            content,
            count: runs,
            bytes,
            is_estimate: false,
        });
    }
    for row in tree.scan(Tag::Owner.all()).all().await? {
        shares.extend(owned_shares(tree, Body::in_key(&row.key), tree.decoded(&row).await?).await?);
    }
    Ok(shares)
}

/// The last rows of a range, and the size of all.
async fn sample(tree: &Snapshot, range: KeyRange) -> Result<(Vec<Entry>, Size)> {
    let rows = tree.scan(range.clone()).reversed_if(true).take(SAMPLE_ROWS).await?;
    let size = if rows.len() < SAMPLE_ROWS {
        rows.iter().map(Entry::size).sum()
    } else {
        tree.estimate(&range).await?
    };
    Ok((rows, size))
}

async fn audit_shares(tree: &Snapshot) -> Result<Vec<Share>> {
    let (rows, size) = sample(tree, Tag::Audit.all()).await?;
    let mut shares = Vec::new();
    for (index, row) in (0..).zip(&rows) {
        let AuditEntry { namespace, .. } = tree.decoded(row).await?;
        // Each row stands for an equal part of all, give or take one.
        let count = (size.rows + index) / rows.len() as u64;
        let is_estimate = rows.len() == SAMPLE_ROWS;
        shares.push(Share {
            namespace,
            content: Content::Audit,
            count,
            bytes: count * row.size().bytes,
            is_estimate,
        });
    }
    Ok(shares)
}

async fn owned_shares(tree: &Snapshot, body: Body, owner: ExecutionKey) -> Result<Vec<Share>> {
    let mut rest = body.owned_row(&[0])..body.all().end;
    let mut shares = Vec::new();
    while let Some(row) = tree.scan(rest.clone()).next().await? {
        let tag = row.key[Body::PREFIX_LEN];
        let range = prefixed(&body.owned_row(&[tag]));
        rest.start = range.end.clone();
        let (sampled, Size { rows, bytes }) = sample(tree, range).await?;
        let content = Content::OwnedRows { kind: owner.kind, tag };
        shares.push(Share {
            namespace: owner.namespace,
            content,
            count: rows,
            bytes,
            is_estimate: sampled.len() == SAMPLE_ROWS,
        });
    }
    Ok(shares)
}
