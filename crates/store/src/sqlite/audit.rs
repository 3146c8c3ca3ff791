//! The table of the audit log.

use bytes::Bytes;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, params};
use uuid::Uuid;

use crate::audit::{AuditEntry, AuditPage, AuditQuery, next_time};

/// The time of the newest entry.
pub(super) fn last_time(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("SELECT ifnull(max(time), 0) FROM audit", (), |row| row.get(0))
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
    let mut insert = conn.prepare_cached(
        "INSERT INTO audit (time, namespace, refusal, principal, action, subject, rest) \
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT (time) DO NOTHING",
    )?;
    for AuditEntry { time, namespace, is_refusal, principal, action, subject, rest } in entries {
        *last = next_time(*last, *time);
        let (namespace, rest) = (namespace.as_bytes(), &rest[..]);
        // After a correction of the clock, an earlier entry may have the same time.
        while insert
            .execute(params![*last, namespace, is_refusal, principal, action, subject, rest])?
            == 0
        {
            *last += 1;
        }
    }
    Ok(())
}

/// Deletes at most `count_max` of the oldest entries before a time.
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
    let mut statement = conn.prepare_cached(&format!(
        "SELECT time, namespace, refusal, principal, action, subject, rest FROM audit {index} \
         WHERE time >= ?1 AND time < ?2 AND {condition} ORDER BY time {order}"
    ))?;
    let namespace = query.namespace.map(Uuid::into_bytes);
    let mut rows = statement.query(params![query.times.start, query.times.end, namespace])?;
    let (mut page, mut examined) = (AuditPage::default(), 0);
    while let Some(row) = rows.next()? {
        let time = row.get(0)?;
        if page.entries.len() >= query.count_max || examined >= query.examined_max {
            page.rest = Some(query.rest_from(time));
            break;
        }
        examined += 1;
        let namespace = Uuid::from_slice(bytes(row.get_ref(1)?)).unwrap_or_default();
        let is_refusal = row.get(2)?;
        let text = |index| row.get_ref(index).map(|value| String::from_utf8_lossy(bytes(value)));
        let (principal, action, subject) = (text(3)?, text(4)?, text(5)?);
        if query.namespace.is_none_or(|wanted| wanted == namespace)
            && query.is_refusal.is_none_or(|wanted| wanted == is_refusal)
            && query.matches(&principal, &action, &subject)
        {
            page.entries.push(AuditEntry {
                time,
                namespace,
                is_refusal,
                principal: principal.into_owned(),
                action: action.into_owned(),
                subject: subject.into_owned(),
                rest: Bytes::copy_from_slice(bytes(row.get_ref(6)?)),
            });
        }
    }
    Ok(page)
}

/// A damaged value counts as empty, so that one row does not hide the others.
fn bytes(value: ValueRef<'_>) -> &[u8] {
    value.as_bytes().unwrap_or_default()
}
