//! The self-check: reads all tables, and counts what is damaged.

use rusqlite::Connection;

use super::packs::lacks_beginning;
use super::row::unsigned;
use crate::model::Check;

/// Combinations whose stored count is wrong.
const MISCOUNTED: &str = "SELECT (SELECT count(*) FROM ( \
    SELECT namespace, ifnull(division, 0), workflow_type, task_queue, \
    close_time = 9223372036854775807, status, count(*) FROM executions GROUP BY 1, 2, 3, 4, 5, 6 \
    EXCEPT SELECT namespace, division, workflow_type, task_queue, open, status, count FROM counts \
    )) + (SELECT count(*) FROM ( \
    SELECT namespace, division, workflow_type, task_queue, open, status FROM counts \
    EXCEPT SELECT namespace, ifnull(division, 0), workflow_type, task_queue, \
    close_time = 9223372036854775807, status FROM executions))";

pub(super) fn check(conn: &Connection) -> rusqlite::Result<Check> {
    let count = |sql: &str| conn.query_row(sql, (), |row| unsigned(row, 0));
    let orphans = |table: &str| {
        count(&format!(
            "SELECT count(*) FROM {table} AS t WHERE NOT EXISTS \
             (SELECT 1 FROM executions AS e WHERE e.number = t.execution)"
        ))
    };
    Ok(Check {
        executions: count("SELECT count(*) FROM executions")?,
        records: count("SELECT count(*) FROM journal")?,
        orphans: orphans("journal")?
            + orphans("snapshots")?
            + orphans("owned_rows")?
            + orphans("attributes")?
            + count(MISCOUNTED)?,
        gaps: count(&format!(
            "SELECT count(*) FROM executions AS e WHERE (SELECT count(*) = 0 OR \
             max(seq) - min(seq) + 1 <> count(*) OR max(seq) < ifnull((SELECT s.seq FROM snapshots AS s \
             WHERE s.execution = e.number), 0) FROM journal AS j WHERE j.execution = e.number) OR {}",
            lacks_beginning(conn)?
        ))?,
        doubles: count(
            "SELECT count(*) FROM (SELECT 1 FROM executions WHERE current = 1 \
             GROUP BY slot, namespace, workflow_id, kind HAVING count(*) > 1)",
        )?,
    })
}
