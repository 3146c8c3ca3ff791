//! What takes the room in a store (docs/reference/storage.md#how-it-is-measured).
//!
//! Commits count nothing for it. The numbers of runs are those of the table `counts`. Bytes come from many short reads, each in a
//! transaction of its own. A table is split into *strata* along an index, until each has few rows or there are enough of them. Then
//! some rows of each stratum stand for all of its rows.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::StoreFuture;
use crate::error::StoreError;
use crate::sql::OPEN;

/// How many rows a probe of a stratum counts.
pub(crate) const PROBE_ROWS: u64 = 128;
/// How many records of one journal are measured. The others count as their mean.
pub(crate) const RECORDS_MAX: u64 = 1000;
/// How many runs are measured in all, and the limits for one group.
const RUNS: u64 = 16_384;
const RUNS_OF_GROUP: (u64, u64) = (16, 2048);
const AUDIT_ENTRIES: u64 = 4096;
/// How many rows stand for a stratum of a large table.
const ROWS_OF_STRATUM: u64 = 32;

/// The size of a database, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    /// Its tables and indexes, without its logs.
    pub total: u64,
    /// The part that is free, and that new rows take first. `None` if the database does not tell it.
    pub reusable: Option<u64>,
}

/// What a store has.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Usage {
    /// In the order of namespace and content.
    pub shares: Vec<Share>,
}

/// The rows of one namespace with one content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Nil for the entries of the audit log that belong to no namespace.
    pub namespace: Uuid,
    pub content: Content,
    /// Runs, or else rows. The number of runs is always exact.
    pub count: u64,
    /// With the usual room for the rows' headers and index entries. A cold run counts with its pointer.
    pub bytes: u64,
    /// Whether only a sample was read.
    pub is_estimate: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Content {
    /// Index rows, attributes, journals and snapshots.
    Runs {
        division: Option<String>,
        is_open: bool,
    },
    /// The rows whose keys begin with the byte `tag`, of owners of this kind.
    OwnedRows {
        kind: u8,
        tag: u8,
    },
    Audit,
}

/// Runs that lie side by side in the index of lists.
#[derive(Debug, Clone)]
pub(crate) struct Group {
    pub namespace: Uuid,
    pub division: Option<String>,
    pub is_open: bool,
    pub runs: u64,
}

impl Group {
    /// The column that has the position of a run, and the condition that comes before it in the index.
    pub(crate) fn order(&self) -> (&'static str, String) {
        match self.is_open {
            true => ("start_time", format!("AND close_time = {OPEN}")),
            false => ("close_time", String::new()),
        }
    }

    pub(crate) fn share(&self, count: u64, bytes: u64) -> Share {
        let content = Content::Runs { division: self.division.clone(), is_open: self.is_open };
        Share::exact(self.namespace, content, count, bytes)
    }
}

impl Share {
    pub(crate) fn exact(namespace: Uuid, content: Content, count: u64, bytes: u64) -> Self {
        Self { namespace, content, count, bytes, is_estimate: false }
    }
}

/// Rows in the order of a number, their position.
#[derive(Debug, Clone)]
pub(crate) enum Table {
    Runs(Group),
    OwnedRows,
    Audit,
}

/// The rows from one position to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stratum {
    pub first: i64,
    pub last: i64,
    /// How many of them were counted, and the position of the last of those.
    pub seen: u64,
    pub reached: i64,
}

impl Stratum {
    fn is_counted(self) -> bool {
        self.seen < PROBE_ROWS
    }

    /// The rest is taken to be as dense as the beginning.
    fn rows(self) -> f64 {
        let width = |end: i64| end.abs_diff(self.first) as f64 + 1.0;
        self.seen as f64 * width(self.last) / width(self.reached)
    }
}

/// The first rows of a stratum.
pub(crate) struct Sample {
    pub rows: u64,
    pub shares: Vec<Share>,
}

/// The reads of an SQL store.
pub(crate) trait Source: Send + Sync {
    /// How many rows of [`Table::OwnedRows`] are measured.
    const OWNED_ROWS: u64;

    /// Counts at most [`PROBE_ROWS`] rows. `None` if the range has none.
    fn probe(&self, table: &Table, range: RangeInclusive<i64>) -> StoreFuture<Option<Stratum>>;

    fn sample(&self, table: &Table, stratum: Stratum, limit: u64) -> StoreFuture<Sample>;
}

pub(crate) async fn measure<S: Source>(source: S, groups: Vec<Group>) -> Result<Usage, StoreError> {
    let budget = (RUNS / groups.len().max(1) as u64).clamp(RUNS_OF_GROUP.0, RUNS_OF_GROUP.1);
    let mut shares = Vec::new();
    for group in groups {
        let found = measure_table(&source, &Table::Runs(group.clone()), budget).await?;
        shares.push(found.first().map_or(group.share(group.runs, 0), |found| {
            let bytes = found.bytes as f64 / found.count.max(1) as f64 * group.runs as f64;
            Share { count: group.runs, bytes: bytes.round() as u64, ..found.clone() }
        }));
    }
    shares.extend(measure_table(&source, &Table::OwnedRows, S::OWNED_ROWS).await?);
    shares.extend(measure_table(&source, &Table::Audit, AUDIT_ENTRIES).await?);
    shares.sort_by_cached_key(|share| (share.namespace, share.content.clone()));
    Ok(Usage { shares })
}

