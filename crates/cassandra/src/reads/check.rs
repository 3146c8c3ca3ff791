//! The self-check: each tree must have exactly the rows that follow from its runs.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use store::Check;

use super::owners::{Kind, Request};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::keys::{self, Body, Tag};
use crate::layout::{Counter, Run, index};
use crate::node::Node;
use crate::shard::Shard;
use crate::tree::{KeyRange, Snapshot};

#[derive(Serialize, Deserialize)]
pub(crate) struct SelfCheck;

impl Request for SelfCheck {
    const KIND: Kind = Kind::Check;
    type Answer = Check;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Check> {
        concurrently(STATEMENTS, shards.iter().map(|shard| check(&shard.tree))).await.map(added_up)
    }
}

pub(crate) fn added_up(checks: Vec<Check>) -> Check {
    checks.into_iter().fold(Check::default(), |a, b| Check {
        executions: a.executions + b.executions,
        records: a.records + b.records,
        orphans: a.orphans + b.orphans,
        gaps: a.gaps + b.gaps,
        doubles: a.doubles + b.doubles,
    })
}

async fn count(tree: &Snapshot, range: KeyRange) -> Result<u64> {
    let (mut scan, mut count) = (tree.scan(range), 0);
    while scan.next().await?.is_some() {
        count += 1;
    }
    Ok(count)
}

async fn check(tree: &Snapshot) -> Result<Check> {
    let (mut check, mut explained) = (Check::default(), 0);
    let mut runs = tree.scan(Tag::Run.all());
    while let Some(row) = runs.next().await? {
        let run: Run = tree.decoded(&row).await?;
        let records = count(tree, run.body.record(0)..run.body.record(u64::MAX)).await?;
        let is_marked = tree.get_decoded(keys::current_of(&run.key)).await? == Some(run.key.run_id);
        check.executions += 1;
        check.records += records;
        check.gaps += u64::from(records != run.last || run.snapshot_seq > run.last);
        check.doubles += u64::from(run.row.current != is_marked);
        explained += [is_marked, run.wake_at.is_some(), run.has_owned_rows]
            .map(u64::from)
            .iter()
            .sum::<u64>();
        explained += index::keys(&run).len() as u64 + count(tree, run.body.all()).await?;
    }
    for mark in tree.scan(Tag::Deleted.all()).all().await? {
        explained += count(tree, Body::in_key(&mark.key).all()).await?;
    }
    let (mut found, mut counted) = (0_u64, 0);
    for tag in [Tag::Owner, Tag::Wake, Tag::Current, Tag::Index, Tag::Body] {
        found += count(tree, tag.all()).await?;
    }
    for row in tree.scan(Tag::Counter.all()).all().await? {
        counted += tree.decoded::<Counter>(&row).await?.runs;
    }
    check.orphans = found.abs_diff(explained) + check.executions.abs_diff(counted);
    Ok(check)
}
