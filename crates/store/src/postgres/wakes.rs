//! Reads the index of wake times, for the slots of one node (docs/internals/cluster.md#the-scan-for-due-runs).

use std::ops::Range;

use uuid::Uuid;

use super::pool::Read;
use super::row::{KEY, KEY_COUNT, read_key};
use super::statement::{Parameters, bigint};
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
    // Without a cursor, start before the first position. No run has the nil id.
    let after = after.unwrap_or(WakeCursor { wake_at: i64::MIN, run_id: Uuid::nil() });
    let mut parameters = Parameters::default();
    let (time, run_id) = (parameters.bind(after.wake_at), parameters.bind(after.run_id));
    let before = parameters.bind(before);
    let page = format!("ORDER BY wake_at, run_id LIMIT {}", parameters.bind(bigint(limit)));
    let scan = |condition: &str| {
        format!(
            "SELECT {KEY}, wake_at, close_time < {OPEN} FROM executions AS e \
             WHERE (wake_at, run_id) > ({time}, {run_id}) AND wake_at < {before} AND {condition} {page}"
        )
    };
    let ranges = Vec::from_iter(slots.iter().map(|range| {
        let [start, end] = [range.start, range.end].map(|slot| parameters.bind(i32::from(slot)));
        format!("slot >= {start} AND slot < {end}")
    }));
    let text = match ranges.as_slice() {
        [] => scan("false"),
        [range] => scan(range),
        // An index tests only one range in a scan. If it lacks the slots, each scan reads all rows, so there must be only one.
        _ => {
            let each = ranges.iter().map(|range| format!("{INDEX_HAS_SLOTS} AND {range}"));
            let all = format!("NOT {INDEX_HAS_SLOTS} AND ({})", ranges.join(" OR "));
            let scans = Vec::from_iter(each.chain([all]).map(|condition| scan(&condition)));
            format!("SELECT * FROM (({})) AS wakes {page}", scans.join(") UNION ALL ("))
        }
    };
    Read::new(text, parameters, |rows| {
        let wake = |row: &tokio_postgres::Row| {
            Ok(Wake {
                key: read_key(row)?,
                wake_at: row.try_get(KEY_COUNT)?,
                is_closed: row.try_get(KEY_COUNT + 1)?,
            })
        };
        rows.iter().map(wake).collect()
    })
}