/// Reads about `budget` rows at most.
async fn measure_table(
    source: &impl Source,
    table: &Table,
    budget: u64,
) -> Result<Vec<Share>, StoreError> {
    let strata = split(source, table, (budget / ROWS_OF_STRATUM).max(4) as usize).await?;
    let is_exact = strata.iter().all(|stratum| stratum.is_counted())
        && strata.iter().map(|stratum| stratum.seen).sum::<u64>() <= budget;
    let limit = if is_exact { PROBE_ROWS } else { (budget / strata.len() as u64).min(PROBE_ROWS) };
    // Rows with the same position look denser than any table can be.
    let most = if let Table::Runs(group) = table { group.runs as f64 } else { f64::from(u32::MAX) };
    let mut sums = BTreeMap::<_, [f64; 2]>::new();
    for stratum in strata {
        let sample = source.sample(table, stratum, limit).await?;
        let weight = match sample.rows < limit {
            true => 1.0,
            false => (stratum.rows().min(most) / limit as f64).max(1.0),
        };
        for share in sample.shares {
            let [count, bytes] = sums.entry((share.namespace, share.content)).or_default();
            *count += share.count as f64 * weight;
            *bytes += share.bytes as f64 * weight;
        }
    }
    let share = |((namespace, content), sum): ((Uuid, Content), [f64; 2])| {
        let [count, bytes] = sum.map(|sum| sum.round() as u64);
        Share { namespace, content, count, bytes, is_estimate: !is_exact }
    };
    Ok(sums.into_iter().map(share).collect())
}

/// Halves the strata that have many rows. So those with few cost little, however wide they are.
async fn split(
    source: &impl Source,
    table: &Table,
    strata_max: usize,
) -> Result<Vec<Stratum>, StoreError> {
    // The close time of open runs is no position.
    let mut waiting = VecDeque::from_iter(source.probe(table, i64::MIN..=OPEN - 1).await?);
    let mut strata = Vec::new();
    while let Some(stratum) = waiting.pop_front() {
        let Stratum { first, last, .. } = stratum;
        if stratum.is_counted() || first >= last || strata.len() + waiting.len() + 2 > strata_max {
            strata.push(stratum);
            continue;
        }
        let middle = first.saturating_add_unsigned(last.abs_diff(first) / 2);
        for half in [first..=middle, middle + 1..=last] {
            waiting.extend(source.probe(table, half).await?);
        }
    }
    Ok(strata)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use super::*;
    use crate::ready;

    /// The position and the size of each row, in order.
    struct Rows(Vec<(i64, u64)>, AtomicU64);

    impl Rows {
        fn between(&self, first: i64, last: i64) -> &[(i64, u64)] {
            &self.0[self.0.partition_point(|it| it.0 < first)
                ..self.0.partition_point(|it| it.0 <= last)]
        }
    }

    impl Source for Rows {
        const OWNED_ROWS: u64 = 0;

        fn probe(&self, _: &Table, range: RangeInclusive<i64>) -> StoreFuture<Option<Stratum>> {
            let rows = self.between(*range.start(), *range.end());
            let seen = rows.len().min(PROBE_ROWS as usize);
            self.1.fetch_add(seen as u64, Relaxed);
            ready(Ok(rows.last().map(|last| Stratum {
                first: rows[0].0,
                last: last.0,
                seen: seen as u64,
                reached: rows[seen - 1].0,
            })))
        }

        fn sample(&self, _: &Table, stratum: Stratum, limit: u64) -> StoreFuture<Sample> {
            let rows = self.between(stratum.first, stratum.last).iter().take(limit as usize);
            let shares =
                Vec::from_iter(rows.map(|it| Share::exact(Uuid::nil(), Content::Audit, 1, it.1)));
            self.1.fetch_add(shares.len() as u64, Relaxed);
            ready(Ok(Sample { rows: shares.len() as u64, shares }))
        }
    }

    /// The estimate of the bytes as a part of the truth, whether it says that it is one, and the rows that were read.
    async fn measured(rows: impl Iterator<Item = (i64, u64)>) -> (f64, bool, u64) {
        let rows = Rows(rows.collect(), AtomicU64::new(0));
        let found = measure_table(&rows, &Table::Audit, 4096).await.unwrap().remove(0);
        let truth: u64 = rows.0.iter().map(|it| it.1).sum();
        (found.bytes as f64 / truth as f64, found.is_estimate, rows.1.into_inner())
    }

    #[tokio::test]
    async fn a_small_table_is_read_whole() {
        for count in [1, 127, 128, 3000] {
            let (part, is_estimate, _) =
                measured((0..count).map(|n| (n * n - 50, n as u64 + 1))).await;
            assert_eq!((part, is_estimate), (1.0, false), "{count}");
        }
    }

    #[tokio::test]
    async fn a_large_table_costs_the_same_and_its_gaps_do_not_mislead() {
        let large_at_the_end = |n: i64| if n > 900_000 { 5000 } else { 100 };
        let even = measured((0..1_000_000).map(|n| (n, large_at_the_end(n)))).await;
        // Some rows stay for years, and the others for a day.
        let old = (0..500).map(|n| (n * 1_000_000, 100));
        let gaps =
            measured(old.chain((0..1_000_000).map(|n| (n + 1_000_000_000, large_at_the_end(n)))))
                .await;
        for (part, is_estimate, read) in [even, gaps] {
            assert!((0.85..1.15).contains(&part) && is_estimate && read < 60_000, "{part} {read}");
        }
    }
}
