//! Asks one host what it is. Any role may ask this.

use tokio::time::Instant;
use tokio_postgres::types::Type;

use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, only, within};
use crate::postgres::failure::Failure;
use crate::postgres::withheld::is_withheld;

/// The timeline of a primary. That of its last checkpoint is still the old one for minutes after a promotion.
const OWN_TIMELINE: &str =
    "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint";
/// A standby has reached at least this timeline. Only a role with `pg_monitor` sees the last of the three.
const REPLAYED_TIMELINE: &str = "greatest((pg_control_checkpoint()).timeline_id, \
    (pg_control_recovery()).min_recovery_end_timeline, (SELECT received_tli FROM pg_stat_wal_receiver))";
const POSITION: &str = "coalesce(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
    ELSE pg_current_wal_lsn() END - '0/0', 0)";
/// The system, the timelines of a standby and of a primary, and the position. A hosted database may withhold functions, so the
/// first row that it accepts is used.
const DETAILS: [[&str; 4]; 3] = [
    ["(pg_control_system()).system_identifier", REPLAYED_TIMELINE, OWN_TIMELINE, POSITION],
    ["0", "0", OWN_TIMELINE, POSITION],
    ["0", "0", "0", "0"],
];

/// One run of one database server. Two hosts may lead to the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Server {
    /// The same for a primary, its standbys and its physical backups.
    pub(super) system: i64,
    /// Each promotion begins a higher one.
    pub(super) timeline: i64,
    /// In microseconds since the epoch.
    pub(super) started: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Writable,
    ReadOnly,
    Standby,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Answer {
    /// The index in the address.
    pub(super) host: usize,
    pub(super) server: Server,
    pub(super) role: Role,
    /// How far it has written or replayed the log.
    pub(super) position: i64,
    pub(super) has_tables: bool,
    /// It was true at some time between these two.
    pub(super) asked: Instant,
    pub(super) answered: Instant,
}

pub(super) async fn open(
    address: &PostgresAddress,
    host: usize,
    purpose: Purpose,
) -> Result<(Connection, Answer), Failure> {
    let mut connection = Connection::open_host(address, host, purpose).await?;
    let answer = ask(&mut connection, address, host).await?;
    Ok((connection, answer))
}

pub(super) async fn ask(
    connection: &mut Connection,
    address: &PostgresAddress,
    host: usize,
) -> Result<Answer, Failure> {
    let (asked, schema) = (Instant::now(), [(&address.schema as _, Type::TEXT)]);
    let mut rows = Ok(Vec::new());
    for [system, replayed, own, position] in DETAILS {
        let text = format!(
            "SELECT ({system})::bigint, (CASE WHEN pg_is_in_recovery() THEN {replayed} ELSE {own} END)::bigint, \
             (extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint, ({position})::bigint, \
             pg_is_in_recovery(), current_setting('transaction_read_only')::boolean, \
             EXISTS (SELECT FROM pg_class JOIN pg_namespace AS n ON n.oid = relnamespace \
             WHERE relname = 'steadfast' AND nspname::text = $1)"
        );
        rows = within(address.connect_timeout(host), connection.query(&text, &schema)).await;
        if !rows.as_ref().is_err_and(is_withheld) {
            break;
        }
    }
    let row = only(rows?)?;
    let role = match (row.try_get(4)?, row.try_get(5)?) {
        (true, _) => Role::Standby,
        (false, true) => Role::ReadOnly,
        (false, false) => Role::Writable,
    };
    let server =
        Server { system: row.try_get(0)?, timeline: row.try_get(1)?, started: row.try_get(2)? };
    let (position, has_tables, answered) = (row.try_get(3)?, row.try_get(6)?, Instant::now());
    Ok(Answer { host, server, role, position, has_tables, asked, answered })
}

/// Whether any statement of this role has run, or waited, for a while.
pub(super) async fn has_slow_statement(connection: &mut Connection) -> Result<bool, Failure> {
    const SLOW: &str = "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE usename = session_user \
        AND state <> 'idle' AND state_change < statement_timestamp() - interval '200 ms')";
    Ok(connection.query_one(SLOW).await?.try_get(0)?)
}
