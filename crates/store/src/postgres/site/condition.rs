//! What keeps one database server from committing, or from following its primary.

use std::time::Duration;

use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose};
use crate::postgres::failure::Failure;
use crate::postgres::standbys::lacks_standbys;
use crate::postgres::withheld::value;

const STANDBYS: &str =
    "ARRAY(SELECT application_name FROM pg_stat_replication WHERE state IS DISTINCT FROM 'backup')";
/// A standby that is cut off stays in the list for a minute. Without `pg_monitor`, a role sees only its own commits.
const COMMITS_WAIT: &str = "EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start < now() - interval '3 s')";
const IS_PAUSED: &str = "CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END";
const IS_CUT_OFF: &str = "pg_is_in_recovery() AND current_setting('restore_command') = '' \
    AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver)";

/// Why a server does not commit. For a standby, it says what would hold after a promotion.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommitObstacle {
    #[error(
        "it has synchronous_standby_names = '{0}', and these standbys do not answer it; give it such a standby, or let it commit \
         alone with `ALTER SYSTEM SET synchronous_standby_names = ''` and `SELECT pg_reload_conf()`"
    )]
    NoStandby(String),
    #[error("it has default_transaction_read_only = on; switch that off")]
    ReadOnly,
}

impl CommitObstacle {
    /// That of the primary. `None` also if it cannot be asked.
    pub async fn find(address: &PostgresAddress) -> Option<Self> {
        let mut connection = Connection::open(address, Purpose::Point).await.ok()?;
        let found = Self::read(&mut connection).await;
        connection.close();
        found.ok()?
    }

    async fn read(connection: &mut Connection) -> Result<Option<Self>, Failure> {
        if setting(connection, "default_transaction_read_only").await? == "on" {
            return Ok(Some(Self::ReadOnly));
        }
        let wanted = setting(connection, "synchronous_standby_names").await?;
        if wanted.is_empty() {
            return Ok(None);
        }
        let connected: Option<Vec<String>> = value(connection, STANDBYS).await?;
        let is_held = connected.is_some_and(|names| lacks_standbys(&wanted, &names))
            || value(connection, COMMITS_WAIT).await? == Some(true);
        Ok(is_held.then_some(Self::NoStandby(wanted)))
    }
}

/// Why a standby falls behind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReplayObstacle {
    #[error("its replay is paused; run `SELECT pg_wal_replay_resume()` there")]
    Paused,
    #[error("it has no connection to a primary; check its primary_conninfo and its log")]
    CutOff,
}

/// What the database withholds counts as fine.
#[derive(Debug, Clone, Default)]
pub struct Condition {
    pub commit_obstacle: Option<CommitObstacle>,
    pub replay_obstacle: Option<ReplayObstacle>,
    /// `recovery_min_apply_delay`: how long a standby holds each commit back.
    pub apply_delay: Duration,
    /// `max_standby_streaming_delay`: how long a query on a standby may hold up the replay.
    pub query_delay: Duration,
}

impl Condition {
    pub(super) async fn read(connection: &mut Connection) -> Result<Self, Failure> {
        let replay_obstacle = if value(connection, IS_PAUSED).await? == Some(true) {
            Some(ReplayObstacle::Paused)
        } else {
            (value(connection, IS_CUT_OFF).await? == Some(true)).then_some(ReplayObstacle::CutOff)
        };
        Ok(Self {
            commit_obstacle: CommitObstacle::read(connection).await?,
            replay_obstacle,
            apply_delay: delay(&setting(connection, "recovery_min_apply_delay").await?),
            query_delay: delay(&setting(connection, "max_standby_streaming_delay").await?),
        })
    }
}

/// The value for all sessions. Empty if this role or URL has its own, as a role for monitoring may.
async fn setting(connection: &mut Connection, name: &str) -> Result<String, Failure> {
    let expression = format!(
        "(SELECT reset_val FROM pg_settings WHERE name = '{name}' AND source NOT IN ('user', 'database user', 'client'))"
    );
    Ok(value(connection, &expression).await?.unwrap_or_default())
}

fn delay(milliseconds: &str) -> Duration {
    match milliseconds {
        "-1" => Duration::MAX,
        _ => Duration::from_millis(milliseconds.parse().unwrap_or(0)),
    }
}
