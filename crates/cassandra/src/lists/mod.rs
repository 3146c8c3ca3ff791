//! Lists and counts (docs/internals/cassandra.md#lists).
//!
//! For each shard, [`plan`] picks the cheapest ranges of the index that have all matches. [`spans`] has the ranges for one
//! condition. [`candidates`] reads them in the order of a [`ranking`]. If [`known`] cannot decide from an index entry, the
//! filter is applied to the run itself.

mod candidates;
pub(crate) mod count;
mod known;
pub(crate) mod list;
mod plan;
mod ranking;
mod spans;

use std::cell::Cell;
use std::time::Duration;

use store::StoreError;
use tokio::time::timeout;

use crate::database::Database;
use crate::error::Result;
use crate::tree::READS_OF_QUERY;

/// Well below the time for which replaced pages stay.
const TIME_MAX: Duration = Duration::from_secs(20);
/// A query that reads fewer pages in that time has waited for the database. Otherwise, it has too much to read.
const PAGES_MIN: u64 = 1000;

async fn within_time_limit<T>(
    database: &Database,
    query: impl Future<Output = Result<T>>,
) -> Result<T> {
    let counted =
        async { timeout(TIME_MAX, query).await.map_err(|_| READS_OF_QUERY.with(Cell::get)) };
    READS_OF_QUERY.scope(Cell::new(0), counted).await.unwrap_or_else(|pages| {
        if pages < PAGES_MIN {
            return Err(database.timed_out());
        }
        let cause = format!(
            "it needs more than {TIME_MAX:?} on Cassandra; add a condition on an id, the type, the status, a time or a search attribute"
        );
        Err(StoreError::InvalidFilter { cause: cause.into() })
    })
}
