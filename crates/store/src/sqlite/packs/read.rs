//! Reads the pack index, closed runs and their journals. A file without a pack index has no packs.

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension, Row, params};
use uuid::Uuid;

use super::super::point::{number_of, records};
use super::super::row::{COLUMN_COUNT, COLUMNS, blob, read, unsigned, uuid};
use super::super::schema::has_packs;
use super::super::unreadable::Unreadable;
use crate::model::{ExecutionKey, RecordRange};
use crate::packs::change::Extent;
use crate::packs::sql::{self, PACK, TAKES_POINTERS};
use crate::packs::{
    ClosedCursor, ClosedQuery, ClosedRun, Pack, PackQuery, PackState, PackTotal, Pointer,
};
use crate::sql::OPEN;

/// The condition that a row of `journal` has the [mark](crate::packs::POINTER_MARK) of a pointer, and the pack that it names then.
const IS_POINTER: &str = "substr(j.bytes, 1, 5) = x'00636f6c64'";
const NAMED_PACK: &str = "substr(j.bytes, 6, 16)";
/// What follows a `SELECT` of the first record of `executions AS e`.
const OF_FIRST: &str = "FROM journal AS j WHERE j.execution = e.number ORDER BY j.seq LIMIT 1";
const OWNS_NO_ROWS: &str = "NOT EXISTS (SELECT 1 FROM owned_rows WHERE execution = e.number)";

fn pack(row: &Row<'_>) -> rusqlite::Result<Pack> {
    Ok(Pack {
        id: uuid(row, 0)?,
        namespace: uuid(row, 1)?,
        revision: unsigned(row, 2)?,
        state: PackState::of(row.get(3)?),
        since: row.get(4)?,
        bytes: unsigned(row, 5)?,
        runs: unsigned(row, 6)?,
        closed: (row.get(7)?, row.get(8)?),
        body: blob(row, 9)?,
    })
}

fn of_pack_index<T>(
    conn: &Connection,
    query: &str,
    read: fn(&Row<'_>) -> rusqlite::Result<T>,
) -> rusqlite::Result<Vec<T>> {
    if !has_packs(conn)? {
        return Ok(Vec::new());
    }
    conn.prepare(query)?.query_map((), read)?.collect()
}

fn literal(id: Uuid) -> String {
    format!("x'{}'", id.simple())
}

pub(super) fn get(conn: &Connection, id: Uuid) -> rusqlite::Result<Option<Pack>> {
    let query = format!("SELECT {PACK} FROM packs WHERE id = {}", literal(id));
    Ok(of_pack_index(conn, &query, pack)?.pop())
}

pub(in crate::sqlite) fn list(conn: &Connection, query: &PackQuery) -> rusqlite::Result<Vec<Pack>> {
    of_pack_index(conn, &sql::list(query, literal), pack)
}

pub(in crate::sqlite) fn totals(conn: &Connection) -> rusqlite::Result<Vec<PackTotal>> {
    of_pack_index(conn, sql::TOTALS, |row| {
        Ok(PackTotal {
            namespace: uuid(row, 0)?,
            state: PackState::of(row.get(1)?),
            packs: unsigned(row, 2)?,
            runs: unsigned(row, 3)?,
            bytes: unsigned(row, 4)?,
        })
    })
}

pub(super) fn closed(
    conn: &Connection,
    query: &ClosedQuery,
    unreadable: &Unreadable,
) -> rusqlite::Result<Vec<ClosedRun>> {
    let ClosedCursor { close_time, start_time, run_id } =
        query.after.unwrap_or(ClosedCursor::BEFORE_ALL);
    let mut statement = conn.prepare_cached(&format!(
        "SELECT {COLUMNS}, (SELECT {IS_POINTER} {OF_FIRST}) IS TRUE FROM executions AS e INDEXED BY executions_list \
         WHERE e.namespace = ?1 AND e.division IS ?2 AND (e.close_time, e.start_time, e.run_id) > (?3, ?4, ?5) \
         AND e.close_time < ?6 AND {} AND {OWNS_NO_ROWS} ORDER BY e.close_time, e.start_time, e.run_id",
        sql::of_slots(&query.slots)
    ))?;
    let (namespace, division, before) =
        (query.namespace.as_bytes(), &query.division, query.closed_before);
    let mut rows = statement.query(params![
        namespace,
        division,
        close_time,
        start_time,
        run_id.as_bytes(),
        before
    ])?;
    let run = |found: &Row<'_>| {
        let (key, row, wake_at) = read(found, None)?;
        Ok(ClosedRun { key, row, wake_at, is_cold: found.get(COLUMN_COUNT)? })
    };
    let mut runs = Vec::new();
    while runs.len() < query.limit
        && let Some(row) = rows.next()?
    {
        runs.extend(unreadable.skip(row, run(row))?);
    }
    Ok(runs)
}

const ALL: RecordRange = RecordRange {
    from: 1,
    to: u64::MAX,
    count_max: usize::MAX,
    bytes_max: usize::MAX,
    reverse: false,
};

pub(super) fn journal(
    conn: &Connection,
    key: &ExecutionKey,
) -> rusqlite::Result<Vec<(u64, Bytes)>> {
    records(conn, key, ALL)
}

pub(super) fn pointer(
    conn: &Connection,
    key: &ExecutionKey,
) -> rusqlite::Result<Option<(u64, Pointer)>> {
    let first = records(conn, key, RecordRange { count_max: 1, ..ALL })?.pop();
    Ok(first.and_then(|(seq, record)| Some((seq, Pointer::decode(&record)?))))
}

/// The number of the run, and its extent.
pub(super) fn extent(
    conn: &Connection,
    key: &ExecutionKey,
) -> rusqlite::Result<Option<(i64, Extent)>> {
    let Some(number) = number_of(conn, key)? else { return Ok(None) };
    let mut statement = conn.prepare_cached(&format!(
        "SELECT j.seq, (SELECT max(seq) FROM journal WHERE execution = ?1), CASE WHEN {IS_POINTER} THEN {NAMED_PACK} END, \
         (SELECT e.close_time < {OPEN} AND {OWNS_NO_ROWS} FROM executions AS e WHERE e.number = ?1) \
         FROM journal AS j WHERE j.execution = ?1 ORDER BY j.seq LIMIT 1"
    ))?;
    let read = |row: &Row<'_>| {
        let (first, last) = (unsigned(row, 0)?, unsigned(row, 1)?);
        Ok((number, Extent { first, last, pack: uuid(row, 2).ok(), may_move: row.get(3)? }))
    };
    statement.query_row([number], read).optional()
}

/// The condition that the journal of `executions AS e` begins neither with record 1, nor with a pointer to a pack that is kept.
pub(in crate::sqlite) fn lacks_beginning(conn: &Connection) -> rusqlite::Result<String> {
    let has_pack = match has_packs(conn)? {
        true => format!(
            "EXISTS (SELECT 1 FROM packs WHERE packs.id = {NAMED_PACK} AND {TAKES_POINTERS})"
        ),
        false => "false".to_owned(),
    };
    Ok(format!(
        "(SELECT CASE WHEN {IS_POINTER} THEN NOT {has_pack} ELSE j.seq <> 1 END {OF_FIRST})"
    ))
}
