//! The runs that must be loaded, and those whose retention is over.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::expiry::{DeadlinePage, DeadlineQuery, Expired, ExpiredPage, ExpiredQuery};
use store::packs::ClosedCursor;
use store::{Wake, backend};

use super::owners::{Kind, Request, ask};
use super::runs::named_run;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::keys::{self, Tag, ordered};
use crate::layout::{Position, StoredWake, index, shard_of};
use crate::node::Node;
use crate::shard::Shard;
use crate::tree::{KeyRange, Merged, after};

fn shards_of(slots: &[Range<u16>]) -> Vec<u32> {
    let ranges = slots.iter().filter(|range| !range.is_empty());
    BTreeSet::from_iter(ranges.flat_map(|range| shard_of(range.start)..=shard_of(range.end - 1)))
        .into_iter()
        .collect()
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Wakes {
    pub query: DeadlineQuery,
    pub with_expiries: bool,
}

impl Request for Wakes {
    const KIND: Kind = Kind::Wakes;
    type Answer = DeadlinePage;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<DeadlinePage> {
        let query = &self.query;
        let start = query.after.map_or(Tag::Wake.key(&[]), |cursor| after(&keys::wake(cursor)));
        let range = start..Tag::Wake.key(&[&ordered(query.before)]);
        let mut rows =
            Merged::new(shards.iter().map(|shard| shard.tree.scan(range.clone())).collect(), 0)
                .await?;
        let (mut page, mut examined) = (DeadlinePage::default(), 0);
        while page.next.is_none()
            && let Some((_, tree, row)) = rows.next().await?
        {
            let StoredWake { wake, is_expiry } = tree.decoded(&row).await?;
            let cursor = wake.cursor();
            if (self.with_expiries || !is_expiry)
                && query.slots.iter().any(|it| it.contains(&wake.key.slot))
            {
                page.wakes.push(wake);
            }
            examined += 1;
            page.next = (page.wakes.len() >= query.limit || examined >= query.examined_max)
                .then_some(cursor);
        }
        Ok(page)
    }
}

pub(crate) async fn wakes(node: Arc<Node>, request: Wakes) -> Result<DeadlinePage> {
    let pages = ask(&node, shards_of(&request.query.slots), &request).await?;
    let mut next = pages.iter().filter_map(|page| page.next).min();
    let mut wakes = Vec::from_iter(pages.into_iter().flat_map(|page| page.wakes));
    wakes.retain(|wake| next.is_none_or(|next| wake.cursor() <= next));
    wakes.sort_by_key(Wake::cursor);
    if wakes.len() > request.query.limit {
        wakes.truncate(request.query.limit);
        next = wakes.last().map(Wake::cursor);
    }
    Ok(DeadlinePage { wakes, next })
}

/// The oldest runs in some ranges of the index, up to the first one that closed too late.
#[derive(Serialize, Deserialize)]
pub(crate) struct Closed {
    ranges: Vec<KeyRange>,
    closed_before: i64,
    limit: usize,
}

impl Request for Closed {
    const KIND: Kind = Kind::Closed;
    type Answer = Vec<Expired>;

    async fn run(&self, _: &Arc<Node>, shards: &[Shard]) -> Result<Self::Answer> {
        let scans = Vec::from_iter(
            shards
                .iter()
                .flat_map(|shard| self.ranges.iter().map(|range| shard.tree.scan(range.clone()))),
        );
        let mut rows = Merged::new(scans, index::FIELD_LEN).await?;
        let mut runs = Vec::new();
        while runs.len() < self.limit
            && let Some((_, tree, row)) = rows.next().await?
        {
            let Position { close_time, run_id, .. } = Position::in_key(&row.key);
            runs.push(async move {
                named_run(tree, run_id)
                    .await
                    .map(|run| backend::expired(run.key, &run.row, run.wake_at))
            });
            if close_time >= self.closed_before {
                break;
            }
        }
        Ok(concurrently(STATEMENTS, runs).await?.into_iter().flatten().collect())
    }
}

pub(crate) async fn expired(node: Arc<Node>, query: ExpiredQuery) -> Result<ExpiredPage> {
    let ClosedCursor { close_time, start_time, run_id } = query.after;
    let mut ranges = Vec::new();
    for division in query.divisions.iter().copied().map(Some).chain([None]) {
        let field = index::field(query.namespace, division, None);
        let open = Bytes::from([&field[..], &ordered(Position::OPEN)].concat());
        ranges.push(after(&Position { close_time, start_time, run_id }.key(&field))..open);
    }
    let request = Closed { ranges, closed_before: query.closed_before, limit: query.limit };
    let found = ask(&node, shards_of(&query.slots), &request).await?;
    Ok(backend::expired_page(&query, found.concat()))
}
