//! The reads behind [`crate::usage`]. `pg_column_size` does not read a value that is stored outside of its row.
//!
//! `owned_rows` has no index on a number. Its positions are the numbers of its pages, and a page counts as one row.

use std::ops::RangeInclusive;
use std::sync::Arc;

use tokio_postgres::{Error, Row};
use uuid::Uuid;

use super::encoding::{escape_owned, unescape};
use super::pool::{Pool, Read};
use super::row::unsigned;
use super::statement::Parameters;
use crate::StoreFuture;
use crate::usage::{
    Content, Group, PROBE_ROWS, RECORDS_MAX, Sample, Share, Size, Source, Stratum, Table, Usage,
    measure,
};

// What a row takes besides its values, with its index entries.
const RUN: u64 = 760;
const RECORD: u64 = 105;
const ATTRIBUTE: u64 = 190;
const OWNED_ROW: u64 = 140;
const AUDIT_ENTRY: u64 = 140;

/// All tables of the schema, with their indexes and their values outside of rows.
const SIZE: &str = "SELECT coalesce(sum(pg_total_relation_size(oid)), 0)::bigint FROM pg_class \
    WHERE relkind = 'r' AND relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = 'executions'::regclass)";
const GROUPS: &str = "SELECT namespace, division, open, sum(count)::bigint FROM counts \
    GROUP BY 1, 2, 3 HAVING sum(count) > 0";

fn query<T: Send + 'static>(
    pool: &Arc<Pool>,
    text: String,
    parameters: Parameters<'static>,
    read: impl Fn(&Row) -> Result<T, Error> + Send + 'static,
) -> StoreFuture<Vec<T>> {
    let all = move |rows: Vec<Row>| Ok(rows.iter().map(read).collect::<Result<_, _>>()?);
    pool.read_in_turn(Uuid::nil(), Read::<Vec<T>>::new(text, parameters, all))
}

pub(super) fn size() -> Read<Option<Size>> {
    Read::new(SIZE.to_owned(), Parameters::default(), |rows| {
        let total = rows.first().map(|row| unsigned(row, 0)).transpose()?;
        Ok(total.map(|total| Size { total, reusable: None }))
    })
}

pub(super) fn read(pool: Arc<Pool>) -> StoreFuture<Usage> {
    let groups = query(&pool, GROUPS.to_owned(), Parameters::default(), |row| {
        let division = row.try_get::<_, Option<&str>>(1)?.map(|it| unescape(it).into_owned());
        let (namespace, is_open) = (row.try_get(0)?, row.try_get(2)?);
        Ok(Group { namespace, division, is_open, runs: unsigned(row, 3)? })
    });
    Box::pin(async move { measure(Reads(pool), groups.await?).await })
}

struct Reads(Arc<Pool>);

/// The column with the position, and the rest of a query for a range in its order. Without a group, it is about the audit log.
fn rows_of(
    group: Option<&Group>,
    range: RangeInclusive<i64>,
    parameters: &mut Parameters<'static>,
) -> (&'static str, String) {
    let (position, from) = group.map_or(("time", "audit WHERE".to_owned()), |group| {
        let division = group.division.as_deref().map(|it| parameters.bind(escape_owned(it)));
        let division = division.map_or("IS NULL".to_owned(), |bound| format!("= {bound}"));
        let (namespace, (position, condition)) = (parameters.bind(group.namespace), group.order());
        (position, format!("executions AS e WHERE namespace = {namespace} AND division {division} {condition} AND"))
    });
    let (first, last) = (parameters.bind(*range.start()), parameters.bind(*range.end()));
    (position, format!("FROM {from} {position} BETWEEN {first} AND {last} ORDER BY {position}"))
}

impl Reads {
    fn probe_pages(&self, range: RangeInclusive<i64>) -> StoreFuture<Option<Stratum>> {
        const PAGES: &str =
            "SELECT pg_relation_size('owned_rows') / current_setting('block_size')::bigint";
        let stratum = |first: i64, last: i64| {
            let seen = (last.abs_diff(first) + 1).min(PROBE_ROWS);
            (first <= last).then(|| Stratum {
                first,
                last,
                seen,
                reached: first + seen.cast_signed() - 1,
            })
        };
        if *range.start() >= 0 {
            return crate::ready(Ok(stratum(*range.start(), *range.end())));
        }
        let pages =
            query(&self.0, PAGES.to_owned(), Parameters::default(), |row| row.try_get::<_, i64>(0));
        Box::pin(async move { Ok(pages.await?.pop().and_then(|pages| stratum(0, pages - 1))) })
    }

