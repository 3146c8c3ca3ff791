//! Reads and writes the row of `site`.

use std::str::FromStr;
use std::time::Duration;

use tokio_postgres::Row;

use crate::audit::AuditEntry;
use crate::postgres::connection::Connection;
use crate::postgres::encoding::{escape, escape_owned};
use crate::postgres::failure::Failure;
use crate::postgres::open;
use crate::postgres::statement::{Parameters, bigint};
use crate::site::{GuardState, Phase, Site};

/// The row as one value for [`parse`], or null. So it can be a part of any result.
pub(in crate::postgres) const SITE: &str = "(SELECT ARRAY[id::text, active, previous, generation::text, phase, guard_ms::text, \
    guard_state, revision::text, changed_at::text, taken_over_at::text] FROM site)";
/// [`Site::guard_in_force`] in milliseconds, or 0.
pub(in crate::postgres) const GUARD: &str =
    "coalesce((SELECT guard_ms FROM site WHERE guard_state <> 'paused'), 0)";

const COMMIT_TIME: Duration = Duration::from_secs(20);

const PHASES: [(Phase, &str); 4] = [
    (Phase::Working, "working"),
    (Phase::HandingOver, "handing over"),
    (Phase::Withdrawn, "withdrawn"),
    (Phase::Superseded, "superseded"),
];
const GUARD_STATES: [(GuardState, &str); 3] =
    [(GuardState::On, "on"), (GuardState::Paused, "paused"), (GuardState::Ending, "ending")];

pub(in crate::postgres) fn parse(row: &Row, column: usize) -> Result<Option<Site>, Failure> {
    let Some(texts) = row.try_get::<_, Option<Vec<Option<&str>>>>(column)? else { return Ok(None) };
    let damaged = || Failure::Other(format!("the row of the table site is not valid: {texts:?}"));
    from_texts(&texts).map(Some).ok_or_else(damaged)
}

fn from_texts(texts: &[Option<&str>]) -> Option<Site> {
    fn optional<T: FromStr>(text: Option<&str>) -> Option<Option<T>> {
        text.map(str::parse).transpose().ok()
    }
    let &[id, active, previous, generation, phase, guard, state, revision, changed, taken] = texts
    else {
        return None;
    };
    Some(Site {
        id: id?.parse().ok()?,
        active: active?.parse().ok()?,
        previous: optional(previous)?,
        generation: generation?.parse().ok()?,
        phase: PHASES.iter().find(|(_, word)| Some(*word) == phase)?.0,
        guard: optional(guard)?.map(Duration::from_millis),
        guard_state: GUARD_STATES.iter().find(|(_, word)| Some(*word) == state)?.0,
        revision: revision?.parse().ok()?,
        changed_at: changed?.parse().ok()?,
        taken_over_at: optional(taken)?,
    })
}

/// The table must exist.
pub(in crate::postgres) async fn read(
    connection: &mut Connection,
) -> Result<Option<Site>, Failure> {
    let rows = connection.query(&format!("SELECT {SITE}"), &[]).await?;
    rows.first().map_or(Ok(None), |row| parse(row, 0))
}

/// Opens a transaction. The database ends it if this process freezes, so that its locks do not stay.
pub(super) async fn begin(connection: &mut Connection) -> Result<(), Failure> {
    connection.begin().await?;
    connection.execute("SET LOCAL idle_in_transaction_session_timeout = '10s'").await
}

/// The database would wait for a synchronous standby without a limit.
pub(super) async fn commit(connection: &mut Connection) -> Result<(), Failure> {
    tokio::time::timeout(COMMIT_TIME, connection.commit()).await.map_err(|_| {
        Failure::Other(format!(
            "the commit has not ended within {COMMIT_TIME:?}, as when a standby of synchronous_standby_names is away; it may \
             still take effect, so see `steadfast site status`"
        ))
    })?
}

/// Opens a transaction in which nobody else changes the row or joins, and reads the row.
pub(super) async fn lock(connection: &mut Connection) -> Result<Option<Site>, Failure> {
    begin(connection).await?;
    connection.query("SELECT FROM site FOR UPDATE", &[]).await?;
    read(connection).await
}

/// Writes the row with its next revision, and returns it. `old` is the one that was [locked](lock).
pub(super) async fn write(
    connection: &mut Connection,
    old: Option<&Site>,
    new: Site,
) -> Result<Site, Failure> {
    let changed_at =
        if old == Some(&new) { new.changed_at } else { open::time(connection).await? };
    let new = Site { revision: old.map_or(1, |old| old.revision + 1), changed_at, ..new };
    let phase = PHASES.iter().find(|(it, _)| *it == new.phase).map(|(_, word)| escape_owned(word));
    let state = GUARD_STATES.iter().find(|(it, _)| *it == new.guard_state);
    let mut parameters = Parameters::default();
    let values = [
        parameters.bind(new.id),
        parameters.bind(escape_owned(new.active.as_str())),
        parameters.bind(new.previous.as_ref().map(|name| escape_owned(name.as_str()))),
        parameters.bind(bigint(new.generation)),
        parameters.bind(phase),
        parameters.bind(new.guard.map(|span| bigint(span.as_millis()))),
        parameters.bind(state.map(|(_, word)| escape_owned(word))),
        parameters.bind(bigint(new.revision)),
        parameters.bind(new.changed_at),
        parameters.bind(new.taken_over_at),
    ]
    .join(", ");
    let columns = "id, active, previous, generation, phase, guard_ms, guard_state, revision, changed_at, taken_over_at";
    let text = match old {
        Some(_) => format!("UPDATE site SET ({columns}) = ({values})"),
        None => format!("INSERT INTO site ({columns}) VALUES ({values})"),
    };
    connection.query(&text, &parameters.bound()).await?;
    Ok(new)
}

/// Changes the row in one transaction. Returns `None`, and changes nothing, if there is no row or `change` returns none.
pub(super) async fn change(
    connection: &mut Connection,
    entry: Option<&AuditEntry>,
    change: impl FnOnce(&Site) -> Option<Site>,
) -> Result<Option<Site>, Failure> {
    let old = lock(connection).await?;
    let mut written = None;
    if let Some(new) = old.as_ref().and_then(change) {
        written = Some(write(connection, old.as_ref(), new).await?);
        if let Some(entry) = entry {
            audit(connection, entry).await?;
        }
    }
    commit(connection).await.map(|()| written)
}

/// Appends to the audit log, with a seat that no node has.
pub(super) async fn audit(connection: &mut Connection, entry: &AuditEntry) -> Result<(), Failure> {
    let mut parameters = Parameters::default();
    let values = [
        parameters.bind(entry.time),
        parameters.bind(entry.namespace),
        parameters.bind(entry.is_refusal),
        parameters.bind(escape(&entry.principal)),
        parameters.bind(escape(&entry.action)),
        parameters.bind(escape(&entry.subject)),
        parameters.bind(&entry.rest[..]),
    ];
    let text = format!(
        "INSERT INTO audit (seat, time, namespace, refusal, principal, action, subject, rest) \
         VALUES ((SELECT least(min(seat), 0) - 1 FROM audit WHERE time = $1), {})",
        values.join(", ")
    );
    connection.query(&text, &parameters.bound()).await.map(drop)
}
