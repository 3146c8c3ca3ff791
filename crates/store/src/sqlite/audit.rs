//! The table of the audit log.
//!
//! A client that starts many workflows makes a *series* of entries that differ only in their times and subjects. A series has one
//! row, which saves most of its CPU and disk. The row is that of its last entry, and the column `earlier` has the others. The
//! times of two rows never overlap, so the order of the rows is that of their entries.

use std::borrow::Cow;

use bytes::Bytes;
use rusqlite::types::{Type, ValueRef};
use rusqlite::{Connection, Error, OptionalExtension, Row, params};
use uuid::Uuid;

use crate::audit::{AuditEntry, AuditPage, AuditQuery, TRIM_DELAY_MAX, next_time};

/// The most entries of a row.
const SERIES_MAX: usize = 32;

/// The time of the newest entry.
pub(super) fn last_time(conn: &Connection) -> rusqlite::Result<i64> {
    conn.prepare_cached("SELECT ifnull(max(time), 0) FROM audit")?.query_row((), |row| row.get(0))
}

/// Appends entries. `last` is the time of the entry before them, and becomes that of the last of them.
pub(super) fn append<'e>(
    conn: &Connection,
    entries: impl IntoIterator<Item = &'e AuditEntry>,
    last: &mut i64,
) -> rusqlite::Result<()> {
    let mut entries = entries.into_iter().peekable();
    if entries.peek().is_none() {
        return Ok(());
    }
    let (mut series, mut newest) = (Series::default(), last_time(conn)?);
    for entry in entries {
        *last = next_time(*last, entry.time);
        // After a correction of the clock, the entry belongs between two rows.
        let is_between = *last <= newest;
        if is_between || !series.goes_on_with(*last, entry) {
            series.write(conn)?;
        }
        if is_between {
            *last = free_time(conn, *last)?;
            Series(vec![(*last, entry)]).write(conn)?;
        } else {
            series.0.push((*last, entry));
        }
        newest = newest.max(*last);
    }
    series.write(conn)
}

/// Entries that are not written yet, each with the time that it has got.
#[derive(Default)]
struct Series<'e>(Vec<(i64, &'e AuditEntry)>);

impl Series<'_> {
    fn goes_on_with(&self, time: i64, entry: &AuditEntry) -> bool {
        let Some((began, first)) = self.0.first() else { return true };
        let AuditEntry { time: _, subject: _, namespace, is_refusal, principal, action, rest } =
            first;
        self.0.len() < SERIES_MAX
            && time.saturating_sub(*began) <= TRIM_DELAY_MAX
            && (namespace, is_refusal, principal, action, rest)
                == (
                    &entry.namespace,
                    &entry.is_refusal,
                    &entry.principal,
                    &entry.action,
                    &entry.rest,
                )
    }

    /// Leaves the series empty.
    fn write(&mut self, conn: &Connection) -> rusqlite::Result<()> {
        let Some((time, last)) = self.0.pop() else { return Ok(()) };
        let mut earlier = Vec::new();
        for (its_time, entry) in self.0.drain(..) {
            earlier = postcard::to_extend(&(time - its_time, &entry.subject), earlier)
                .map_err(|cause| Error::ToSqlConversionFailure(cause.to_string().into()))?;
        }
        let AuditEntry { time: _, namespace, is_refusal, principal, action, subject, rest } = last;
        let (namespace, rest) = (namespace.as_bytes(), &rest[..]);
        conn.prepare_cached(
            "INSERT INTO audit (time, namespace, refusal, principal, action, subject, rest, earlier) \
             VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
        )?
        .execute(params![time, namespace, is_refusal, principal, action, subject, rest, earlier])
        .map(drop)
    }
}

/// The times and subjects of the entries in the column `earlier`, the oldest first. The row begins with `time`, and ends with
/// that column.
///
/// # Errors
/// The column is damaged.
pub(super) fn earlier<'r>(row: &'r Row<'_>) -> rusqlite::Result<Vec<(i64, Cow<'r, str>)>> {
    let column = row.as_ref().column_count() - 1;
    let (time, mut left): (i64, _) = (row.get(0)?, bytes(row.get_ref(column)?));
    let mut entries = Vec::new();
    while !left.is_empty() {
        let (before, subject): (i64, &str);
        ((before, subject), left) = postcard::take_from_bytes(left).map_err(|cause| {
            Error::FromSqlConversionFailure(column, Type::Blob, cause.to_string().into())
        })?;
        entries.push((time.saturating_sub(before), subject.into()));
    }
    Ok(entries)
}