    fn sample_pages(&self, stratum: Stratum, limit: u64) -> StoreFuture<Sample> {
        let rows = limit.min(stratum.seen);
        let (first, end) = (stratum.first, stratum.first + rows.cast_signed());
        let text = format!(
            "SELECT sum(count)::bigint, sum(bytes)::bigint, namespace, kind, tag FROM (SELECT run_id, substring(key, 1, 1) AS tag, \
             count(*), sum({OWNED_ROW} + 2 * length(key) + pg_column_size(value)) AS bytes FROM owned_rows \
             WHERE ctid >= '({first},0)' AND ctid < '({end},0)' GROUP BY 1, 2) AS o, \
             LATERAL (SELECT namespace, kind FROM executions WHERE run_id = o.run_id LIMIT 1) AS e GROUP BY 3, 4, 5"
        );
        let shares = query(&self.0, text, Parameters::default(), |row| {
            let kind = row.try_get::<_, i16>(3)?.try_into().unwrap_or_default();
            let tag = row.try_get::<_, &[u8]>(4)?.first().copied().unwrap_or_default();
            let content = Content::OwnedRows { kind, tag };
            Ok(Share::exact(row.try_get(2)?, content, unsigned(row, 0)?, unsigned(row, 1)?))
        });
        Box::pin(async move { Ok(Sample { rows, shares: shares.await? }) })
    }
}

impl Source for Reads {
    const OWNED_ROWS: u64 = 2048;

    fn probe(&self, table: &Table, range: RangeInclusive<i64>) -> StoreFuture<Option<Stratum>> {
        let group = match table {
            Table::Runs(group) => Some(group),
            Table::OwnedRows => return self.probe_pages(range),
            Table::Audit => None,
        };
        let mut parameters = Parameters::default();
        let (position, rows) = rows_of(group, range, &mut parameters);
        let text = format!(
            "SELECT min(place), (SELECT {position} {rows} DESC LIMIT 1), count(*), max(place) \
             FROM (SELECT {position} AS place {rows} LIMIT {PROBE_ROWS}) AS seen HAVING count(*) > 0"
        );
        let found = query(&self.0, text, parameters, |row| {
            let (first, last, reached) = (row.try_get(0)?, row.try_get(1)?, row.try_get(3)?);
            Ok(Stratum { first, last, seen: unsigned(row, 2)?, reached })
        });
        Box::pin(async move { Ok(found.await?.pop()) })
    }

    fn sample(&self, table: &Table, stratum: Stratum, limit: u64) -> StoreFuture<Sample> {
        let (group, bytes) = match table {
            Table::Runs(group) => (Some(group.clone()), bytes_of_run()),
            Table::OwnedRows => return self.sample_pages(stratum, limit),
            Table::Audit => {
                let texts =
                    "octet_length(principal) + octet_length(action) + octet_length(subject)";
                (None, format!("{AUDIT_ENTRY} + {texts} + pg_column_size(rest)"))
            }
        };
        let mut parameters = Parameters::default();
        let (_, rows) = rows_of(group.as_ref(), stratum.first..=stratum.last, &mut parameters);
        let text = format!(
            "SELECT count(*), sum({bytes})::bigint, namespace FROM (SELECT * {rows} LIMIT {limit}) AS e GROUP BY 3"
        );
        let shares = query(&self.0, text, parameters, move |row| {
            let (count, bytes) = (unsigned(row, 0)?, unsigned(row, 1)?);
            Ok(match &group {
                Some(group) => group.share(count, bytes),
                None => Share::exact(row.try_get(2)?, Content::Audit, count, bytes),
            })
        });
        Box::pin(async move {
            let shares = shares.await?;
            Ok(Sample { rows: shares.iter().map(|share| share.count).sum(), shares })
        })
    }
}

/// A text counts once for each index that has it.
fn bytes_of_run() -> String {
    let journal = "FROM journal WHERE run_id = e.run_id";
    format!(
        "{RUN} + 2 * octet_length(workflow_id) + 2 * octet_length(workflow_type) + 2 * octet_length(task_queue) \
         + pg_column_size(memo) + pg_column_size(search_attributes) \
         + coalesce(2 * octet_length(parent_workflow_id) + 2 * octet_length(root_workflow_id) + 200, 0) \
         + coalesce((SELECT pg_column_size(bytes) FROM snapshots WHERE run_id = e.run_id), 0) \
         + (SELECT coalesce(sum({ATTRIBUTE} + 2 * pg_column_size(value)), 0) FROM attributes WHERE run_id = e.run_id) \
         + coalesce((SELECT max(seq) - min(seq) + 1 {journal}) * (SELECT avg(size) \
           FROM (SELECT {RECORD} + pg_column_size(bytes) AS size {journal} LIMIT {RECORDS_MAX}) AS records), 0)"
    )
}
