//! The reads behind [`crate::usage`]. `length` of a blob does not read its content.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rusqlite::{Connection, Row, ToSql};
use uuid::Uuid;

use super::reader::{Failure, Readers, ScanPool};
use super::row::{unsigned, uuid};
use crate::StoreFuture;
use crate::usage::{
    Content, Group, PROBE_ROWS, RECORDS_MAX, Sample, Share, Size, Source, Stratum, Table, Usage,
    measure,
};

// What a row takes besides its values, with its index entries.
const RUN: u64 = 640;
const RECORD: u64 = 36;
const ATTRIBUTE: u64 = 90;
const OWNED_ROW: u64 = 46;
const AUDIT_ENTRY: u64 = 75;

pub(super) fn size(conn: &Connection) -> rusqlite::Result<Option<Size>> {
    let pragma = |name| conn.pragma_query_value(None, name, |row| unsigned(row, 0));
    let page = pragma("page_size")?;
    let (total, free) = (pragma("page_count")?, pragma("freelist_count")?);
    Ok(Some(Size { total: total * page, reusable: Some(free * page) }))
}

pub(super) fn groups(conn: &Connection) -> Result<Vec<Group>, Failure> {
    let mut statement = conn.prepare(
        "SELECT namespace, nullif(division, 0), open, sum(count) FROM counts GROUP BY 1, 2, 3 HAVING sum(count) > 0",
    )?;
    let groups = statement.query_map((), |row| {
        let (division, is_open) = (row.get(1)?, row.get(2)?);
        Ok(Group { namespace: uuid(row, 0)?, division, is_open, runs: unsigned(row, 3)? })
    })?;
    Ok(groups.collect::<rusqlite::Result<_>>()?)
}

pub(super) fn read(groups: StoreFuture<Vec<Group>>, readers: Arc<Readers>) -> StoreFuture<Usage> {
    Box::pin(async move { measure(Reads(readers), groups.await?).await })
}

struct Reads(Arc<Readers>);

impl Reads {
    /// `text` has the range as `?1` and `?2`, and what [`rows_of`] needs.
    fn query<T: Send + 'static>(
        &self,
        text: String,
        table: &Table,
        range: RangeInclusive<i64>,
        read: impl Fn(&Table, &Row<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<Vec<T>> {
        let table = table.clone();
        self.0.scan(ScanPool::Lists(Uuid::nil()), move |conn| {
            let mut values: Vec<&dyn ToSql> = vec![range.start(), range.end()];
            if let Table::Runs(group) = &table {
                values.extend([group.namespace.as_bytes() as &dyn ToSql, &group.division]);
            }
            let mut statement = conn.prepare_cached(&text)?;
            let rows = statement.query_map(&values[..], |row| read(&table, row))?;
            Ok(rows.collect::<rusqlite::Result<_>>()?)
        })
    }
}

/// The column with the position, and the rest of a query for a range in its order.
fn rows_of(table: &Table) -> (&'static str, String) {
    let (position, from) = match table {
        Table::Runs(group) => {
            let from = "executions AS e INDEXED BY executions_list WHERE namespace = ?3 AND division IS ?4";
            let (position, condition) = group.order();
            (position, format!("{from} {condition} AND"))
        }
        Table::OwnedRows => ("id", "owned_rows WHERE".to_owned()),
        Table::Audit => ("time", "audit AS a WHERE".to_owned()),
    };
    (position, format!("FROM {from} {position} BETWEEN ?1 AND ?2 ORDER BY {position}"))
}

impl Source for Reads {
    const OWNED_ROWS: u64 = 16_384;

    fn probe(&self, table: &Table, range: RangeInclusive<i64>) -> StoreFuture<Option<Stratum>> {
        let (position, rows) = rows_of(table);
        let text = format!(
            "SELECT min(position), (SELECT {position} {rows} DESC LIMIT 1), count(*), max(position) \
             FROM (SELECT {position} AS position {rows} LIMIT {PROBE_ROWS}) HAVING count(*) > 0"
        );
        let found = self.query(text, table, range, |_, row| {
            let (first, last, reached) = (row.get(0)?, row.get(1)?, row.get(3)?);
            Ok(Stratum { first, last, seen: unsigned(row, 2)?, reached })
        });
        Box::pin(async move { Ok(found.await?.pop()) })
    }

    fn sample(&self, table: &Table, stratum: Stratum, limit: u64) -> StoreFuture<Sample> {
        let rows = format!("{} LIMIT {limit}", rows_of(table).1);
        let text = match table {
            Table::Runs(_) => format!("SELECT 1, {} {rows}", bytes_of_run()),
            Table::OwnedRows => format!(
                "SELECT count(*), sum(bytes), e.namespace, e.kind, tag FROM (SELECT execution, substr(key, 1, 1) AS tag, \
                 {OWNED_ROW} + 2 * length(key) + length(value) AS bytes {rows}) \
                 CROSS JOIN executions AS e ON e.number = execution GROUP BY 3, 4, 5"
            ),
            Table::Audit => format!(
                "SELECT count(*), sum(bytes), namespace FROM (SELECT namespace, {AUDIT_ENTRY} + octet_length(principal) \
                 + octet_length(action) + octet_length(subject) + length(rest) \
                 + ifnull((SELECT length(earlier) FROM audit_series AS s WHERE s.time = a.time), 0) AS bytes {rows}) GROUP BY 3"
            ),
        };
        let found = self.query(text, table, stratum.first..=stratum.last, share);
        Box::pin(async move {
            let shares = found.await?;
            Ok(Sample { rows: shares.iter().map(|share| share.count).sum(), shares })
        })
    }
}

/// A text counts once for each index that has it.
fn bytes_of_run() -> String {
    let journal = "FROM journal WHERE execution = e.number";
    format!(
        "{RUN} + 2 * octet_length(workflow_id) + 4 * octet_length(workflow_type) + 2 * octet_length(task_queue) \
         + length(memo) + length(search_attributes) \
         + ifnull(2 * octet_length(parent_workflow_id) + 2 * octet_length(root_workflow_id) + 150, 0) \
         + ifnull((SELECT length(bytes) FROM snapshots WHERE execution = e.number), 0) \
         + (SELECT ifnull(sum({ATTRIBUTE} + 2 * octet_length(value)), 0) FROM attributes WHERE execution = e.number) \
         + ifnull(CAST(round(((SELECT max(seq) {journal}) - (SELECT min(seq) {journal}) + 1) \
           * (SELECT avg(size) FROM (SELECT {RECORD} + length(bytes) AS size {journal} LIMIT {RECORDS_MAX}))) AS INTEGER), 0)"
    )
}

fn share(table: &Table, row: &Row<'_>) -> rusqlite::Result<Share> {
    let (count, bytes) = (unsigned(row, 0)?, unsigned(row, 1)?);
    let content = match table {
        Table::Runs(group) => return Ok(group.share(count, bytes)),
        Table::OwnedRows => {
            let tag = row.get::<_, Option<Vec<u8>>>(4)?.and_then(|mut tag| tag.pop());
            Content::OwnedRows { kind: row.get(3)?, tag: tag.unwrap_or_default() }
        }
        Table::Audit => Content::Audit,
    };
    Ok(Share::exact(uuid(row, 2)?, content, count, bytes))
}
