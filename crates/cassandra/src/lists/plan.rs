//! Chooses what to read in one shard. A wrong choice costs time, and changes no answer.

use std::collections::BTreeMap;

use filter::Filter;
use futures_util::future::BoxFuture;
use uuid::Uuid;

use super::known::Known;
use super::spans::{Scope, Span};
use crate::codec::Digest;
use crate::concurrency::concurrently;
use crate::error::Result;
use crate::layout::keys::{self, Tag};
use crate::layout::{Counter, index};
use crate::tree::{Snapshot, prefixed};

/// Costs count rows of the index. This is the cost of finding the start of a span.
const SPAN_COST: u64 = 2;
/// The index of all runs decides on their groups just as well, so the spans of groups must save whole pages.
const GROUP_SPAN_COST: u64 = 100;
/// A span that is not in the default order is read whole, even for a first page.
const UNORDERED_FACTOR: u64 = 3;

pub(super) type Counters = BTreeMap<Digest, Counter>;

pub(super) struct Plan<'a> {
    pub tree: &'a Snapshot,
    pub filter: &'a Filter,
    /// Runs of other groups are left out.
    pub counters: Counters,
    pub spans: Vec<Span<'a>>,
}

/// The groups of a namespace that may have matches.
pub(super) async fn counters(
    tree: &Snapshot,
    namespace: Uuid,
    filter: &Filter,
) -> Result<Counters> {
    let (mut counters, sees_divisions) = (Counters::new(), filter.names_division());
    let mut rows = tree.scan(prefixed(&Tag::Counter.key(&[namespace.as_bytes()])));
    while let Some(row) = rows.next().await? {
        let counter: Counter = tree.decoded(&row).await?;
        let is_visible = sees_divisions || counter.group.division.is_none();
        if is_visible && Known::of_group(&counter.group).matches(filter) != Some(false) {
            counters.insert(keys::suffix(&row.key), counter);
        }
    }
    Ok(counters)
}

pub(super) async fn plan<'a>(
    tree: &'a Snapshot,
    namespace: Uuid,
    filter: &'a Filter,
    counters: Counters,
) -> Result<Plan<'a>> {
    let groups = Vec::from_iter(counters.values().map(|counter| &counter.group));
    let planner = Planner { tree, scope: Scope::new(namespace, filter, &groups) };
    let runs: u64 = counters.values().map(|counter| counter.runs).sum();
    let mut best = planner.priced(planner.scope.all()).await?;
    let cost = runs + GROUP_SPAN_COST * counters.len() as u64;
    if cost < best.cost {
        let spans =
            counters.keys().map(|group| planner.scope.ordered(index::group_field(group), None));
        best = Choice { spans: spans.collect(), cost };
    }
    let spans = planner.cheapest(filter, best.cost).await?.unwrap_or(best).spans;
    Ok(Plan { tree, filter, counters, spans })
}

#[derive(Default)]
struct Choice<'a> {
    spans: Vec<Span<'a>>,
    cost: u64,
}

struct Planner<'p> {
    tree: &'p Snapshot,
    scope: Scope<'p>,
}

impl Planner<'_> {
    async fn priced<'a>(&self, spans: Vec<Span<'a>>) -> Result<Choice<'a>> {
        let sizes =
            concurrently(4, spans.iter().map(|span| self.tree.estimate(&span.range))).await?;
        let mut choice = Choice::default();
        for (span, size) in spans.into_iter().zip(sizes).filter(|(_, size)| size.rows > 0) {
            choice.cost +=
                SPAN_COST + size.rows * if span.prefix.is_some() { 1 } else { UNORDERED_FACTOR };
            choice.spans.push(span);
        }
        Ok(choice)
    }

    /// `None` unless the conditions of the filter have spans for at most `limit`.
    fn cheapest<'s, 'a: 's>(
        &'s self,
        filter: &'a Filter,
        limit: u64,
    ) -> BoxFuture<'s, Result<Option<Choice<'a>>>> {
        Box::pin(async move {
            match filter {
                Filter::And(parts) => {
                    let mut best: Option<Choice<'a>> = None;
                    for part in parts {
                        best = self
                            .cheapest(part, best.as_ref().map_or(limit, |best| best.cost))
                            .await?
                            .or(best);
                    }
                    Ok(best)
                }
                Filter::Or(parts) => {
                    let mut all = Choice::default();
                    for part in parts {
                        let Some(choice) = self.cheapest(part, limit - all.cost).await? else {
                            return Ok(None);
                        };
                        all.cost += choice.cost;
                        all.spans.extend(choice.spans);
                    }
                    Ok(Some(all))
                }
                _ if limit == 0 => Ok(None),
                condition => match self
                    .scope
                    .of_condition(condition)
                    .filter(|spans| spans.len() as u64 <= limit)
                {
                    Some(spans) => {
                        Ok(Some(self.priced(spans).await?).filter(|choice| choice.cost <= limit))
                    }
                    None => Ok(None),
                },
            }
        })
    }
}
