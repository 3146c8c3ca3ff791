//! Reads the spans of several plans as one sequence, in an order that follows from the positions of the runs.

use std::collections::{BTreeMap, BTreeSet};

use filter::{Column, Filter, Order, Value, ties_descend};
use store::backend::{Attributes, Cursor, Listed};

use super::known::Known;
use super::plan::Plan;
use super::spans::Span;
use crate::codec::{Digest, digest_of};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::keys::Tag;
use crate::layout::{Position, Run};
use crate::reads::runs::named_run;
use crate::tree::{Entry, Snapshot};

/// The most candidates that one span keeps in memory.
pub(super) const STEP_MAX: usize = 16_384;
const ORDERED_STEP_MAX: usize = 256;

/// The least comes first.
type Rank = ([i128; 2], u128);

/// An order by the start time, the close time, or both.
#[derive(Clone, Copy)]
pub(super) struct Ranking<'a>(pub &'a Order);

impl<'a> Ranking<'a> {
    pub(super) fn of(order: &'a Order) -> Option<Self> {
        let is_by_times =
            order.by.iter().all(|by| matches!(by.column, Column::StartTime | Column::CloseTime));
        (is_by_times && order.by.len() <= 2).then_some(Self(order))
    }

    fn rank(self, position: Position) -> Rank {
        let mut times = [0; 2];
        for (rank, by) in times.iter_mut().zip(&self.0.by) {
            let sign = if by.descending { -1 } else { 1 };
            *rank = match by.column {
                Column::StartTime => sign * i128::from(position.start_time),
                _ if position.close_time == Position::OPEN && !self.0.is_default => i128::MAX,
                _ => sign * i128::from(position.close_time),
            };
        }
        let run = position.run_id.as_u128();
        (times, if ties_descend(&self.0.by) { !run } else { run })
    }

    /// A position with the rank of a cursor.
    pub(super) fn position(self, cursor: &Cursor) -> Position {
        let mut position =
            Position { close_time: Position::OPEN, start_time: 0, run_id: cursor.run_id };
        for (by, value) in self.0.by.iter().zip(&cursor.values) {
            match (&by.column, value) {
                (Column::StartTime, Value::Int(time)) => position.start_time = *time,
                (_, Value::Int(time)) => position.close_time = *time,
                _ => {}
            }
        }
        position
    }
}

/// A run that its index entry does not rule out.
pub(super) struct Candidate<'a> {
    pub tree: &'a Snapshot,
    pub position: Position,
    pub known: Known<'a>,
}

struct Source<'a> {
    plan: &'a Plan<'a>,
    plan_index: usize,
    span: &'a Span<'a>,
    after: Option<Position>,
    step: usize,
    ready: BTreeMap<Rank, Candidate<'a>>,
    is_exhausted: bool,
}

impl<'a> Source<'a> {
    /// Finds the next `step` candidates. Unless the span has the order of the list, that takes a pass over all of it.
    async fn refill(&mut self, ranking: Ranking<'_>) -> Result<()> {
        let mut range = self.span.range.clone();
        let prefix = self.span.prefix.as_ref().filter(|_| ranking.0.is_default);
        if let Some((prefix, after)) = prefix.zip(self.after) {
            range.end = range.end.min(after.key(prefix));
        }
        let step = if prefix.is_some() {
            self.step.min(ORDERED_STEP_MAX)
        } else {
            STEP_MAX.min(32 * self.step)
        };
        let after = self.after.map(|position| ranking.rank(position));
        let mut rows = self.plan.tree.scan(range).reversed_if(true);
        while (prefix.is_none() || self.ready.len() < step)
            && let Some(row) = rows.next().await?
        {
            let Some(candidate) = self.candidate(&row).await? else { continue };
            let rank = ranking.rank(candidate.position);
            if Some(rank) > after
                && self.ready.insert(rank, candidate).is_none()
                && self.ready.len() > step
            {
                self.ready.pop_last();
            }
        }
        self.is_exhausted = self.ready.len() < step;
        self.after = self.ready.last_key_value().map(|(_, last)| last.position);
        self.step = STEP_MAX.min(4 * self.step);
        Ok(())
    }

    async fn candidate(&self, row: &Entry) -> Result<Option<Candidate<'a>>> {
        let Plan { tree, filter, counters, .. } = self.plan;
        let (position, group): (_, Digest) = if row.key[0] == Tag::Run as u8 {
            let run: Run = tree.decoded(row).await?;
            (run.position(), digest_of(&run.group()))
        } else {
            (Position::in_key(&row.key), tree.decoded(row).await?)
        };
        let Some(counter) = counters.get(&group) else { return Ok(None) };
        let known =
            Known { group: &counter.group, position: Some(position), proven: self.span.proves };
        Ok((known.matches(filter) != Some(false)).then_some(Candidate { tree, position, known }))
    }
}

pub(super) struct Candidates<'a> {
    ranking: Ranking<'a>,
    sources: Vec<Source<'a>>,
    /// The rank of the next candidate of each source.
    heads: BTreeSet<(Rank, usize)>,
    /// Spans of one plan may overlap, and then have the same run one after the other.
    last: Option<(Rank, usize)>,
}

impl<'a> Candidates<'a> {
    /// `step` is about how many candidates the caller will need of each span.
    pub(super) async fn new(
        plans: &'a [Plan<'a>],
        ranking: Ranking<'a>,
        after: Option<Position>,
        step: usize,
    ) -> Result<Self> {
        let mut sources = Vec::new();
        for (plan_index, plan) in plans.iter().enumerate() {
            let source = |span| Source {
                plan,
                plan_index,
                span,
                after,
                step,
                ready: BTreeMap::new(),
                is_exhausted: false,
            };
            sources.extend(plan.spans.iter().map(source));
        }
        concurrently(STATEMENTS, sources.iter_mut().map(|source| source.refill(ranking))).await?;
        let heads = sources
            .iter()
            .enumerate()
            .filter_map(|(index, it)| Some((*it.ready.keys().next()?, index)));
        Ok(Self { ranking, heads: heads.collect(), sources, last: None })
    }

    /// Fewer than `count` only at the end.
    pub(super) async fn take(&mut self, count: usize) -> Result<Vec<Candidate<'a>>> {
        // Cached pages must not keep heartbeats from their thread.
        tokio::task::yield_now().await;
        let mut taken = Vec::new();
        while taken.len() < count
            && let Some((rank, index)) = self.heads.pop_first()
        {
            let source = &mut self.sources[index];
            let run = Some((rank, source.plan_index));
            let is_new = std::mem::replace(&mut self.last, run) != run;
            taken.extend(source.ready.remove(&rank).filter(|_| is_new));
            if source.ready.is_empty() && !source.is_exhausted {
                source.refill(self.ranking).await?;
            }
            self.heads.extend(source.ready.keys().next().map(|rank| (*rank, index)));
        }
        Ok(taken)
    }
}

impl Candidate<'_> {
    /// Reads the run. If it matches, returns what `show` makes of it.
    pub(super) async fn examine<T>(
        &self,
        filter: &Filter,
        show: impl Fn(&Listed<'_>) -> T,
    ) -> Result<Option<T>> {
        let Run { key, mut row, .. } = named_run(self.tree, self.position.run_id).await?;
        let attributes = Attributes::new(std::mem::take(&mut row.attributes));
        let listed = Listed { key: &key, row: &row, attributes: &attributes };
        Ok(listed.matches(filter).then(|| show(&listed)))
    }
}
