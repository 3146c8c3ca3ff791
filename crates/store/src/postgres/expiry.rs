//! Reads the closed runs of a namespace from the indexes for lists, the oldest first.

use super::encoding::escape;
use super::pool::Read;
use super::row::{KEY, KEY_COUNT, read_key};
use super::statement::{Parameters, bigint};
use crate::expiry::{Expired, ExpiredPage, ExpiredQuery, before};
use crate::packs::ClosedCursor;
use crate::sql::OPEN;

const ORDER: &str = "ORDER BY close_time, start_time, run_id";

pub(super) fn expired(query: ExpiredQuery) -> Read<ExpiredPage> {
    let mut parameters = Parameters::default();
    let namespace = parameters.bind(query.namespace);
    let mut after = |cursor: ClosedCursor| {
        let [closed, started] =
            [cursor.close_time, cursor.start_time].map(|it| parameters.bind(it));
        let run_id = parameters.bind(cursor.run_id);
        format!("(close_time, start_time, run_id) > ({closed}, {started}, {run_id})")
    };
    let (after, later) = (after(query.after), after(query.after.max(before(query.closed_before))));
    let (end, limit) = (parameters.bind(query.closed_before), parameters.bind(bigint(query.limit)));
    // Arrays, so that the text does not depend on the node's shards.
    let starts = parameters.array(query.slots.iter().map(|range| i32::from(range.start)));
    let ends = parameters.array(query.slots.iter().map(|range| i32::from(range.end)));
    let is_wanted = format!("width_bucket(slot, {starts}) > width_bucket(slot, {ends})");
    let mut divisions = vec!["division IS NULL".to_owned()];
    for division in query.divisions.iter().copied() {
        divisions.push(format!("division = {}", parameters.bind(escape(division))));
    }
    let scan = |division: &str, times: &str, limit: &str| {
        format!(
            "(SELECT {KEY}, close_time, start_time, current, history_size, wake_at FROM executions AS e \
             WHERE namespace = {namespace} AND {division} AND {times} {ORDER} LIMIT {limit})"
        )
    };
    let due = format!("{after} AND close_time < {end} AND {is_wanted}");
    // Of any slot, so that this reads one row. It may be too early for the caller, which then only asks once more.
    let later = format!("{later} AND close_time < {OPEN}");
    let scans = divisions.iter().flat_map(|it| [scan(it, &due, &limit), scan(it, &later, "1")]);
    let scans = Vec::from_iter(scans).join(" UNION ALL ");
    let text = format!("SELECT * FROM ({scans}) AS runs {ORDER} LIMIT {limit}");
    Read::new(text, parameters, move |rows| {
        Ok(query.page(rows.iter().map(read).collect::<Result<_, _>>()?))
    })
}

fn read(row: &tokio_postgres::Row) -> Result<Expired, tokio_postgres::Error> {
    let close_time = row.try_get(KEY_COUNT)?;
    let wake_at: Option<i64> = row.try_get(KEY_COUNT + 4)?;
    Ok(Expired {
        key: read_key(row)?,
        close_time,
        start_time: row.try_get(KEY_COUNT + 1)?,
        current: row.try_get(KEY_COUNT + 2)?,
        history_size: row.try_get(KEY_COUNT + 3)?,
        wake_at,
    })
}
