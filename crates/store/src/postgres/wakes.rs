//! Reads the index of wake times, for the slots of one node (docs/internals/cluster.md#the-scan-for-due-runs).

use std::ops::Range;

use uuid::Uuid;

use super::pool::Read;
use super::row::{KEY, KEY_COUNT, read_key};
use super::statement::{Parameters, bigint};
use crate::expiry::{DeadlinePage, DeadlineQuery, SECOND};
use crate::model::{Wake, WakeCursor};
use crate::sql::OPEN;

/// Gives new tables an index that has the slot, so that a scan passes over the runs of other nodes without reading their
/// rows. It serves older programs as well as the one that it replaces, so the version of the tables does not tell them apart.
pub(super) const INDEX_WITH_SLOTS: &str = "DROP INDEX executions_wake; \
    CREATE INDEX executions_wake_slot ON executions (wake_at, run_id, slot) WHERE wake_at IS NOT NULL";

/// The database evaluates this once for a statement.
const INDEX_HAS_SLOTS: &str = "to_regclass('executions_wake') IS NULL";

pub(super) fn read(
    slots: &[Range<u16>],
    before: i64,
    after: Option<WakeCursor>,
    limit: usize,
) -> Read<Vec<Wake>> {
    let mut parameters = Parameters::default();
    let text = scan(&mut parameters, slots, before, after, limit);
    Read::new(text, parameters, |rows| Ok(rows.iter().map(wake).collect::<Result<_, _>>()?))
}

/// The database sends no expiry, except the last entry of a scan that ends at its limit.
pub(super) fn deadlines(query: DeadlineQuery) -> Read<DeadlinePage> {
    let DeadlineQuery { slots, before, after, limit, examined_max } = query;
    let mut parameters = Parameters::default();
    let scan = scan(&mut parameters, &slots, before, after, examined_max);
    let [last, count] = [examined_max, limit].map(|count| parameters.bind(bigint(count)));
    let text = format!(
        "SELECT * FROM (SELECT *, row_number() OVER (ORDER BY wake_at, run_id) = {last} AS is_last, \
         wake_at > close_time AND (wake_at % {SECOND} - close_time % {SECOND}) % {SECOND} = 0 AS is_expiry \
         FROM ({scan}) AS scanned) AS numbered WHERE is_last OR NOT is_expiry ORDER BY wake_at, run_id LIMIT {count}"
    );
    Read::new(text, parameters, move |rows| {
        let mut page = DeadlinePage::default();
        for (count, row) in (1..).zip(&rows) {
            let wake = wake(row)?;
            if limit <= count || row.try_get::<_, bool>("is_last")? {
                page.next = Some(wake.cursor());
            }
            page.wakes.extend((!row.try_get::<_, bool>("is_expiry")?).then_some(wake));
        }
        Ok(page)
    })
}

fn wake(row: &tokio_postgres::Row) -> Result<Wake, tokio_postgres::Error> {
    Ok(Wake {
        key: read_key(row)?,
        wake_at: row.try_get(KEY_COUNT)?,
        is_closed: row.try_get::<_, i64>(KEY_COUNT + 1)? < OPEN,
    })
}

fn scan(
    parameters: &mut Parameters<'static>,
    slots: &[Range<u16>],
    before: i64,
    after: Option<WakeCursor>,
    limit: usize,
) -> String {
    // Without a cursor, start before the first position. No run has the nil id.
    let after = after.unwrap_or(WakeCursor { wake_at: i64::MIN, run_id: Uuid::nil() });
    let (time, run_id) = (parameters.bind(after.wake_at), parameters.bind(after.run_id));
    let before = parameters.bind(before);
    let page = format!("ORDER BY wake_at, run_id LIMIT {}", parameters.bind(bigint(limit)));
    let scan = |condition: &str| {
        format!(
            "SELECT {KEY}, wake_at, close_time FROM executions AS e \
             WHERE (wake_at, run_id) > ({time}, {run_id}) AND wake_at < {before} AND {condition} {page}"
        )
    };
    let ranges = Vec::from_iter(slots.iter().map(|range| {
        let [start, end] = [range.start, range.end].map(|slot| parameters.bind(i32::from(slot)));
        format!("slot >= {start} AND slot < {end}")
    }));
    match ranges.as_slice() {
        [] => scan("false"),
        [range] => scan(range),
        // An index tests only one range in a scan. If it lacks the slots, each scan reads all rows, so there must be only one.
        _ => {
            let each = ranges.iter().map(|range| format!("{INDEX_HAS_SLOTS} AND {range}"));
            let all = format!("NOT {INDEX_HAS_SLOTS} AND ({})", ranges.join(" OR "));
            let scans = Vec::from_iter(each.chain([all]).map(|condition| scan(&condition)));
            format!("SELECT * FROM (({})) AS wakes {page}", scans.join(") UNION ALL ("))
        }
    }
}
