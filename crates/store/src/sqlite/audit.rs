//! The tables of the audit log.
//!
//! Each entry has a row in `audit`. A file may also have *series*, which this version only reads: entries that differ only in their
//! times and subjects. The last one has the row in `audit`. The others share a row in `audit_series`, which has the same key. The times
//! of two series never overlap, so the order of the rows is that of their entries.

use bytes::Bytes;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OptionalExtension, params};
use uuid::Uuid;

use crate::audit::{AuditEntry, AuditPage, AuditQuery, SERIES_SPAN_MAX, next_time};

/// The subject of the entry that stands for the lost part of a damaged series (docs/operate/audit-log.md#export).
const LOST: &str = "(lost: the database is damaged)";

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
    let mut newest = last_time(conn)?;
    let mut insert = conn.prepare_cached(
        "INSERT INTO audit (time, namespace, refusal, principal, action, subject, rest) \
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)",
    )?;
    for AuditEntry { time, namespace, is_refusal, principal, action, subject, rest } in entries {
        *last = next_time(*last, *time);
        // After a correction of the clock, entries belong between older rows.
        if *last <= newest {
            *last = free_time(conn, *last)?;
        }
        let (principal, action) = (principal.as_str(), action.as_str());
        insert.execute(params![
            *last,
            namespace.as_bytes(),
            is_refusal,
            principal,
            action,
            subject,
            &rest[..]
        ])?;
        newest = newest.max(*last);
    }
    Ok(())
}

/// The times and subjects in the column `earlier` of the series that ends at `time`, the oldest first. If the column is damaged,
/// one entry says so. An error would also hide the entries around it, and stop the retention.
pub(super) fn earlier(time: i64, column: ValueRef<'_>) -> Vec<(i64, &str)> {
    decode(time, column).unwrap_or_else(|| {
        tracing::error!(time, "the audit entries just before this time are damaged");
        vec![(time.saturating_sub(1), LOST)]
    })
}

/// `None` if the column is damaged.
fn decode(time: i64, column: ValueRef<'_>) -> Option<Vec<(i64, &str)>> {
    let (mut entries, mut left) = (Vec::new(), column.as_blob_or_null().ok()?.unwrap_or_default());
    // With times that are out of order, a list could return the same page for ever.
    let mut offset_max = i64::try_from(SERIES_SPAN_MAX.as_nanos()).ok()?;
    while !left.is_empty() {
        let ((offset, subject), rest) = postcard::take_from_bytes::<(i64, &str)>(left).ok()?;
        if !(1..=offset_max).contains(&offset) {
            return None;
        }
        entries.push((time.checked_sub(offset)?, subject));
        (left, offset_max) = (rest, offset - 1);
    }
    Some(entries)
}

/// Describes the damaged series, if there are any.
pub(super) fn damage(conn: &Connection) -> rusqlite::Result<Option<String>> {
    let mut series = conn.prepare("SELECT time, earlier FROM audit_series")?;
    let damaged = series.query_map((), |row| Ok(decode(row.get(0)?, row.get_ref(1)?).is_none()))?;
    let count = damaged.map(|it| it.map(u64::from)).sum::<rusqlite::Result<u64>>()?;
    Ok((count > 0).then(|| format!("{count} rows of the audit log that cannot be read")))
}

/// The first time from `wanted` on that no entry has, and that is outside all series.
fn free_time(conn: &Connection, mut wanted: i64) -> rusqlite::Result<i64> {
    // A backup applies the redo log to a file of an older version, and must keep that version.
    let has_series = conn.table_exists(None, "audit_series")?;
    let mut next = conn.prepare_cached(match has_series {
        true => {
            "SELECT time, earlier FROM audit LEFT JOIN audit_series USING (time) \
                 WHERE time >= ?1 ORDER BY time LIMIT 1"
        }
        false => "SELECT time, NULL FROM audit WHERE time = ?1",
    })?;
    let span = |row: &rusqlite::Row<'_>| {
        let last: i64 = row.get(0)?;
        Ok(earlier(last, row.get_ref(1)?).first().map_or(last, |(time, _)| *time)..=last)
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
    .execute(params![before, count_max])?;
    conn.prepare_cached(
        "DELETE FROM audit_series WHERE time < ifnull((SELECT min(time) FROM audit), ?1)",
    )?
    .execute([before])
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
    // A row has the time of its last entry, so the first row after the range may have entries in the range.
    let mut statement = conn.prepare_cached(&format!(
        "SELECT time, namespace, refusal, principal, action, subject, rest, earlier \
         FROM audit {index} LEFT JOIN audit_series USING (time) \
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
        let (time, subject) = (row.get(0)?, text(5)?);
        let mut series = earlier(time, row.get_ref(7)?);
        series.push((time, &subject));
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
                && query.matches(&principal, &action, subject)
            {
                page.entries.push(AuditEntry {
                    time,
                    namespace,
                    is_refusal,
                    principal: principal.as_ref().into(),
                    action: action.as_ref().into(),
                    subject: subject.to_owned(),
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
