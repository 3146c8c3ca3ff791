//! Reads of one execution or one key, and scans for wakes.

use std::ops::Range;

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension, params};
use uuid::Uuid;

use super::row::{COLUMNS, NUMBER, blob, read, read_key, unsigned};
use super::unreadable::Unreadable;
use crate::model::{
    ExecutionKey, FoundRows, Loaded, RecordRange, RowQuery, Snapshot, Wake, WakeCursor,
};
use crate::sql::OPEN;

pub(super) fn current(
    conn: &Connection,
    slot: u16,
    namespace: Uuid,
    kind: u8,
    id: &str,
    unreadable: &Unreadable,
) -> rusqlite::Result<Option<ExecutionKey>> {
    let found = conn
        .prepare_cached(
            "SELECT run_id, namespace, workflow_id, slot, kind, number FROM executions \
             WHERE namespace = ?1 AND workflow_id = ?2 AND kind = ?3 AND current = 1 AND slot = ?4",
        )?
        .query_row(params![namespace.as_bytes().as_slice(), id, kind, slot], |row| {
            unreadable.skip(row, read_key(row, None))
        })
        .optional()?;
    Ok(found.flatten())
}

pub(super) fn load(
    conn: &Connection,
    wanted: &ExecutionKey,
    unreadable: &Unreadable,
) -> rusqlite::Result<Option<Loaded>> {
    let execution = conn
        .prepare_cached(&format!("SELECT {COLUMNS} FROM executions AS e WHERE e.run_id = ?1"))?
        .query_row([wanted.run_id.as_bytes().as_slice()], |row| {
            Ok((row.get(NUMBER)?, unreadable.skip(row, read(row, Some(wanted)))?))
        })
        .optional()?;
    let Some((number, Some((key, row, wake_at)))) = execution else {
        return Ok(None);
    };
    if key != *wanted {
        return Ok(None);
    }
    let snapshot = conn
        .prepare_cached("SELECT seq, bytes FROM snapshots WHERE execution = ?1")?
        .query_row([&number], |row| {
            let snapshot =
                unsigned(row, 0).and_then(|seq| Ok(Snapshot { seq, bytes: blob(row, 1)? }));
            // It is only a cache, so the journal is enough.
            Ok(snapshot.ok())
        })
        .optional()?
        .flatten();
    let range = RecordRange {
        from: snapshot.as_ref().map_or(0, |snapshot| snapshot.seq) + 1,
        to: u64::MAX,
        count_max: usize::MAX,
        bytes_max: usize::MAX,
        reverse: false,
    };
    let records = records_of(conn, number, range)?;
    Ok(Some(Loaded { key, snapshot, records, row, wake_at }))
}

pub(super) fn records(
    conn: &Connection,
    wanted: &ExecutionKey,
    range: RecordRange,
) -> rusqlite::Result<Vec<(u64, Bytes)>> {
    number_of(conn, wanted)?.map_or(Ok(Vec::new()), |number| records_of(conn, number, range))
}

/// The key and the last record of the run with this id, whatever the rest of its key is.
pub(super) fn head(
    conn: &Connection,
    run_id: Uuid,
) -> rusqlite::Result<Option<(ExecutionKey, u64)>> {
    conn.prepare_cached(
        "SELECT run_id, namespace, workflow_id, slot, kind, \
         (SELECT ifnull(max(seq), 0) FROM journal WHERE execution = number) \
         FROM executions WHERE run_id = ?1",
    )?
    .query_row([run_id.as_bytes()], |row| Ok((read_key(row, None)?, unsigned(row, 5)?)))
    .optional()
}

/// The number of the execution with exactly this key.
pub(super) fn number_of(conn: &Connection, wanted: &ExecutionKey) -> rusqlite::Result<Option<i64>> {
    let execution = conn
        .prepare_cached(
            "SELECT run_id, namespace, workflow_id, slot, kind, number FROM executions \
             WHERE run_id = ?1",
        )?
        .query_row([wanted.run_id.as_bytes().as_slice()], |row| {
            Ok((read_key(row, Some(wanted))?, row.get(5)?))
        })
        .optional()?;
    Ok(execution.filter(|(key, _)| key == wanted).map(|(_, number)| number))
}

