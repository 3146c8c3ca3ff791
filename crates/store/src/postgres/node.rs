//! This server's row in `nodes`, and the connection over which it writes (docs/internals/postgresql.md).
//!
//! The row has a number. Each commit adds 1, on condition that the number is the expected one. So:
//!
//! - A server whose row was deleted writes nothing.
//! - A statement that arrives late writes nothing.
//! - After a lost connection, the number shows whether the last commit got through.
//! - If the number is too small, the database has lost commits that it had acknowledged.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use uuid::Uuid;

use super::address::PostgresAddress;
use super::connection::{Connection, Purpose, within};
use super::failure::Failure;
use super::statement::Parameters;
use super::view::{self, Views};
use crate::membership::{Lease, View};

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// Between two heartbeats, while they fail.
const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(400);
/// How long a node that stops waits for the database.
const LEAVE_TIME: Duration = Duration::from_secs(1);

/// A pooler in transaction mode loses the settings of a connection. This one must hold even then.
const SYNCHRONOUS: &str = "set_config('synchronous_commit', 'on', true)";

/// Why a store can never write again. What the server has in memory is wrong then, so it must start again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Ended {
    #[error("other nodes have taken its place, or the database was restored from a backup")]
    Fenced,
    #[error(
        "the database has lost about {0} commits that it had acknowledged; a standby without them may have been promoted"
    )]
    LostCommits(u64),
}

/// Why a statement of the writer has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    /// The database refuses the data. It has written nothing.
    #[error(transparent)]
    Content(Failure),
    /// A commit may or may not have got through.
    #[error(transparent)]
    Unavailable(#[from] Failure),
    #[error(transparent)]
    Ended(Ended),
}

/// The parts of a commit's statement.
#[derive(Default)]
pub(super) struct CommitStatement<'a> {
    /// Each part as `, name AS (statement)`.
    pub(super) parts: String,
    /// More columns of the result, each as `, expression`.
    pub(super) results: String,
    pub(super) parameters: Parameters<'a>,
}

/// What a node says about itself when it joins.
#[derive(Debug, Clone, Default)]
pub struct Joining {
    /// The name of its cluster. A schema keeps the first one, and refuses all others. `None` accepts any, for tools.
    pub cluster: Option<String>,
    /// See [`Member::name`](crate::Member::name).
    pub name: String,
    /// See [`Member::contact`](crate::Member::contact).
    pub contact: Bytes,
}

/// What a node shows to others than its writer.
pub(super) struct Status {
    pub(super) id: Uuid,
    lease: Mutex<Lease>,
    pub(super) view: watch::Sender<Arc<View>>,
    pub(super) ended: watch::Sender<Option<Ended>>,
    /// Of the connections for reading. It grows when the node connects again.
    pub(super) generation: Arc<AtomicU64>,
    /// The greatest revision of the registry that the node has read.
    pub(super) revision: AtomicU64,
}

impl Status {
    pub(super) fn lease(&self) -> MutexGuard<'_, Lease> {
        // No change of a lease can panic halfway.
        self.lease.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) struct Node {
    address: PostgresAddress,
    pub(super) status: Arc<Status>,
    /// The smallest number that no other member had when this one joined. Rows that all nodes would change have one copy
    /// for each seat, so that their commits do not wait for each other.
    pub(super) seat: i16,
    /// The number after the last acknowledged commit.
    commits: i64,
    /// `None` after a failure. The number in the database is unknown then.
    connection: Option<Connection>,
    views: Views,
    failing_since: Option<Instant>,
    attempted_at: Instant,
}

