//! A node's row in the database, and the connection over which it writes. See `postgres/node.rs` of the store.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use store::continuity::{Continuity, Testimony};
use store::site::{Site, Wait};
use store::{Lease, Member, StoreError, View};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::Database;
use super::standing::Standing;
use super::tables::{MemberRow, Refusal, Seen, Tables};
use crate::network::Endpoint;
use crate::scheduler::{self, Millis, ProcessId};
use crate::shared::Shared;
use crate::trace;

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// Between two heartbeats, while they fail.
const POLL_AGAIN_AFTER: Duration = Duration::from_millis(400);
/// How long a node that stops waits for the database.
const LEAVE_TIME: Duration = Duration::from_secs(1);

/// What a node shows to others than its writer.
pub(super) struct Status {
    pub(super) id: Uuid,
    pub(super) database: Arc<Database>,
    pub(super) endpoint: Endpoint,
    pub(super) lease: Shared<Lease>,
    pub(super) view: watch::Sender<Arc<View>>,
    /// Also if its site may not work any more.
    pub(super) is_fenced: watch::Sender<bool>,
    pub(super) standing: Standing,
    pub(super) continuity: Shared<Continuity>,
    /// How many it has tried to commit.
    pub(super) batches: Shared<u64>,
}

pub(super) struct Node {
    pub(super) status: Arc<Status>,
    /// The number after the last acknowledged commit.
    commits: u64,
    /// `None` after a failure. The number in the database is unknown then.
    connection: Option<ProcessId>,
    failing_since: Option<Instant>,
    attempted_at: Instant,
    reconnected_at: Option<Instant>,
    /// The number of commits of each member, and when the lease of that commit ends.
    leases: BTreeMap<Uuid, (u64, Instant)>,
}

/// The result of a commit that got through.
pub(super) struct Committed<T> {
    pub(super) result: T,
    is_acknowledged: bool,
}

impl Node {
    pub(super) async fn join(
        database: Arc<Database>,
        endpoint: Endpoint,
    ) -> Result<Self, StoreError> {
        let other = database.wait_at_gate(endpoint).await;
        let site = database.of_site.as_ref().map(|it| it.name.clone());
        let (id, now, connection) = (Uuid::new_v4(), Instant::now(), database.connect());
        let name = format!("{}/{:.4}", scheduler::name(endpoint.process), id.to_string());
        let joined = database.query(endpoint, connection, move |tables| {
            site.map_or(Ok(()), |site| tables.admit(&site, other.as_ref()))?;
            trace::outline(format_args!("{name} joins"));
            let (at, lasts) = (scheduler::now(), millis(Lease::FIRST));
            let continuity = tables.testify(Testimony::Nothing);
            tables.members.insert(id, MemberRow { name, commits: 0, at, lasts });
            Ok::<_, Wait>(continuity)
        });
        let continuity = Shared::new(joined.await.map_err(unavailable)?.map_err(unavailable)?);
        let (lease, standing) = (Shared::new(Lease::new(now)), Standing::new(now));
        let (view, is_fenced, batches) = Default::default();
        Ok(Self {
            status: Arc::new(Status {
                id,
                database,
                endpoint,
                lease,
                view,
                is_fenced,
                standing,
                continuity,
                batches,
            }),
            commits: 0,
            connection: Some(connection),
            failing_since: None,
            attempted_at: now,
            reconnected_at: None,
            leases: BTreeMap::new(),
        })
    }

    pub(super) fn heartbeat_at(&self) -> Instant {
        match self.failing_since {
            Some(_) => self.attempted_at + POLL_AGAIN_AFTER,
            None => self.status.lease.lock().heartbeat_at(),
        }
    }

    /// Renews the lease with an empty commit, which also returns the next view.
    pub(super) async fn heartbeat(&mut self) -> Result<(), StoreError> {
        let seen = loop {
            self.status.lease.lock().begin_heartbeat(Instant::now());
            let committed = self.commit(false, |tables| tables.poll()).await;
            self.attempted_at = Instant::now();
            if let Committed { result, is_acknowledged: true } = committed? {
                break result;
            }
        };
        if seen.revision < self.status.view.borrow().revision {
            return Err(self.end_after_loss());
        }
        let view = self.view(seen);
        self.status.view.send_replace(Arc::new(view));
        Ok(())
    }

    fn end_after_loss(&self) -> StoreError {
        self.status.is_fenced.send_replace(true);
        unavailable("the database has lost commits")
    }

    fn view(&mut self, Seen { members, owners, revision, continuity, site }: Seen) -> View {
        *self.status.continuity.lock() = continuity;
        self.status.note_site(site);
        let before = std::mem::take(&mut self.leases);
        let member = |(id, row, left): (Uuid, MemberRow, Millis)| {
            let MemberRow { name, commits, lasts, .. } = row;
            let mut end = Instant::now() + Duration::from_millis(left);
            if let Some((_, first)) = before.get(&id).filter(|(seen, _)| *seen == commits) {
                end = end.min(*first);
            }
            self.leases.insert(id, (commits, end));
            let excused = Lease::excused(Duration::from_millis(lasts));
            let promise_end = self.reconnected_at.map_or(end, |at| end.max(at + excused));
            // The port is found by the id, but a member without a contact counts as a tool.
            Member { id, name, contact: Bytes::from_static(b"port"), commits, promise_end }
        };
        View { members: members.into_iter().map(member).collect(), owners, revision }
    }

