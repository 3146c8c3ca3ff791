//! This server's row in `nodes`, and the connection over which it writes (docs/internals/postgresql.md).
//!
//! The row has a number. Each commit adds 1, on condition that the number is the expected one. So:
//!
//! - A server whose row was deleted writes nothing.
//! - A statement that arrives late writes nothing.
//! - After a lost connection, the number shows whether the last commit got through.
//! - If the number is too small, the database has lost commits that it had acknowledged.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use super::address::PostgresAddress;
use super::connection::{Connection, within};
use super::continuity;
use super::failure::Failure;
use super::primary::{self, Primary, Sighting, health_monitor};
use super::row::unsigned;
use super::schema;
use super::site::{self, Admission, NotJoined};
use super::statement::{Bound, Parameters};
use super::status::{Ended, Joining, Standing, Status, Stopped};
use super::view::{self, Views};
use crate::continuity::{Continuity, Testimony};
use crate::lease::Lease;
use crate::site::Phase;

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// Between two heartbeats, while they fail.
const POLL_AGAIN_AFTER: Duration = Duration::from_millis(400);
/// How long a node that stops waits for the database.
const LEAVE_TIME: Duration = Duration::from_secs(1);

/// Behind a pooler, the statement may run although the one with the settings has failed. This setting must hold even then.
const SYNCHRONOUS: &str = "set_config('synchronous_commit', 'on', true)";

