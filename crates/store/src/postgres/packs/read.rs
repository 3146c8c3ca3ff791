//! Reads the pack index, closed runs and their journals, each with one statement.

use bytes::Bytes;
use tokio_postgres::{Error, Row};
use uuid::Uuid;

use super::super::encoding::escape_owned;
use super::super::pool::Read;
use super::super::row::{self, COLUMN_COUNT, COLUMNS, IS_POINTER, bytes, unsigned};
use super::super::schema::if_packs_exist;
use super::super::statement::{Parameters, bigint};
use crate::model::ExecutionKey;
use crate::packs::change::Extent;
use crate::packs::sql::{self, PACK, TAKES_POINTERS};
use crate::packs::{
    ClosedCursor, ClosedQuery, ClosedRun, Pack, PackQuery, PackState, PackTotal, Pointer,
};
use crate::sql::OPEN;

/// The pack that a [pointer](IS_POINTER) names.
const NAMED_PACK: &str = "encode(substring(j.bytes, 6, 16), 'hex')::uuid";
/// What follows a `SELECT` of the first record of `executions AS e`.
const OF_FIRST: &str = "FROM journal AS j WHERE j.run_id = e.run_id ORDER BY j.seq LIMIT 1";
/// The order makes the database use the index. A few runs own all rows, so it would expect a scan of the table to find one at once.
const OWNS_NO_ROWS: &str = "NOT EXISTS (SELECT FROM (SELECT FROM owned_rows WHERE run_id = e.run_id ORDER BY key LIMIT 1) AS r OFFSET 0)";

/// Whether there is a pack index.
pub(in crate::postgres) fn exists() -> Read<bool> {
    Read::new(if_packs_exist(), Parameters::default(), |rows| Ok(!rows.is_empty()))
}

fn pack(row: &Row) -> Result<Pack, Error> {
    Ok(Pack {
        id: row.try_get(0)?,
        namespace: row.try_get(1)?,
        revision: unsigned(row, 2)?,
        state: PackState::of(row.try_get(3)?),
        since: row.try_get(4)?,
        bytes: unsigned(row, 5)?,
        runs: unsigned(row, 6)?,
        closed: (row.try_get(7)?, row.try_get(8)?),
        body: bytes(row, 9)?,
    })
}

fn each_row<T: 'static>(
    text: String,
    parameters: Parameters<'static>,
    read: fn(&Row) -> Result<T, Error>,
) -> Read<Vec<T>> {
    Read::new(text, parameters, move |rows| rows.iter().map(|row| Ok(read(row)?)).collect())
}

pub(super) fn get(id: Uuid) -> Read<Option<Pack>> {
    let mut parameters = Parameters::default();
    let text = format!("SELECT {PACK} FROM packs WHERE id = {}", parameters.bind(id));
    Read::new(text, parameters, |rows| Ok(rows.first().map(pack).transpose()?))
}

pub(in crate::postgres) fn list(query: &PackQuery) -> Read<Vec<Pack>> {
    each_row(sql::list(query, |id| format!("'{id}'")), Parameters::default(), pack)
}

pub(in crate::postgres) fn totals() -> Read<Vec<PackTotal>> {
    each_row(sql::TOTALS.to_owned(), Parameters::default(), |row| {
        Ok(PackTotal {
            namespace: row.try_get(0)?,
            state: PackState::of(row.try_get(1)?),
            packs: unsigned(row, 2)?,
            runs: unsigned(row, 3)?,
            bytes: unsigned(row, 4)?,
        })
    })
}

pub(super) fn closed(query: &ClosedQuery) -> Read<Vec<ClosedRun>> {
    let ClosedCursor { close_time, start_time, run_id } =
        query.after.unwrap_or(ClosedCursor::BEFORE_ALL);
    let mut parameters = Parameters::default();
    let division = match &query.division {
        Some(division) => format!("= {}", parameters.bind(escape_owned(division))),
        None => "IS NULL".to_owned(),
    };
    let text = format!(
        "SELECT {COLUMNS}, (SELECT {IS_POINTER} {OF_FIRST}) IS TRUE FROM executions AS e \
         WHERE e.namespace = {} AND e.division {division} AND (e.close_time, e.start_time, e.run_id) > ({}, {}, {}) \
         AND e.close_time < {} AND {} AND {OWNS_NO_ROWS} ORDER BY e.close_time, e.start_time, e.run_id LIMIT {}",
        parameters.bind(query.namespace),
        parameters.bind(close_time),
        parameters.bind(start_time),
        parameters.bind(run_id),
        parameters.bind(query.closed_before),
        sql::of_slots(&query.slots),
        parameters.bind(bigint(query.limit)),
    );
    each_row(text, parameters, |found| {
        let (key, row, wake_at) = row::read(found)?;
        Ok(ClosedRun { key, row, wake_at, is_cold: found.try_get(COLUMN_COUNT)? })
    })
}

