//! The reads of [`crate::expiry`]. Rows come from an index in their order, so those after the last one are not read.

use rusqlite::{Connection, params};
use uuid::Uuid;

use super::row::{read_key, uuid};
use super::unreadable::Unreadable;
use crate::expiry::{DeadlinePage, DeadlineQuery, Expired, ExpiredPage, ExpiredQuery, is_expiry};
use crate::model::{Wake, WakeCursor};
use crate::packs::ClosedCursor;
use crate::sql::OPEN;

pub(super) fn expired(
    conn: &Connection,
    query: &ExpiredQuery,
    unreadable: &Unreadable,
) -> rusqlite::Result<ExpiredPage> {
    let mut statement = conn.prepare_cached(
        "SELECT run_id, namespace, workflow_id, slot, kind, close_time, start_time, current, \
         history_size, wake_at, number FROM executions INDEXED BY executions_list \
         WHERE namespace = ?1 AND division IS ?2 AND (close_time, start_time, run_id) > (?3, ?4, ?5) \
         AND close_time < 9223372036854775807 ORDER BY close_time, start_time, run_id",
    )?;
    let ClosedCursor { close_time, start_time, run_id } = query.after;
    let (namespace, run_id) = (query.namespace.as_bytes().as_slice(), run_id.as_bytes().as_slice());
    let mut found = Vec::new();
    for division in query.divisions.iter().copied().map(Some).chain([None]) {
        let mut rows =
            statement.query(params![namespace, division, close_time, start_time, run_id])?;
        let mut count = 0;
        while count < query.limit
            && let Some(row) = rows.next()?
        {
            let Some(run) = unreadable.skip(row, read_expired(row))? else { continue };
            count = if run.close_time < query.closed_before { count + 1 } else { query.limit };
            found.push(run);
        }
    }
    Ok(query.page(found))
}

fn read_expired(row: &rusqlite::Row<'_>) -> rusqlite::Result<Expired> {
    let close_time = row.get(5)?;
    Ok(Expired {
        key: read_key(row, None)?,
        close_time,
        start_time: row.get(6)?,
        current: row.get(7).unwrap_or_default(),
        history_size: row.get(8).unwrap_or_default(),
        wake_at: row.get(9).ok(),
    })
}

pub(super) fn deadlines(
    conn: &Connection,
    query: &DeadlineQuery,
    unreadable: &Unreadable,
) -> rusqlite::Result<DeadlinePage> {
    // Without a cursor, start before the first position. No run has the nil id.
    let after = query.after.unwrap_or(WakeCursor { wake_at: i64::MIN, run_id: Uuid::nil() });
    let mut statement = conn.prepare_cached(
        "SELECT run_id, namespace, workflow_id, slot, kind, wake_at, close_time, number \
         FROM executions WHERE (wake_at, run_id) > (?1, ?2) AND wake_at < ?3 \
         ORDER BY wake_at, run_id",
    )?;
    let read = |row: &rusqlite::Row<'_>| {
        let (wake_at, close_time) = (row.get(5)?, row.get(6).unwrap_or(OPEN));
        let cursor = WakeCursor { wake_at, run_id: uuid(row, 0)? };
        if is_expiry(close_time, wake_at) {
            return Ok((cursor, None));
        }
        let key = read_key(row, None)?;
        Ok((cursor, Some(Wake { key, wake_at, is_closed: close_time != OPEN })))
    };
    let run_id = after.run_id.as_bytes().as_slice();
    let entries = statement.query_map(params![after.wake_at, run_id, query.before], |row| {
        unreadable.skip(row, read(row))
    })?;
    query.page(entries.filter_map(Result::transpose))
}