const REPLACED: &str =
    "the connection was given up, because the primary has changed or is in doubt";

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
    Stopped(#[from] Stopped),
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

pub(super) struct Node {
    address: PostgresAddress,
    pub(super) status: Arc<Status>,
    /// The smallest number that no other member had when this one joined. Rows that all nodes would change have one copy
    /// for each seat, so that their commits do not wait for each other.
    pub(super) seat: i16,
    /// The number after the last acknowledged commit.
    commits: i64,
    /// The `ctid` of the row after that commit. While a long transaction keeps the row's old versions, a search by its id would
    /// pass all of them. If something else moves the row, the next commit fails its fence, and [`Self::settle`] finds it again.
    ctid: String,
    /// `None` after a failure. The number in the database is unknown then.
    connection: Option<Connection>,
    views: Views,
    /// As this node has last read it.
    continuity: Continuity,
    /// The last one that this node has stored.
    sighting: Option<Sighting>,
    failing_since: Option<Instant>,
    attempted_at: Instant,
    /// Whether the table `site` exists.
    has_sites: bool,
    /// They watch the hosts and the other site, and end with the node.
    _tasks: JoinSet<()>,
}

impl Node {
    /// Adds this server's row.
    pub(super) async fn join(
        address: &PostgresAddress,
        mut connection: Connection,
        joining: &Joining,
        admission: Admission,
    ) -> Result<Self, NotJoined> {
        let standing = Standing::new(admission.name.clone(), admission.other.is_some(), joining);
        let status = Arc::new(Status::new(Primary::of(address), standing));
        let had_sites = schema::has_sites(&mut connection).await?;
        let continuity = first_continuity(&mut connection, had_sites).await?;
        if had_sites {
            admission.begin(&mut connection, joining).await?;
        }
        let (seat, ctid) = insert(&mut connection, &status, joining).await?;
        if had_sites {
            connection.commit().await?;
        }
        // `site init` tells only the nodes whose rows it finds.
        let has_sites = had_sites || schema::has_sites(&mut connection).await?;
        let mut tasks = JoinSet::new();
        let own = Arc::clone(&status);
        let is_busy = Box::new(move || own.lease().is_busy(Instant::now()));
        tasks.spawn(health_monitor::run(address.clone(), status.view.subscribe(), is_busy));
        tasks.spawn(site::watch::keep_guard(Arc::clone(&status)));
        if let Some(other) = admission.other {
            tasks.spawn(site::watch::follow(address.clone(), other, Arc::clone(&status)));
        }
        Ok(Self {
            address: address.clone(),
            status,
            seat,
            commits: 0,
            ctid,
            connection: Some(connection),
            views: Views::default(),
            continuity,
            sighting: None,
            failing_since: None,
            attempted_at: Instant::now(),
            has_sites,
            _tasks: tasks,
        })
    }

    /// When the next [heartbeat](Self::heartbeat) is due.
    pub(super) fn heartbeat_at(&self) -> Instant {
        match self.failing_since {
            Some(_) => self.attempted_at + POLL_AGAIN_AFTER,
            None => self.status.lease().heartbeat_at(),
        }
    }

    /// Renews the lease with an empty commit, which also returns the next view.
    pub(super) async fn heartbeat(&mut self) -> Result<(), WriteError> {
        let known = self.status.revision.load(Ordering::SeqCst);
        let row = loop {
            let (had_sites, mut results) = (self.has_sites, view::results());
            if had_sites {
                results += &format!(", {}", site::row::SITE);
            }
            results += &format!(", {}", continuity::columns());
            self.status.lease().begin_heartbeat(Instant::now());
            let committed =
                self.commit(&CommitStatement { results, ..CommitStatement::default() }).await;
            self.attempted_at = Instant::now();
            if let Some(row) = committed?.filter(|_| had_sites == self.has_sites) {
                break row;
            }
        };
        let view = self.views.read(&row).map_err(Failure::from)?;
        // A failover may lose commits of other nodes that this one has read, and none of its own.
        if view.revision < known {
            self.connection = None;
            self.status.stop(Stopped::Ended(Ended::LostCommits(known - view.revision)));
        }
        if self.has_sites {
            self.status.note_site(site::row::parse(&row, view::END)?);
        }
        self.status.check()?;
        let (continuity, incarnation) = continuity::read(&row)?;
        if continuity.is_settled(&incarnation, self.status.id) {
            self.note_continuity(continuity);
        } else {
            // A pooler can change the server behind a connection.
            self.connection = None;
            self.connected().await?;
        }
        self.status.view.send_replace(Arc::new(view));
        self.store_sighting().await;
        Ok(())
    }

    fn note_continuity(&mut self, continuity: Continuity) {
        self.status.commits_lost_at.store(continuity.lost_at().unwrap_or(0), Ordering::SeqCst);
        self.continuity = continuity;
    }

    /// Tells the nodes that start later what this one sees of the hosts. After a failure, the next heartbeat does that.
    async fn store_sighting(&mut self) {
        let (primary, changes) = (&self.status.primary, self.status.changes.load(Ordering::SeqCst));
        let new = primary.sighting(&self.address).filter(|it| Some(*it) != self.sighting);
        let (Some(sighting), Some(connection)) = (new, &mut self.connection) else { return };
        match attend(primary, changes, Box::pin(sighting.store(connection))).await {
            Ok(()) => self.sighting = new,
            Err(failure) if failure.is_refusal() => {}
            Err(_) => self.connection = None,
        }
    }

    /// Runs a statement that changes nothing. No earlier commit can arrive after it.
    pub(super) async fn read(
        &mut self,
        text: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Vec<Row>, WriteError> {
        loop {
            match self.query(text, &parameters.bound()).await? {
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
        let row = self.commit_once(commit).await?;
        if self.has_sites {
            // Only an answer says whether there is a guard by now.
            while row.is_none() && self.commit_once(&CommitStatement::default()).await?.is_none() {}
            self.status.obey_guard();
            self.status.check()?;
        }
        Ok(row)
    }

    async fn commit_once(
        &mut self,
        commit: &CommitStatement<'_>,
    ) -> Result<Option<Row>, WriteError> {
        let CommitStatement { parts, parameters, .. } = commit;
        let id = self.status.id;
        let mut sent_with = None;
        let row = loop {
            self.connected().await?;
            let (expected, ctid) = (self.commits, self.ctid.clone());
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
                (&ctid as _, Type::TEXT),
            ]);
            match self.query(&self.text_of(commit), &bound).await? {
                Ok(mut rows) => {
                    self.commits = expected + 1;
                    if let Some(row) = rows.first() {
                        self.ctid = row.try_get("moved_to")?;
                    }
                    if let Some(row) = rows.first().filter(|_| self.has_sites) {
                        let guard = Duration::from_millis(unsigned(row, 0)?);
                        let guard = Some(guard).filter(|guard| !guard.is_zero());
                        self.status.note_commit(self.commits.cast_unsigned(), sent, guard);
                    } else if !self.has_sites {
                        self.status.note_commit_without_sites(sent);
                    }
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

    /// The statement of a commit. If there are sites, its first column is the guard.
    fn text_of(
        &self,
        CommitStatement { parts, results, parameters }: &CommitStatement<'_>,
    ) -> String {
        let [id, commits, promise, ctid] = [1, 2, 3, 4].map(|index| parameters.count() + index);
        let guard = if self.has_sites { site::row::GUARD } else { "1" };
        // Without the row, the division fails, and with it all parts.
        format!(
            "WITH fence AS (UPDATE nodes SET commits = commits + 1, promise_ms = ${promise}, at = clock_timestamp() \
             WHERE ctid = ${ctid}::tid AND id = ${id} AND commits = ${commits} RETURNING ctid::text AS moved_to, {SYNCHRONOUS}){parts} \
             SELECT {guard} / count(*){results}, max(moved_to) AS moved_to FROM fence"
        )
    }

    /// Runs a statement once, and gives it up if the primary changes meanwhile. The inner error is that of the statement.
    async fn query(
        &mut self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<Result<Vec<Row>, Failure>, WriteError> {
        let status = Arc::clone(&self.status);
        let answer = self.connected().await?.query(text, bound);
        Ok(attend(&status.primary, status.changes.load(Ordering::SeqCst), answer).await)
    }

    /// The connection. After a failure it is a new one, and [`Self::commits`] is right again.
    async fn connected(&mut self) -> Result<&mut Connection, WriteError> {
        let connection = loop {
            self.status.check()?;
            if let Some(connection) = self.connection.take() {
                break connection;
            }
            // Its future is large, and would be part of that of each statement.
            if let Err(failure) = Box::pin(self.settle()).await {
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
             WHERE id = $1 RETURNING commits, {}, ctid::text, {SYNCHRONOUS}",
            schema::sites_exist()
        );
        let primary = &self.status.primary;
        let opened = Box::pin(primary::connect_writer(&self.address, primary));
        let (mut connection, changes) = attend(primary, primary.changes(), opened).await?;
        let bound = [(&self.status.id as _, Type::UUID), (&self.commits as _, Type::INT8)];
        let rows = attend(primary, changes, connection.query(&text, &bound)).await?;
        let read = |row: &Row| {
            Ok::<(i64, bool, String), Failure>((row.try_get(0)?, row.try_get(1)?, row.try_get(2)?))
        };
        let (ended, testimony) = match rows.first().map(read).transpose()? {
            Some((commits, has_sites, ctid)) if commits >= self.commits => {
                let kept = continuity::testify(&mut connection, Testimony::Kept(self.status.id));
                let continuity = attend(primary, changes, kept).await?;
                self.note_continuity(continuity);
                (self.commits, self.ctid, self.has_sites, self.connection) =
                    (commits, ctid, has_sites, Some(connection));
                self.views.reconnected_at = Some(Instant::now());
                self.status.generation.fetch_add(1, Ordering::SeqCst);
                self.status.changes.store(changes, Ordering::SeqCst);
                self.store_sighting().await;
                return Ok(());
            }
            Some((commits, ..)) => {
                (Ended::LostCommits(self.commits.abs_diff(commits)), Testimony::Lost)
            }
            None => (Ended::Fenced, Testimony::Gone(&self.continuity)),
        };
        // If this fails, the node is still missed as a witness.
        drop(within(LEAVE_TIME, continuity::testify(&mut connection, testimony)).await);
        self.status.stop(Stopped::Ended(ended));
        Ok(())
    }

    /// Gives the connection up, and waits before the next attempt.
    ///
    /// # Errors
    /// The failure, if the retry timeout is over. Later statements then get only one attempt, until a commit succeeds.
    async fn pause_after(&mut self, failure: Failure) -> Result<(), Failure> {
        self.connection = None;
        match self.failing_since {
            None => self.note(&failure),
            Some(since) if since.elapsed() < self.address.retry_timeout => sleep(PAUSE).await,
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
    pub(super) async fn leave(mut self) {
        // The next start would wait for a standby that has just stopped.
        if self.sighting.is_some() && self.connection.is_some() {
            let refresh = async {
                primary::refresh_choice(&self.address).await;
                self.store_sighting().await;
            };
            let _ = timeout(LEAVE_TIME, Box::pin(refresh)).await;
        }
        let Some(mut connection) = self.connection else { return };
        let id = [(&self.status.id as _, Type::UUID)];
        if let Err(failure) =
            within(LEAVE_TIME, connection.query("DELETE FROM nodes WHERE id = $1", &id)).await
        {
            tracing::warn!("other nodes must wait for this node's lease to end: {failure}");
        }
    }
}

/// This comes before the admission, with which the first node of a site ends its hand-over.
async fn first_continuity(
    connection: &mut Connection,
    has_sites: bool,
) -> Result<Continuity, Failure> {
    let site = if has_sites { site::row::read(connection).await? } else { None };
    let is_handed_over = site.is_some_and(|site| site.phase == Phase::HandingOver);
    let testimony = if is_handed_over { Testimony::HandedOver } else { Testimony::Nothing };
    continuity::testify(connection, testimony).await
}

/// Adds the node's row, and returns its seat and its `ctid`.
async fn insert(
    connection: &mut Connection,
    status: &Status,
    joining: &Joining,
) -> Result<(i16, String), Failure> {
    const INSERT: &str = "INSERT INTO nodes SELECT $1, min(free), $2, $3, (SELECT revision FROM steadfast), 0, $4, \
        clock_timestamp() FROM generate_series(0, (SELECT count(*) FROM nodes)) AS free \
        WHERE free NOT IN (SELECT seat FROM nodes) ON CONFLICT DO NOTHING RETURNING seat, ctid::text";
    let (contact, lasts) = (&joining.contact[..], milliseconds(Lease::FIRST));
    let row = [
        (&status.id as _, Type::UUID),
        (&joining.name as _, Type::TEXT),
        (&contact as _, Type::BYTEA),
        (&lasts as _, Type::INT4),
    ];
    // Another node may take the seat at the same moment.
    loop {
        if let Some(row) = connection.query(INSERT, &row).await?.pop() {
            return Ok((row.try_get(0)?, row.try_get(1)?));
        }
    }
}

async fn attend<T>(
    primary: &Primary,
    changes: u64,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let done = primary.attend(changes, true, work).await;
    done.unwrap_or_else(|| Err(Failure::Other(REPLACED.to_owned())))
}

fn milliseconds(span: Duration) -> i32 {
    span.as_millis().try_into().unwrap_or(i32::MAX)
}
