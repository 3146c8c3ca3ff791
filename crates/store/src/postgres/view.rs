//! Reads the members and the owners of shards, as part of a commit.

use std::time::Duration;

use hashbrown::HashMap;
use tokio::time::Instant;
use tokio_postgres::Row;
use uuid::Uuid;

use super::connection::Connection;
use super::failure::Failure;
use super::row::unsigned;
use crate::lease::{Lease, Member};
use crate::membership::View;

/// The index of the first column after the [`results`].
pub(super) const END: usize = 10;

/// The columns that a commit returns for [`Views::read`].
///
/// The database compares its clock only with itself. If it has just started, no member could commit before.
pub(super) fn results() -> String {
    let excused = format!("greatest(promise_ms, {})", Lease::excused(Duration::ZERO).as_millis());
    let end = format!(
        "greatest(at + promise_ms * interval '1 ms', pg_postmaster_start_time() + {excused} * interval '1 ms')"
    );
    let left = format!(
        "least(greatest(ceil(extract(epoch FROM {end} - clock_timestamp()) * 1000), 0), {excused})::integer"
    );
    let members = ["id", "name", "contact", "commits", "promise_ms", &left]
        .map(|column| format!(", ARRAY(SELECT {column} FROM nodes ORDER BY id)"));
    let owners = ["shard::integer", "node"]
        .map(|column| format!(", ARRAY(SELECT {column} FROM shards ORDER BY shard)"));
    members.concat() + &owners.concat() + ", (SELECT revision FROM steadfast)"
}

/// What earlier heartbeats have shown.
#[derive(Default)]
pub(super) struct Views {
    /// The number of commits of each member, and when the lease of that commit ends.
    leases: HashMap<Uuid, (u64, Instant)>,
    /// When this node last connected again. The others may have lost their connections, too.
    pub(super) reconnected_at: Option<Instant>,
}

impl Views {
    /// Reads the view without a commit.
    pub(super) async fn query(&mut self, connection: &mut Connection) -> Result<View, Failure> {
        let rows = connection.query(&format!("SELECT 0{}", results()), &[]).await?;
        Ok(rows.first().map(|row| self.read(row)).transpose()?.unwrap_or_default())
    }

    /// Reads the [`results`], which begin with the second column.
    pub(super) fn read(&mut self, row: &Row) -> Result<View, tokio_postgres::Error> {
        let now = Instant::now();
        let (ids, names): (Vec<Uuid>, Vec<String>) = (row.try_get(1)?, row.try_get(2)?);
        let (contacts, commits): (Vec<Vec<u8>>, Vec<i64>) = (row.try_get(3)?, row.try_get(4)?);
        let (lasts, left): (Vec<i32>, Vec<i32>) = (row.try_get(5)?, row.try_get(6)?);
        let (shards, owners): (Vec<i32>, Vec<Uuid>) = (row.try_get(7)?, row.try_get(8)?);
        let span = |milliseconds: i32| Duration::from_millis(milliseconds.unsigned_abs().into());
        let before = std::mem::take(&mut self.leases);
        let mut members = Vec::new();
        for (index, (name, contact)) in names.into_iter().zip(contacts).enumerate() {
            let (id, commits) = (ids[index], commits[index].cast_unsigned());
            let mut end = now + span(left[index]);
            // The clock of the database may have been set back, so the first estimate counts.
            if let Some((_, first)) = before.get(&id).filter(|(seen, _)| *seen == commits) {
                end = end.min(*first);
            }
            self.leases.insert(id, (commits, end));
            let excused = Lease::excused(span(lasts[index]));
            let promise_end = self.reconnected_at.map_or(end, |at| end.max(at + excused));
            members.push(Member { id, name, contact: contact.into(), commits, promise_end });
        }
        let owners = shards.into_iter().map(i32::cast_unsigned).zip(owners).collect();
        Ok(View { members, owners, revision: unsigned(row, 9)? })
    }
}
