//! Tells lost records from those that a cut or a recall has only moved, in one of the two databases.

use std::collections::BTreeMap;

use tokio_postgres::Row;
use tokio_postgres::types::Type;
use uuid::Uuid;

use super::{CompareError, Comparison, IDS_AT_ONCE, Keys};
use crate::postgres::row::IS_POINTER;
use crate::sql::OPEN;

/// A closed run in one database.
#[derive(Debug, Clone, Copy)]
struct Closed {
    close_time: i64,
    /// The place of its pointer, or 0.
    cut: i64,
    /// Whether its row was written after the fork.
    is_late: bool,
}

impl Comparison<'_> {
    /// Takes the records that are no loss out of `records`.
    pub(super) async fn without_moves(&mut self, mut records: Keys) -> Result<Keys, CompareError> {
        let query = |is_late: &str| {
            format!(
                "SELECT run_id, close_time, coalesce((SELECT seq FROM (SELECT seq, bytes FROM journal WHERE run_id = e.run_id \
                 ORDER BY seq LIMIT 1) AS j WHERE {IS_POINTER}), 0), {is_late} FROM executions AS e \
                 WHERE run_id = ANY($1) AND close_time < {OPEN}"
            )
        };
        let (of_old, of_new) = (query(&self.fork.is_late(&self.old)), query("false"));
        for runs in Vec::from_iter(records.keys().copied()).chunks(IDS_AT_ONCE) {
            let bound = [(&runs as _, Type::UUID_ARRAY)];
            let new = BTreeMap::from_iter(self.new.query(&of_new, &bound, closed).await?);
            for (run, old) in self.old.query(&of_old, &bound, closed).await? {
                let moved = last_moved(old, new.get(&run).copied());
                let Some(places) = records.get_mut(&run) else { continue };
                places.retain(|place| place.parse().is_ok_and(|seq: i64| seq > moved));
            }
        }
        records.retain(|_, places| !places.is_empty());
        Ok(records)
    }
}

fn closed(row: &Row) -> Result<(Uuid, Closed), tokio_postgres::Error> {
    let closed =
        Closed { close_time: row.try_get(1)?, cut: row.try_get(2)?, is_late: row.try_get(3)? };
    Ok((row.try_get(0)?, closed))
}

/// Up to this record, the two journals differ only in where the records are.
fn last_moved(old: Closed, new: Option<Closed>) -> i64 {
    match new {
        // Otherwise each site has closed it in its own way.
        Some(new) if new.close_time == old.close_time => old.cut.max(new.cut),
        // It was closed before the fork, so the new site had it, and has removed it since.
        None if !old.is_late => i64::MAX,
        _ => 0,
    }
}