    /// Runs a statement at most once. After an error, it is unknown whether it has run.
    pub(super) async fn commit<T: Send + 'static>(
        &mut self,
        writes: bool,
        statement: impl FnOnce(&mut Tables) -> T + Send + 'static,
    ) -> Result<Committed<T>, StoreError> {
        // The real store knows the result of a statement whose answer is lost, because it reads before it writes.
        let (statement, result) = (Shared::new(Some(statement)), Shared::new(None));
        // The number of the commit, when it was sent, and the guard that it has read.
        let counted = Shared::<Option<(u64, Instant, Option<Duration>)>>::default();
        let is_acknowledged = loop {
            let connection = self.connected().await?;
            // A failover has undone it. The real store sends it again, but a statement of the model runs only once.
            if counted.lock().is_some_and(|(number, ..)| (self.commits + number) % 2 == 1) {
                return Err(self.end_after_loss());
            }
            if result.lock().is_some() {
                trace::count("commits that got through without an answer");
                break false;
            }
            let (id, expected, sent) = (self.status.id, self.commits, Instant::now());
            let lasts = self.status.lease.lock().send(sent, writes);
            let (statement, kept, noted) = (statement.clone(), result.clone(), counted.clone());
            let run = move |tables: &mut Tables| {
                tables.count_commit(id, expected, millis(lasts), writes)?;
                *noted.lock() =
                    Some((expected + 1, sent, tables.site.as_ref().and_then(Site::guard_in_force)));
                *kept.lock() = statement.lock().take().map(|statement| statement(tables));
                Ok(())
            };
            match self.status.database.query(self.status.endpoint, connection, run).await {
                Ok(Ok(())) => {
                    self.commits = expected + 1;
                    self.status.lease.lock().acknowledge(sent, lasts, Instant::now());
                    break true;
                }
                Ok(Err(Refusal::DiskFull)) => {
                    self.failing_since.get_or_insert_with(Instant::now);
                    return Err(unavailable("the disk is full"));
                }
                Ok(Err(Refusal::WrongNumber)) => {
                    self.pause_after(unavailable("a wrong number")).await?
                }
                Err(error) => self.pause_after(unavailable(error)).await.inspect_err(|_| {
                    if writes && result.lock().is_some() {
                        trace::count("commits that got through, but failed for the server");
                    }
                })?,
            }
        };
        self.failing_since = None;
        let counted = counted.lock().take();
        if counted
            .is_some_and(|(number, sent, guard)| !self.status.note_commit(number, sent, guard))
        {
            return Err(unavailable("the guard has run out"));
        }
        let result =
            result.lock().take().ok_or_else(|| unavailable("the statement has not run"))?;
        Ok(Committed { result, is_acknowledged })
    }

    /// After a failure the connection is a new one, and no statement of the old one can run any more.
    async fn connected(&mut self) -> Result<ProcessId, StoreError> {
        loop {
            if *self.status.is_fenced.borrow() {
                return Err(unavailable("other nodes have taken its place"));
            }
            if let Some(connection) = self.connection {
                return Ok(connection);
            }
            let Status { id, ref database, endpoint, .. } = *self.status;
            let connection = database.connect();
            let (commits, known) = (self.commits, self.status.continuity.lock().clone());
            let settle = move |tables: &mut Tables| tables.settle(id, commits, &known);
            match database.query(endpoint, connection, settle).await {
                Ok(Some((commits, continuity))) => {
                    *self.status.continuity.lock() = continuity;
                    (self.commits, self.connection) = (commits, Some(connection));
                    self.reconnected_at = Some(Instant::now());
                }
                Ok(None) => _ = self.status.is_fenced.send_replace(true),
                Err(error) => self.pause_after(unavailable(error)).await?,
            }
        }
    }

    /// Gives the connection up, and waits before the next attempt. Returns the error if the timeout is over.
    async fn pause_after(&mut self, error: StoreError) -> Result<(), StoreError> {
        trace::detail(&error);
        self.connection = None;
        match self.failing_since {
            None => self.failing_since = Some(Instant::now()),
            Some(since) if millis(since.elapsed()) < self.status.database.timeout => {
                sleep(PAUSE).await
            }
            Some(_) => return Err(error),
        }
        Ok(())
    }

    pub(super) async fn leave(self) {
        let Some(connection) = self.connection else { return };
        let Status { id, ref database, endpoint, .. } = *self.status;
        let left = database.query(endpoint, connection, move |tables| {
            if let Some(row) = tables.members.remove(&id) {
                trace::outline(format_args!("{} leaves", row.name));
            }
        });
        // If this fails, the others fence the node.
        let _ = timeout(LEAVE_TIME, left).await;
    }
}

pub(super) fn unavailable(cause: impl std::fmt::Display) -> StoreError {
    StoreError::Unavailable { cause: cause.to_string().into() }
}

fn millis(span: Duration) -> Millis {
    span.as_millis() as Millis
}