pub(super) fn owned_rows(
    conn: &Connection,
    owner: &ExecutionKey,
    query: &RowQuery,
) -> rusqlite::Result<FoundRows> {
    let Some(number) = number_of(conn, owner)? else {
        return Ok(vec![Vec::new(); query.ranges.len()]);
    };
    // SQLite would plan the statement again for each value of a limit, and of a parameter without a unary plus.
    let mut statement = conn.prepare_cached(if query.reverse {
        "SELECT key, value FROM owned_rows WHERE execution = +?1 AND key >= +?2 AND key < +?3 \
         ORDER BY key DESC LIMIT -1 OFFSET +?4"
    } else {
        "SELECT key, value FROM owned_rows WHERE execution = +?1 AND key >= +?2 AND key < +?3 \
         ORDER BY key LIMIT -1 OFFSET +?4"
    })?;
    let skip = i64::try_from(query.skip).unwrap_or(i64::MAX);
    let read = |range: &Range<Bytes>| {
        let mut rows = statement.query(params![number, &range.start[..], &range.end[..], skip])?;
        let (mut found, mut size) = (Vec::new(), 0);
        while found.len() < query.count_max
            && size < query.bytes_max
            && let Some(row) = rows.next()?
        {
            let value = blob(row, 1)?;
            size += value.len();
            found.push((blob(row, 0)?, value));
        }
        Ok(found)
    };
    query.ranges.iter().map(read).collect()
}

fn records_of(
    conn: &Connection,
    number: i64,
    range: RecordRange,
) -> rusqlite::Result<Vec<(u64, Bytes)>> {
    let integer = |seq: u64| i64::try_from(seq).unwrap_or(i64::MAX);
    let mut statement = conn.prepare_cached(if range.reverse {
        "SELECT seq, bytes FROM journal WHERE execution = ?1 AND seq BETWEEN ?2 AND ?3 \
         ORDER BY seq DESC"
    } else {
        "SELECT seq, bytes FROM journal WHERE execution = ?1 AND seq BETWEEN ?2 AND ?3 ORDER BY seq"
    })?;
    let mut rows = statement.query(params![number, integer(range.from), integer(range.to)])?;
    let mut records = Vec::new();
    let mut size = 0_usize;
    while records.len() < range.count_max
        && let Some(row) = rows.next()?
    {
        // The reader finds the gap.
        let (Ok(seq), Ok(bytes)) = (unsigned(row, 0), row.get_ref(1)?.as_blob()) else { continue };
        size = size.saturating_add(bytes.len());
        if size > range.bytes_max && !records.is_empty() {
            break;
        }
        records.push((seq, Bytes::copy_from_slice(bytes)));
    }
    Ok(records)
}

pub(super) fn wakes(
    conn: &Connection,
    slots: &Range<u16>,
    before: i64,
    after: Option<WakeCursor>,
    limit: usize,
    unreadable: &Unreadable,
) -> rusqlite::Result<Vec<Wake>> {
    // Without a cursor, start before the first position. No run has the nil id.
    let after = after.unwrap_or(WakeCursor { wake_at: i64::MIN, run_id: Uuid::nil() });
    let mut statement = conn.prepare_cached(
        "SELECT run_id, namespace, workflow_id, slot, kind, wake_at, close_time, number \
         FROM executions \
         WHERE (wake_at, run_id) > (?1, ?2) AND wake_at < ?3 AND slot >= ?4 AND slot < ?5 \
         ORDER BY wake_at, run_id",
    )?;
    let mut rows = statement.query(params![
        after.wake_at,
        after.run_id.as_bytes().as_slice(),
        before,
        slots.start,
        slots.end
    ])?;
    let read = |row: &rusqlite::Row<'_>| {
        Ok(Wake {
            key: read_key(row, None)?,
            wake_at: row.get(5)?,
            is_closed: row.get(6).unwrap_or(OPEN) != OPEN,
        })
    };
    let mut wakes = Vec::new();
    // The rows come from an index in their order, so those after the last one are not read.
    while wakes.len() < limit
        && let Some(row) = rows.next()?
    {
        wakes.extend(unreadable.skip(row, read(row))?);
    }
    Ok(wakes)
}

pub(super) fn meta_get(conn: &Connection, key: &str) -> rusqlite::Result<Option<Bytes>> {
    conn.prepare_cached("SELECT value FROM meta WHERE key = ?1")?
        .query_row([key], |row| blob(row, 0))
        .optional()
}

pub(super) fn meta_scan(conn: &Connection, prefix: &str) -> rusqlite::Result<Vec<(String, Bytes)>> {
    let mut statement =
        conn.prepare_cached("SELECT key, value FROM meta WHERE key >= ?1 ORDER BY key")?;
    let mut rows = statement.query([prefix])?;
    let mut found = Vec::new();
    while let Some(row) = rows.next()? {
        let key: String = row.get(0)?;
        if !key.starts_with(prefix) {
            break;
        }
        found.push((key, blob(row, 1)?));
    }
    Ok(found)
}