impl Node {
    /// Adds this server's row.
    pub(super) async fn join(
        address: &PostgresAddress,
        mut connection: Connection,
        joining: &Joining,
    ) -> Result<Self, Failure> {
        const INSERT: &str = "INSERT INTO nodes SELECT $1, min(free), $2, $3, (SELECT revision FROM steadfast), 0, $4, \
            clock_timestamp() FROM generate_series(0, (SELECT count(*) FROM nodes)) AS free \
            WHERE free NOT IN (SELECT seat FROM nodes) ON CONFLICT DO NOTHING RETURNING seat";
        let (id, lasts, now) = (Uuid::new_v4(), milliseconds(Lease::FIRST), Instant::now());
        let contact = &joining.contact[..];
        let row = [
            (&id as _, Type::UUID),
            (&joining.name as _, Type::TEXT),
            (&contact as _, Type::BYTEA),
            (&lasts as _, Type::INT4),
        ];
        // Another node may take the seat at the same moment.
        let seat = loop {
            if let Some(row) = connection.query(INSERT, &row).await?.pop() {
                break row.try_get(0)?;
            }
        };
        let status = Status {
            id,
            lease: Mutex::new(Lease::new(now)),
            view: watch::Sender::default(),
            ended: watch::Sender::new(None),
            generation: Arc::default(),
            revision: AtomicU64::default(),
        };
        Ok(Self {
            address: address.clone(),
            status: Arc::new(status),
            seat,
            commits: 0,
            connection: Some(connection),
            views: Views::default(),
            failing_since: None,
            attempted_at: now,
        })
    }

    /// When the next [heartbeat](Self::heartbeat) is due.
    pub(super) fn heartbeat_at(&self) -> Instant {
        match self.failing_since {
            Some(_) => self.attempted_at + LOOK_AGAIN_AFTER,
            None => self.status.lease().heartbeat_at(),
        }
    }

    /// Renews the lease with an empty commit, which also returns the next view.
    pub(super) async fn heartbeat(&mut self) -> Result<(), WriteError> {
        let commit = CommitStatement { results: view::results(), ..CommitStatement::default() };
        let known = self.status.revision.load(Ordering::SeqCst);
        let row = loop {
            self.status.lease().begin_heartbeat(Instant::now());
            let committed = self.commit(&commit).await;
            self.attempted_at = Instant::now();
            if let Some(row) = committed? {
                break row;
            }
        };
        let view = self.views.read(&row).map_err(Failure::from)?;
        // A failover may lose commits of other nodes that this one has read, and none of its own.
        if view.revision < known {
            let ended = Ended::LostCommits(known - view.revision);
            self.connection = None;
            self.status.ended.send_replace(Some(ended));
            return Err(WriteError::Ended(ended));
        }
        self.status.view.send_replace(Arc::new(view));
        Ok(())
    }