/// A query for the runs that have exactly these keys. `rows` is a query of `executions AS e`. Each of its rows gets a first column
/// with the place of the key. `IS TRUE` keeps the planner from the index of ids.
fn of_runs(keys: &[&ExecutionKey], rows: &str) -> (String, Parameters<'static>) {
    let mut parameters = Parameters::default();
    let text = format!(
        "SELECT t.place, r.* FROM unnest({}, {}, {}, {}, {}) WITH ORDINALITY AS t(run_id, namespace, workflow_id, kind, slot, place), \
         LATERAL (SELECT run_id, close_time FROM executions WHERE run_id = t.run_id \
         AND ((namespace, workflow_id, kind, slot) = (t.namespace, t.workflow_id, t.kind, t.slot)) IS TRUE OFFSET 0) AS e, \
         LATERAL ({rows}) AS r",
        parameters.array(keys.iter().map(|key| key.run_id)),
        parameters.array(keys.iter().map(|key| key.namespace)),
        parameters.array(keys.iter().map(|key| escape_owned(&key.id))),
        parameters.array(keys.iter().map(|key| i16::from(key.kind))),
        parameters.array(keys.iter().map(|key| i32::from(key.slot))),
    );
    (text, parameters)
}

/// Turns the rows of [`of_runs`] into one value for each key.
fn by_place<T: Default>(
    count: usize,
    rows: &[Row],
    add: fn(&mut T, &Row) -> Result<(), Error>,
) -> Result<Vec<T>, Error> {
    let mut found = Vec::from_iter((0..count).map(|_| T::default()));
    for row in rows {
        let index = usize::try_from(unsigned(row, 0)? - 1).unwrap_or(usize::MAX);
        found.get_mut(index).map(|of_run| add(of_run, row)).transpose()?;
    }
    Ok(found)
}

fn read_runs<T: Default + 'static>(
    keys: &[ExecutionKey],
    rows: &str,
    add: fn(&mut T, &Row) -> Result<(), Error>,
) -> Read<Vec<T>> {
    let ((text, parameters), count) = (of_runs(&Vec::from_iter(keys), rows), keys.len());
    Read::new(text, parameters, move |rows| Ok(by_place(count, &rows, add)?))
}

pub(super) fn journals(keys: &[ExecutionKey]) -> Read<Vec<Vec<(u64, Bytes)>>> {
    let rows = "SELECT seq, bytes FROM journal WHERE run_id = e.run_id ORDER BY seq OFFSET 0";
    read_runs(keys, rows, |journal: &mut Vec<(u64, Bytes)>, row| {
        let seq = unsigned(row, 1)?;
        // The database promises no order outside of the subquery.
        journal.insert(journal.partition_point(|(other, _)| *other < seq), (seq, bytes(row, 2)?));
        Ok(())
    })
}

pub(super) fn pointers(keys: &[ExecutionKey]) -> Read<Vec<Option<(u64, Pointer)>>> {
    let rows = format!("SELECT * FROM (SELECT j.seq, j.bytes {OF_FIRST}) AS j WHERE {IS_POINTER}");
    read_runs(keys, &rows, |found: &mut Option<(u64, Pointer)>, row| {
        *found = Some(unsigned(row, 1)?).zip(Pointer::decode(&bytes(row, 2)?));
        Ok(())
    })
}

/// The query for [`read_extents`].
pub(super) fn extents(keys: &[&ExecutionKey]) -> (String, Parameters<'static>) {
    let rows = format!(
        "SELECT j.seq, (SELECT max(seq) FROM journal WHERE run_id = e.run_id), CASE WHEN {IS_POINTER} THEN {NAMED_PACK} END, \
         e.close_time < {OPEN} AND {OWNS_NO_ROWS} FROM (SELECT j.seq, j.bytes {OF_FIRST}) AS j"
    );
    of_runs(keys, &rows)
}

pub(super) fn read_extents(count: usize, rows: &[Row]) -> Result<Vec<Option<Extent>>, Error> {
    by_place(count, rows, |found: &mut Option<Extent>, row| {
        let (first, last) = (unsigned(row, 1)?, unsigned(row, 2)?);
        *found = Some(Extent { first, last, pack: row.try_get(3)?, may_move: row.try_get(4)? });
        Ok(())
    })
}

/// The condition that the journal of `executions AS e` begins neither with record 1, nor with a pointer to a pack that is kept.
pub(in crate::postgres) fn lacks_beginning(has_pack_index: bool) -> String {
    let has_pack = match has_pack_index {
        true => format!(
            "EXISTS (SELECT FROM packs WHERE id = {NAMED_PACK} AND {TAKES_POINTERS} OFFSET 0)"
        ),
        false => "false".to_owned(),
    };
    format!(
        "(SELECT CASE WHEN {IS_POINTER} THEN NOT {has_pack} ELSE j.seq <> 1 END FROM (SELECT j.seq, j.bytes {OF_FIRST}) AS j)"
    )
}
