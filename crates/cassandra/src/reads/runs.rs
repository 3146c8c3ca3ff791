//! Reads of one run. Each gets exactly one shard.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::{ExecutionKey, FoundRows, Loaded, RecordRange, RowQuery};
use uuid::Uuid;

use super::owners::{Kind, Request};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::{Result, unavailable};
use crate::layout::Run;
use crate::layout::keys::{self, Body};
use crate::node::Node;
use crate::shard::Shard;
use crate::tree::{Entry, KeyRange, Snapshot, after};

async fn find(tree: &Snapshot, key: &ExecutionKey) -> Result<Option<Run>> {
    Ok(tree.get_decoded::<Run>(keys::run(key.run_id)).await?.filter(|run| run.key == *key))
}

/// A run that another row of the tree names.
pub(crate) async fn named_run(tree: &Snapshot, run_id: Uuid) -> Result<Run> {
    let run = tree.get_decoded(keys::run(run_id)).await?;
    run.ok_or_else(|| {
        unavailable(format!("an index is damaged: it has the run {run_id}, which is missing"))
    })
}

pub(crate) async fn snapshot_of(tree: &Snapshot, run: &Run) -> Result<Option<store::Snapshot>> {
    if run.snapshot_seq == 0 {
        return Ok(None);
    }
    Ok(tree
        .get(&run.body.snapshot())
        .await?
        .map(|bytes| store::Snapshot { seq: run.snapshot_seq, bytes }))
}

async fn records_in(tree: &Snapshot, rows: Vec<Entry>) -> Result<Vec<(u64, Bytes)>> {
    let values = tree.values(&rows).await?;
    Ok(rows.iter().map(|row| u64::from_be_bytes(keys::suffix(&row.key))).zip(values).collect())
}

/// With the key of the id's mark.
#[derive(Serialize, Deserialize)]
pub(crate) struct Current(pub Bytes);

impl Request for Current {
    const KIND: Kind = Kind::Current;
    type Answer = Option<ExecutionKey>;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        let tree = &shards[0].tree;
        let Some(run_id) = tree.get_decoded(self.0.clone()).await? else { return Ok(None) };
        Ok(Some(named_run(tree, run_id).await?.key))
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Load(pub ExecutionKey);

impl Request for Load {
    const KIND: Kind = Kind::Load;
    type Answer = Option<Loaded>;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        let tree = &shards[0].tree;
        let Some(run) = find(tree, &self.0).await? else { return Ok(None) };
        let snapshot = snapshot_of(tree, &run).await?;
        let rows = tree
            .scan(run.body.record(run.snapshot_seq + 1)..run.body.record(run.last + 1))
            .all()
            .await?;
        let records = records_in(tree, rows).await?;
        Ok(Some(Loaded {
            row: run.row_without_attributes(),
            key: run.key,
            snapshot,
            records,
            wake_at: run.wake_at,
        }))
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Records(pub ExecutionKey, pub RecordRange);

impl Request for Records {
    const KIND: Kind = Kind::Records;
    type Answer = Vec<(u64, Bytes)>;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        let (tree, Self(key, range)) = (&shards[0].tree, self);
        let Some(Run { body, .. }) = find(tree, key).await? else { return Ok(Vec::new()) };
        let mut scan = tree
            .scan(body.record(range.from)..after(&body.record(range.to)))
            .reversed_if(range.reverse);
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while rows.len() < range.count_max
            && let Some(row) = scan.next().await?
        {
            bytes += row.value_len();
            if bytes > range.bytes_max && !rows.is_empty() {
                break;
            }
            rows.push(row);
        }
        records_in(tree, rows).await
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct OwnedRows(pub ExecutionKey, pub RowQuery);

impl Request for OwnedRows {
    const KIND: Kind = Kind::OwnedRows;
    type Answer = FoundRows;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        let (tree, Self(key, query)) = (&shards[0].tree, self);
        let Some(Run { body, .. }) = find(tree, key).await? else {
            return Ok(vec![Vec::new(); query.ranges.len()]);
        };
        let ranges = Vec::from_iter(
            query.ranges.iter().map(|it| body.owned_row(&it.start)..body.owned_row(&it.end)),
        );
        concurrently(STATEMENTS, ranges.into_iter().map(|range| owned_rows(tree, range, query)))
            .await
    }
}

async fn owned_rows(
    tree: &Snapshot,
    range: KeyRange,
    query: &RowQuery,
) -> Result<Vec<(Bytes, Bytes)>> {
    let mut scan = tree.scan(range).reversed_if(query.reverse);
    let mut skipped = 0;
    while skipped < query.skip && scan.next().await?.is_some() {
        skipped += 1;
    }
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while rows.len() < query.count_max
        && bytes < query.bytes_max
        && let Some(row) = scan.next().await?
    {
        bytes += row.value_len();
        rows.push(row);
    }
    let values = tree.values(&rows).await?;
    Ok(rows
        .iter()
        .map(|row| Bytes::copy_from_slice(&row.key[Body::PREFIX_LEN..]))
        .zip(values)
        .collect())
}
