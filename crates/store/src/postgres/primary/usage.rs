//! How nodes have used a database. The choice needs this only if two hosts accept writes, or if a host is away at the start.

use super::sighting::Sighting;
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::own_notes::{self, SIGHTING};
use crate::postgres::withheld;

/// Without `pg_monitor`, the state of a standby is null.
const IS_BLOCKED: &str = "current_setting('synchronous_standby_names') <> '' \
    AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IS DISTINCT FROM 'async')";
/// The position outlasts a promotion, but no restart.
const WAS_STANDBY: &str = "pg_last_wal_receive_lsn() IS NOT NULL";

/// The times are seconds since the epoch.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Usage {
    /// `None` if it has no members.
    pub(super) last_commit: Option<i64>,
    pub(super) now: i64,
    /// A hash of the server's stored time. It changes with work and when a node stops, but not with heartbeats.
    pub(super) work: Option<i32>,
    /// A hash of the ids of the members.
    pub(super) members: Option<i32>,
    /// Of all members together.
    pub(super) commits: i64,
    /// Whether a member holds a lease from this run of the server.
    pub(super) is_in_use: bool,
    /// Whether it waits for a synchronous standby that is not there, and so acknowledges nothing.
    pub(super) is_blocked: bool,
    /// Whether this run of the server has begun as a standby.
    pub(super) was_standby: bool,
    pub(super) sighting: Option<Sighting>,
}

impl Usage {
    pub(super) async fn read(connection: &mut Connection) -> Result<Self, Failure> {
        // First, so that no commit comes after those that are counted.
        let is_blocked = withheld::value(connection, IS_BLOCKED).await?.unwrap_or(false);
        let was_standby = withheld::value(connection, WAS_STANDBY).await?.unwrap_or(false);
        let text = format!(
            "SELECT extract(epoch FROM max(at))::bigint, extract(epoch FROM now())::bigint, \
             (SELECT hashtext(encode(value, 'hex')) FROM meta WHERE key = 'clock'), \
             hashtext(string_agg(id::text, '' ORDER BY id)), coalesce(sum(commits), 0)::bigint, \
             bool_or(at > greatest(pg_postmaster_start_time(), now() - promise_ms * interval '1 ms')) IS TRUE, {} FROM nodes",
            own_notes::read(SIGHTING)
        );
        let row = connection.query_one(&text).await?;
        Ok(Self {
            last_commit: row.try_get(0)?,
            now: row.try_get(1)?,
            work: row.try_get(2)?,
            members: row.try_get(3)?,
            commits: row.try_get(4)?,
            is_in_use: row.try_get(5)?,
            is_blocked,
            was_standby,
            sighting: Sighting::parse(row.try_get(6)?),
        })
    }

    /// Whether a copy has all that this database has acknowledged, and no node can add to that meanwhile.
    pub(super) fn is_all_in(&self, copy: &Self) -> bool {
        self.members == copy.members
            && match self.members {
                Some(_) => self.is_blocked && self.commits <= copy.commits,
                None => self.work == copy.work,
            }
    }
}