    /// Runs a statement that changes nothing. No earlier commit can arrive after it.
    pub(super) async fn read(
        &mut self,
        text: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Vec<Row>, WriteError> {
        loop {
            match self.connected().await?.query(text, &parameters.bound()).await {
                Ok(rows) => return Ok(rows),
                Err(failure) if failure.is_refusal() || failure.is_of_damage() => {
                    return Err(WriteError::Unavailable(failure));
                }
                Err(failure) => self.pause_after(failure).await?,
            }
        }
    }

    /// Writes the parts exactly once, in one statement. Returns the row with their results, behind a first column; or `None`
    /// if the commit got through but its answer was lost.
    pub(super) async fn commit(
        &mut self,
        commit: &CommitStatement<'_>,
    ) -> Result<Option<Row>, WriteError> {
        let CommitStatement { parts, results, parameters } = commit;
        let id = self.status.id;
        let [first, second, third] = [1, 2, 3].map(|index| parameters.count() + index);
        // Without the row, the division fails, and with it all parts.
        let text = format!(
            "WITH fence AS (UPDATE nodes SET commits = commits + 1, promise_ms = ${third}, at = clock_timestamp() \
             WHERE id = ${first} AND commits = ${second} RETURNING {SYNCHRONOUS}){parts} SELECT 1 / count(*){results} FROM fence"
        );
        let mut sent_with = None;
        let row = loop {
            self.connected().await?;
            let expected = self.commits;
            // An odd difference means that the last attempt got through: `settle` adds 2, and a commit adds 1.
            if sent_with.replace(expected).is_some_and(|before| (expected - before) % 2 == 1) {
                break None;
            }
            let sent = Instant::now();
            let lasts = self.status.lease().send(sent, !parts.is_empty());
            let promise_ms = milliseconds(lasts);
            let mut bound = parameters.bound();
            bound.extend([
                (&id as _, Type::UUID),
                (&expected as _, Type::INT8),
                (&promise_ms as _, Type::INT4),
            ]);
            match self.connected().await?.query(&text, &bound).await {
                Ok(mut rows) => {
                    self.commits = expected + 1;
                    self.status.lease().acknowledge(sent, lasts, Instant::now());
                    break rows.pop();
                }
                // A full disk of the WAL has the code of a refusal, but the commit may have got through.
                Err(failure) if failure.has_ended_session() => self.pause_after(failure).await?,
                Err(failure) if failure.is_about_content() && !parts.is_empty() => {
                    return Err(WriteError::Content(failure));
                }
                Err(failure) if failure.is_refusal() || failure.is_about_content() => {
                    // Callers report a refusal of their data. Empty commits may still succeed, as on a full disk.
                    if parts.is_empty() {
                        self.note(&failure);
                    }
                    return Err(WriteError::Unavailable(failure));
                }
                Err(failure) => self.pause_after(failure).await?,
            }
        };
        if let Some(since) = self.failing_since.take() {
            tracing::warn!("the database accepts commits again, after {:.1?}", since.elapsed());
        }
        Ok(row)
    }

    /// The connection. After a failure it is a new one, and [`Self::commits`] is right again.
    async fn connected(&mut self) -> Result<&mut Connection, WriteError> {
        let connection = loop {
            if let Some(connection) = self.connection.take() {
                break connection;
            }
            if let Some(ended) = *self.status.ended.borrow() {
                return Err(WriteError::Ended(ended));
            }
            if let Err(failure) = self.settle().await {
                self.pause_after(failure).await?;
            }
        };
        Ok(self.connection.insert(connection))
    }

    /// Connects again, and adds 2 to the number. This waits for a statement of the old connection that still runs, and
    /// refuses one that is still on its way. So the number has grown by an odd amount exactly if that statement got through.
    ///
    /// It is also a commit of its own. After a restart, the database shows commits that no standby has yet. They only count
    /// when a later one is acknowledged.
    async fn settle(&mut self) -> Result<(), Failure> {
        let text = format!(
            "UPDATE nodes SET at = clock_timestamp(), commits = commits + CASE WHEN commits >= $2 THEN 2 ELSE 0 END \
             WHERE id = $1 RETURNING commits, {SYNCHRONOUS}"
        );
        let mut connection = Connection::open(&self.address, Purpose::Write).await?;
        let bound = [(&self.status.id as _, Type::UUID), (&self.commits as _, Type::INT8)];
        let rows = connection.query(&text, &bound).await?;
        let ended = match rows.first().map(|row| row.try_get::<_, i64>(0)).transpose()? {
            Some(commits) if commits >= self.commits => {
                (self.commits, self.connection) = (commits, Some(connection));
                self.views.reconnected_at = Some(Instant::now());
                self.status.generation.fetch_add(1, Ordering::SeqCst);
                return Ok(());
            }
            Some(commits) => Ended::LostCommits(self.commits.abs_diff(commits)),
            None => Ended::Fenced,
        };
        self.status.ended.send_replace(Some(ended));
        Ok(())
    }

    /// Gives the connection up, and waits before the next attempt.
    ///
    /// # Errors
    /// The failure, if the patience is over. Later statements then get only one attempt, until a commit succeeds.
    async fn pause_after(&mut self, failure: Failure) -> Result<(), Failure> {
        self.connection = None;
        match self.failing_since {
            None => self.note(&failure),
            Some(since) if since.elapsed() < self.address.patience => sleep(PAUSE).await,
            Some(_) => return Err(failure),
        }
        Ok(())
    }

    /// Logs only the first of many failures.
    fn note(&mut self, failure: &Failure) {
        self.failing_since.get_or_insert_with(|| {
            if !failure.is_of_fence() {
                tracing::warn!(
                    "the database accepts no commit, and the server tries again: {failure}"
                );
            }
            Instant::now()
        });
    }

    /// Deletes the row, so that the others need not wait.
    pub(super) async fn leave(self) {
        let Some(mut connection) = self.connection else { return };
        let id = [(&self.status.id as _, Type::UUID)];
        if let Err(failure) =
            within(LEAVE_TIME, connection.query("DELETE FROM nodes WHERE id = $1", &id)).await
        {
            tracing::warn!("other nodes must wait for this node's lease to end: {failure}");
        }
    }
}

fn milliseconds(span: Duration) -> i32 {
    span.as_millis().try_into().unwrap_or(i32::MAX)
}
