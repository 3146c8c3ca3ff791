//! Asks the database about its standbys.

use std::time::Duration;

use tokio_postgres::Row;

use super::connection::Connection;
use super::failure::Failure;
use super::pool::Read;
use super::statement::Parameters;
use super::withheld;
use crate::error::StoreError;
use crate::replication::{Replication, Standby};

/// It returns one row without a name if there is no standby. Backups and readers of logical slots are no standbys, and an archiver
/// never applies what it gets. Without `pg_monitor`, all columns of a standby but its name are null.
const QUERY: &str = "SELECT current_setting('synchronous_standby_names'), \
    ARRAY(SELECT slot_name::text FROM pg_replication_slots \
        WHERE slot_type = 'physical' AND NOT active AND restart_lsn IS NOT NULL ORDER BY 1), \
    application_name, coalesce(state, ''), coalesce(sync_state IN ('sync', 'quorum'), false), \
    coalesce(extract(epoch FROM CASE WHEN replay_lsn IS NULL THEN flush_lag ELSE replay_lag END) * 1e6, 0)::bigint, \
    coalesce(pg_current_wal_lsn() - coalesce(replay_lsn, flush_lsn), 0)::bigint \
    FROM (SELECT) AS one LEFT JOIN pg_stat_replication ON state IS DISTINCT FROM 'backup' \
        AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND active_pid = pid) \
    ORDER BY application_name";

/// The query for the standbys, in a form that the database answers.
pub(super) struct StandbysQuery(String);

impl StandbysQuery {
    pub(super) async fn choose(connection: &mut Connection) -> Result<Self, Failure> {
        for text in [QUERY.to_owned(), QUERY.replace("pg_current_wal_lsn()", "sent_lsn")] {
            if withheld::rows(connection, &text).await?.is_some() {
                return Ok(Self(text));
            }
        }
        Ok(Self("SELECT WHERE false".to_owned()))
    }

    /// The answer is `None` if the database tells nothing about its standbys.
    pub(super) fn read(&self) -> Read<Option<Replication>> {
        Read::new(self.0.clone(), Parameters::default(), |rows| {
            (!rows.is_empty()).then(|| read(&rows)).transpose().map_err(StoreError::unavailable)
        })
    }
}

fn read(rows: &[Row]) -> Result<Replication, tokio_postgres::Error> {
    let mut replication = Replication::default();
    for row in rows {
        replication.synchronous_count = synchronous_count(row.try_get(0)?);
        replication.idle_slots = row.try_get(1)?;
        let Some(name) = row.try_get(2)? else { continue };
        let count = |index| row.try_get::<_, i64>(index).map(|it| u64::try_from(it).unwrap_or(0));
        replication.standbys.push(Standby {
            name,
            state: row.try_get(3)?,
            is_synchronous: row.try_get(4)?,
            lag: Duration::from_micros(count(5)?),
            lag_bytes: count(6)?,
        });
    }
    Ok(replication)
}

/// Reads `synchronous_standby_names`: a list of names, which means one of them, or `[FIRST|ANY] COUNT (NAMES)`.
fn synchronous_count(names: &str) -> u32 {
    let count = names.split_once('(').and_then(|(before, _)| before.split_whitespace().next_back());
    count.and_then(|count| count.parse().ok()).unwrap_or((!names.trim().is_empty()).into())
}

/// Whether the standbys with the `connected` names are too few for this `synchronous_standby_names`.
pub(super) fn lacks_standbys(setting: &str, connected: &[String]) -> bool {
    // Every second part is quoted.
    let wanted = Vec::from_iter(setting.split('"').enumerate().flat_map(|(index, part)| {
        part.split(move |it: char| index % 2 == 0 && (it.is_whitespace() || "(,)".contains(it)))
    }));
    let is_wanted =
        |name: &&String| wanted.iter().any(|it| *it == "*" || it.eq_ignore_ascii_case(name));
    connected.iter().filter(is_wanted).count() < synchronous_count(setting) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_standbys_that_the_setting_names_count() {
        let connected = ["west", "db 2"].map(str::to_owned);
        for enough in ["", "*", "north, West", "ANY 2(west,\"db 2\")", "2 (*)"] {
            assert!(!lacks_standbys(enough, &connected), "{enough}");
        }
        for too_few in ["north", "db", "FIRST 2 (west, north)", "ANY 3 (*)"] {
            assert!(lacks_standbys(too_few, &connected), "{too_few}");
        }
    }

    #[test]
    fn the_setting_says_how_many_standbys_a_commit_needs() {
        let settings = ["", "*", "a, b", "2 (a, b)", "ANY 2(a,b,c)", "first 1 (a)", "\"a(1)\""];
        assert_eq!(settings.map(synchronous_count), [0, 1, 1, 2, 2, 1, 1]);
    }
}
