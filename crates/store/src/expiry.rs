//! The reads behind retention (docs/internals/shards.md#expiry): which closed runs are due, and which wake times are no expiry.

use std::ops::Range;

use filter::{Column, Comparison, Filter, OrderBy, Value};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::model::{ExecutionKey, Row, Wake, WakeCursor};
use crate::packs::ClosedCursor;
use crate::{Store, StoreFuture};

/// In nanoseconds.
pub(crate) const SECOND: i64 = 1_000_000_000;

/// Whether a closed run with this wake time only waits for the end of a retention, the present one or an earlier one. A retention is
/// a whole number of seconds, and writers keep all other wake times of closed runs off these.
#[must_use]
pub fn is_expiry(close_time: i64, wake_at: i64) -> bool {
    wake_at > close_time && wake_at.abs_diff(close_time).is_multiple_of(SECOND.unsigned_abs())
}

/// Which closed runs to read, in the order of [`ClosedCursor`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredQuery {
    pub namespace: Uuid,
    /// Runs without a division are always read.
    pub divisions: Vec<&'static str>,
    pub slots: Vec<Range<u16>>,
    pub after: ClosedCursor,
    pub closed_before: i64,
    /// At least 1.
    pub limit: usize,
}

/// What the index says of a closed run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expired {
    pub key: ExecutionKey,
    pub close_time: i64,
    pub start_time: i64,
    /// Whether it is the current run of its id.
    pub current: bool,
    pub history_size: i64,
    pub wake_at: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredPage {
    /// It may be empty although there is more.
    pub runs: Vec<Expired>,
    pub rest: Rest,
}

/// What follows a page of closed runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rest {
    /// There may be more runs that closed early enough.
    After(ClosedCursor),
    /// No further run closed before this time.
    From(i64),
    Nothing,
}

impl Expired {
    pub(crate) fn of(key: ExecutionKey, row: &Row, wake_at: Option<i64>) -> Option<Self> {
        let close_time = row.close_time?;
        Some(Self {
            key,
            close_time,
            start_time: row.start_time,
            current: row.current,
            history_size: row.history_size,
            wake_at,
        })
    }

    /// Whether its wake time [is an expiry](is_expiry). If not, only its journal says whether it has messages to deliver.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.wake_at.is_some_and(|at| is_expiry(self.close_time, at))
    }

    #[must_use]
    pub fn cursor(&self) -> ClosedCursor {
        let Self { close_time, start_time, .. } = *self;
        ClosedCursor { close_time, start_time, run_id: self.key.run_id }
    }
}

/// The position before all runs that closed at this time.
#[must_use]
pub fn before(close_time: i64) -> ClosedCursor {
    ClosedCursor { close_time, start_time: i64::MIN, run_id: Uuid::nil() }
}

impl ExpiredQuery {
    /// Makes the page. For each division, `found` has the runs after the cursor: up to the limit, or up to the first one that closed
    /// too late.
    pub(crate) fn page(&self, mut found: Vec<Expired>) -> ExpiredPage {
        found.sort_by_key(Expired::cursor);
        found.truncate(self.limit);
        let due = found.partition_point(|run| run.close_time < self.closed_before);
        let rest = match (found.get(due), found.last()) {
            (Some(later), _) => Rest::From(later.close_time),
            (None, Some(last)) if found.len() == self.limit => Rest::After(last.cursor()),
            (None, _) => Rest::Nothing,
        };
        found.truncate(due);
        found.retain(|run| has_slot(&self.slots, run.key.slot));
        ExpiredPage { runs: found, rest }
    }

    /// For a store that has only lists. They do not show wake times, so no run counts as silent.
    pub(crate) fn ask_list(self, store: &(impl Store + ?Sized)) -> StoreFuture<ExpiredPage> {
        let is = |column, op, value| Filter::Compare { column, op, value };
        let beyond = |column: Column, time, tie| {
            let equal = is(column.clone(), Comparison::Eq, Value::Int(time));
            let greater = is(column, Comparison::Gt, Value::Int(time));
            Filter::Or(vec![greater, Filter::And(vec![equal, tie])])
        };
        let run = is(Column::RunId, Comparison::Gt, Value::Uuid(self.after.run_id));
        let started = beyond(Column::StartTime, self.after.start_time, run);
        let after = beyond(Column::CloseTime, self.after.close_time, started);
        let values = self.divisions.iter().map(|name| Value::Text((*name).to_owned())).collect();
        let named = Filter::In { column: Column::Division, values };
        let divisions = Filter::Or(vec![Filter::IsNull(Column::Division), named]);
        let order = [Column::CloseTime, Column::StartTime]
            .map(|column| OrderBy { column, descending: false });
        let filter = Filter::And(vec![divisions, after]);
        let listed = store.list(self.namespace, &filter, &order, None, self.limit);
        Box::pin(async move {
            let rows = listed.await?.rows.into_iter();
            Ok(self.page(rows.filter_map(|(key, row)| Expired::of(key, &row, None)).collect()))
        })
    }
}

/// Which wake times to read, as for [`Store::wakes_of`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadlineQuery {
    pub slots: Vec<Range<u16>>,
    pub before: i64,
    pub after: Option<WakeCursor>,
    /// At least 1.
    pub limit: usize,
    /// The page also ends after this many entries of the index, expiries included. At least 1.
    pub examined_max: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DeadlinePage {
    /// It may be empty although there is more.
    pub wakes: Vec<Wake>,
    /// `None` if there is no more.
    pub next: Option<WakeCursor>,
}

impl DeadlineQuery {
    /// Makes the page from entries of the index. An expiry has no [`Wake`].
    pub(crate) fn page<E>(
        &self,
        entries: impl Iterator<Item = Result<(WakeCursor, Option<Wake>), E>>,
    ) -> Result<DeadlinePage, E> {
        let mut wakes = Vec::new();
        for (examined, entry) in (1..).zip(entries) {
            let (cursor, wake) = entry?;
            wakes.extend(wake.filter(|wake| has_slot(&self.slots, wake.key.slot)));
            if wakes.len() >= self.limit || self.examined_max <= examined {
                return Ok(DeadlinePage { wakes, next: Some(cursor) });
            }
        }
        Ok(DeadlinePage { wakes, next: None })
    }

    /// For a store that cannot leave the expiries out.
    pub(crate) fn ask_wakes(self, store: &(impl Store + ?Sized)) -> StoreFuture<DeadlinePage> {
        let wakes = store.wakes_of(&self.slots, self.before, self.after, self.limit);
        Box::pin(async move {
            let wakes = wakes.await?;
            let next = wakes.last().map(Wake::cursor).filter(|_| wakes.len() >= self.limit);
            Ok(DeadlinePage { wakes, next })
        })
    }
}

fn has_slot(slots: &[Range<u16>], slot: u16) -> bool {
    slots.iter().any(|range| range.contains(&slot))
}