/// The first time from `wanted` on that is outside all rows.
fn free_time(conn: &Connection, mut wanted: i64) -> rusqlite::Result<i64> {
    let mut next = conn
        .prepare_cached("SELECT time, earlier FROM audit WHERE time >= ?1 ORDER BY time LIMIT 1")?;
    let span = |row: &Row<'_>| {
        let last: i64 = row.get(0)?;
        Ok(earlier(row).unwrap_or_default().first().map_or(last, |(time, _)| *time)..=last)
    };
    while let Some(taken) = next.query_row([wanted], span).optional()?
        && taken.contains(&wanted)
    {
        wanted = taken.end() + 1;
    }
    Ok(wanted)
}

/// Deletes at most `count_max` of the oldest rows before a time.
pub(super) fn trim(conn: &Connection, before: i64, count_max: u32) -> rusqlite::Result<()> {
    conn.prepare_cached(
        "DELETE FROM audit WHERE time IN \
         (SELECT time FROM audit WHERE time < ?1 ORDER BY time LIMIT ?2)",
    )?
    .execute(params![before, count_max])
    .map(drop)
}

pub(super) fn list(conn: &Connection, query: &AuditQuery) -> rusqlite::Result<AuditPage> {
    // SQLite only walks an index. If it applied the other conditions, too, nothing would bound its work.
    let (index, condition) = match (query.is_refusal, query.namespace) {
        (Some(true), _) => ("INDEXED BY audit_refusals", "refusal AND ?3 IS ?3"),
        (_, Some(_)) => ("INDEXED BY audit_namespace", "namespace = ?3"),
        (_, None) => ("NOT INDEXED", "?3 IS NULL"),
    };
    let order = if query.oldest_first { "ASC" } else { "DESC" };
    // The first row beyond the times may begin within them.
    let mut statement = conn.prepare_cached(&format!(
        "SELECT time, namespace, refusal, principal, action, subject, rest, earlier FROM audit {index} \
         WHERE time >= ?1 AND time <= ifnull((SELECT min(time) FROM audit WHERE time >= ?2), ?2) \
         AND {condition} ORDER BY time {order}"
    ))?;
    let namespace = query.namespace.map(Uuid::into_bytes);
    let mut rows = statement.query(params![query.times.start, query.times.end, namespace])?;
    let (mut page, mut examined) = (AuditPage::default(), 0);
    while let Some(row) = rows.next()? {
        let namespace = Uuid::from_slice(bytes(row.get_ref(1)?)).unwrap_or_default();
        let is_refusal = row.get(2)?;
        let text = |index| row.get_ref(index).map(|value| String::from_utf8_lossy(bytes(value)));
        let (principal, action) = (text(3)?, text(4)?);
        let mut series = earlier(row).unwrap_or_default();
        series.push((row.get(0)?, text(5)?));
        if !query.oldest_first {
            series.reverse();
        }
        for (time, subject) in series.into_iter().filter(|(time, _)| query.times.contains(time)) {
            if page.entries.len() >= query.count_max || examined >= query.examined_max {
                return Ok(AuditPage { rest: Some(query.rest_from(time)), ..page });
            }
            examined += 1;
            if query.namespace.is_none_or(|wanted| wanted == namespace)
                && query.is_refusal.is_none_or(|wanted| wanted == is_refusal)
                && query.matches(&principal, &action, &subject)
            {
                page.entries.push(AuditEntry {
                    time,
                    namespace,
                    is_refusal,
                    principal: principal.to_string(),
                    action: action.to_string(),
                    subject: subject.into_owned(),
                    rest: Bytes::copy_from_slice(bytes(row.get_ref(6)?)),
                });
            }
        }
    }
    Ok(page)
}

/// A damaged value counts as empty, so that one row does not hide the others.
fn bytes(value: ValueRef<'_>) -> &[u8] {
    value.as_bytes().unwrap_or_default()
}
