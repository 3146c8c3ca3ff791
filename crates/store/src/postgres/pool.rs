//! Connections for reading. They are opened when a read needs them, and closed when they have been idle for a while.
//!
//! Lists may take long, so they have their own connections, and one namespace cannot take all of them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use hashbrown::HashMap;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};
use tokio_postgres::Row;
use uuid::Uuid;

use super::address::PostgresAddress;
use super::connection::{Connection, Purpose};
use super::failure::Failure;
use super::opening::ROOM_WAIT;
use super::primary::Primary;
use super::statement::Parameters;
use super::withheld::is_withheld;
use crate::StoreFuture;
use crate::error::StoreError;
use crate::sync::lock;

/// One connection for each purpose. With fewer, a slow list would hold up reads by a key.
const SIZE_MIN: usize = 3;
/// Between two searches for connections that have been idle for too long.
const SWEEP_AFTER: Duration = Duration::from_secs(1);
/// After a connection could not be opened, the pool is smaller for this time.
const CONNECT_AGAIN_AFTER: Duration = Duration::from_secs(2);
/// It reads no row, but needs a connection, and the locks and permissions that the load of an execution needs.
const TEST_READ: &str = "SELECT FROM executions, journal, snapshots WHERE false";
const TEST_AGAIN_AFTER: Duration = Duration::from_millis(400);

/// The most connections that a node opens, with that of its writer.
pub(super) fn size(address: &PostgresAddress) -> usize {
    address.pool_size.max(SIZE_MIN)
}

/// How many connections of a node have this purpose.
fn share(size: usize, purpose: Purpose) -> usize {
    match purpose {
        Purpose::Write => 1,
        Purpose::Point => size / 2,
        Purpose::List => (size - 1) / 2,
    }
}

/// A statement that only reads, and how its rows become the answer.
pub(super) struct Read<T> {
    text: String,
    parameters: Parameters<'static>,
    answer: Box<dyn FnOnce(Vec<Row>) -> Result<T, StoreError> + Send>,
}

impl<T> Read<T> {
    pub(super) fn new(
        text: String,
        parameters: Parameters<'static>,
        answer: impl FnOnce(Vec<Row>) -> Result<T, StoreError> + Send + 'static,
    ) -> Self {
        Self { text, parameters, answer: Box::new(answer) }
    }

    /// For a tool that has a connection, and no pool.
    pub(super) async fn run(self, connection: &mut Connection) -> Result<T, StoreError> {
        let rows = connection.query(&self.text, &self.parameters.bound()).await;
        (self.answer)(rows.map_err(StoreError::unavailable)?)
    }
}

pub(super) struct Pool {
    address: PostgresAddress,
    purpose: Purpose,
    primary: Arc<Primary>,
    runtime: Handle,
    created_at: Instant,
    /// One for each connection. It is closed with the store.
    permits: Arc<Semaphore>,
    /// A connection is only used while this number is the one with which it was opened. It grows when the writer connects
    /// again: that may have moved to another host, while the old one still answers. It also grows when a connection stays
    /// silent: a proxy that has forgotten one idle connection has probably forgotten all.
    generation: Arc<AtomicU64>,
    /// Reads take the last one, so that the others stay idle if one is enough.
    idle: Mutex<Vec<Pooled>>,
    /// Each connection has a clone, also while it is lent.
    open: Arc<()>,
    /// Whether the log has said so since the last new connection.
    has_shrunk: AtomicBool,
    /// Since when reads by a key fail, and the last cause. It is set while [`Self::test_reads`] runs.
    failing: Mutex<Option<(Instant, String)>>,
    /// The permits of the namespaces that have lists in progress.
    turns: Mutex<HashMap<Uuid, Weak<Semaphore>>>,
}

struct Pooled {
    connection: Connection,
    generation: u64,
    /// [`Primary::changes`] before it was opened.
    changes: u64,
    used_at: Instant,
    _open: Arc<()>,
}

impl Pool {
    pub(super) fn new(
        address: &PostgresAddress,
        purpose: Purpose,
        generation: &Arc<AtomicU64>,
    ) -> Arc<Self> {
        if purpose == Purpose::Point && address.pool_size < SIZE_MIN {
            tracing::warn!(
                "the URL allows {} connections, but a node needs up to {SIZE_MIN}: for writes, for reads by a key, and for lists",
                address.pool_size
            );
        }
        let pool = Arc::new(Self {
            address: address.clone(),
            purpose,
            primary: Primary::of(address),
            runtime: Handle::current(),
            created_at: Instant::now(),
            permits: Arc::new(Semaphore::new(share(size(address), purpose))),
            generation: Arc::clone(generation),
            idle: Mutex::default(),
            open: Arc::default(),
            has_shrunk: AtomicBool::default(),
            failing: Mutex::default(),
            turns: Mutex::default(),
        });
        pool.runtime.spawn(Self::close_idle(Arc::downgrade(&pool)));
        pool
    }

    /// One connection for reads by a key stays, so that the node can work while other programs have all the rest.
    async fn close_idle(pool: Weak<Self>) {
        loop {
            sleep(SWEEP_AFTER).await;
            let Some(pool) = pool.upgrade() else { return };
            let mut idle = lock(&pool.idle);
            let spare = idle.len().saturating_sub(usize::from(pool.purpose == Purpose::Point));
            let is_due = |pooled: &mut Pooled| pooled.used_at.elapsed() >= pool.address.pool_idle;
            idle.extract_if(..spare, is_due).for_each(|pooled| pooled.connection.close());
        }
    }

    pub(super) fn read<T: Send + 'static>(self: &Arc<Self>, read: Read<T>) -> StoreFuture<T> {
        let pool = Arc::clone(self);
        Box::pin(async move {
            let rows = pool.query(&read.text, &read.parameters).await?;
            // A list may fail because of its filter.
            if let (Err(failure), Purpose::Point) = (&rows, pool.purpose) {
                pool.note(failure);
            }
            (read.answer)(rows.map_err(StoreError::unavailable)?)
        })
    }

    /// `None` if a hosted database withholds a part of the statement. No failure counts for [`Self::fault`].
    pub(super) async fn read_unless_withheld<T>(
        &self,
        read: Read<T>,
    ) -> Result<Option<T>, StoreError> {
        match self.query(&read.text, &read.parameters).await? {
            Err(failure) if is_withheld(&failure) => Ok(None),
            rows => (read.answer)(rows.map_err(StoreError::unavailable)?).map(Some),
        }
    }

    /// As [`Self::read`], when it is the turn of this namespace.
    pub(super) fn read_in_turn<T: Send + 'static>(
        self: &Arc<Self>,
        namespace: Uuid,
        read: Read<T>,
    ) -> StoreFuture<T> {
        let mut all = lock(&self.turns);
        all.retain(|_, turns| turns.strong_count() > 0);
        let turns = all.get(&namespace).and_then(Weak::upgrade);
        let half = (share(size(&self.address), self.purpose) / 2).max(1);
        let turns = turns.unwrap_or_else(|| Arc::new(Semaphore::new(half)));
        all.insert(namespace, Arc::downgrade(&turns));
        let read = self.read(read);
        Box::pin(async move {
            let _turn = turns.acquire().await;
            read.await
        })
    }

    /// Why reads have failed for longer than the retry timeout.
    pub(super) fn fault(&self) -> Option<StoreError> {
        let (since, cause) = lock(&self.failing).clone()?;
        (since.elapsed() >= self.address.retry_timeout)
            .then(|| StoreError::unavailable(format!("reads fail: {cause}")))
    }

    fn note(self: &Arc<Self>, failure: &Failure) {
        match &mut *lock(&self.failing) {
            Some((_, cause)) => *cause = failure.to_string(),
            failing => {
                *failing = Some((Instant::now(), failure.to_string()));
                tracing::warn!("reads from the database fail: {failure}");
                self.runtime.spawn(Self::test_reads(Arc::downgrade(self)));
            }
        }
    }

    /// Finds out when reads work again. Other reads cannot show that: a node that is not ready gets no calls, and a lock may
    /// hold up only some tables.
    async fn test_reads(pool: Weak<Self>) {
        loop {
            sleep(TEST_AGAIN_AFTER).await;
            let Some(pool) = pool.upgrade() else { return };
            match pool.query(TEST_READ, &Parameters::default()).await {
                Ok(Ok(_)) => {
                    *lock(&pool.failing) = None;
                    tracing::warn!("reads from the database work again");
                    return;
                }
                Ok(Err(failure)) => pool.note(&failure),
                Err(_) => return,
            }
        }
    }

    /// The outer error says that the pool is closed.
    async fn query(
        &self,
        text: &str,
        parameters: &Parameters<'_>,
    ) -> Result<Result<Vec<Row>, Failure>, StoreError> {
        let asked_at = Instant::now();
        let mut permit = self.permit().await?;
        loop {
            let generation = self.generation.load(Ordering::SeqCst);
            let changes = self.primary.changes();
            let idle = std::iter::from_fn(|| lock(&self.idle).pop())
                .find(|pooled| (pooled.generation, pooled.changes) == (generation, changes));
            let was_idle = idle.is_some();
            let pooled = match idle {
                Some(pooled) => pooled,
                None => match self.attend(changes, self.connect()).await {
                    Some(Ok(connection)) => self.adopt(connection, generation, changes),
                    Some(Err(failure)) if self.is_worth_waiting(&failure, asked_at) => {
                        self.shrink(permit, &failure);
                        permit = self.permit().await?;
                        continue;
                    }
                    Some(Err(failure)) => return Ok(Err(failure)),
                    None => continue,
                },
            };
            let Some(rows) = self.lend(pooled, text, parameters).await else { continue };
            match &rows {
                Err(Failure::Silent(_)) => {
                    self.generation.fetch_max(generation + 1, Ordering::SeqCst);
                    return Ok(rows);
                }
                // The database may have restarted since the last use of the connection.
                Err(failure) if was_idle && failure.is_lost_connection() => {}
                _ if self.generation.load(Ordering::SeqCst) == generation => return Ok(rows),
                _ => {}
            }
        }
    }

    /// Runs a statement, and keeps the connection if it still works. `None` if the primary was replaced meanwhile.
    async fn lend(
        &self,
        pooled: Pooled,
        text: &str,
        parameters: &Parameters<'_>,
    ) -> Option<Result<Vec<Row>, Failure>> {
        let (changes, bound) = (pooled.changes, parameters.bound());
        let mut lent = Lent { pool: self, pooled: None, is_running: true };
        let query = lent.pooled.insert(pooled).connection.query(text, &bound);
        let rows = self.attend(changes, query).await;
        lent.is_running = false;
        if rows.as_ref().is_none_or(|rows| rows.as_ref().is_err_and(|it| !it.is_canceled())) {
            lent.pooled = None;
        }
        rows
    }

    /// A list may take long, so only a read by a key that hangs makes the node look for another primary.
    async fn attend<T>(&self, changes: u64, work: impl Future<Output = T>) -> Option<T> {
        self.primary.attend(changes, self.purpose != Purpose::List, work).await
    }

    fn adopt(&self, connection: Connection, generation: u64, changes: u64) -> Pooled {
        self.has_shrunk.store(false, Ordering::Relaxed);
        let open = Arc::clone(&self.open);
        Pooled { connection, generation, changes, used_at: Instant::now(), _open: open }
    }

    /// Whether a read that has got no new connection can expect one: of this pool, or one that somebody else closes. A node
    /// that starts would end without its first reads, so they wait longer.
    fn is_worth_waiting(&self, failure: &Failure, asked_at: Instant) -> bool {
        let is_starting = self.purpose == Purpose::Point && self.created_at.elapsed() < ROOM_WAIT;
        let may_wait = is_starting || asked_at.elapsed() < self.address.retry_timeout;
        Arc::strong_count(&self.open) > 1 || may_wait && matches!(failure, Failure::Crowded(_))
    }

    async fn permit(&self) -> Result<OwnedSemaphorePermit, StoreError> {
        Arc::clone(&self.permits).acquire_owned().await.map_err(|_| StoreError::Closed)
    }

    /// Holds a permit back for a while, so that reads wait for the connections that the pool has.
    fn shrink(&self, permit: OwnedSemaphorePermit, failure: &Failure) {
        if !self.has_shrunk.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "reads share fewer connections, because no new one can be opened: {failure}"
            );
        }
        self.runtime.spawn(async move {
            sleep(CONNECT_AGAIN_AFTER).await;
            drop(permit);
        });
    }

    /// Callers may be outside of the runtime.
    async fn connect(&self) -> Result<Connection, Failure> {
        let (address, purpose) = (self.address.clone(), self.purpose);
        let opened = self.runtime.spawn(async move { Connection::open(&address, purpose).await });
        opened.await.map_err(|error| Failure::Other(error.to_string()))?
    }

    /// Later reads get [`StoreError::Closed`].
    pub(super) fn close(&self) {
        self.permits.close();
        lock(&self.idle).drain(..).for_each(|pooled| pooled.connection.close());
    }
}

/// A connection that goes back to its pool.
struct Lent<'p> {
    pool: &'p Pool,
    pooled: Option<Pooled>,
    is_running: bool,
}

impl Drop for Lent<'_> {
    fn drop(&mut self) {
        let Self { pool, pooled, is_running } = self;
        let Some(mut pooled) = pooled.take().filter(|_| !pool.permits.is_closed()) else { return };
        pooled.used_at = Instant::now();
        // If a statement still runs, its caller has disconnected.
        match (*is_running, pool.purpose) {
            (false, _) => lock(&pool.idle).push(pooled),
            (true, Purpose::List) => pooled.connection.cancel(),
            // It ends soon. Until then, reads take the other connections first.
            (true, _) => lock(&pool.idle).insert(0, pooled),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_purpose_has_a_share_of_each_size() {
        let shares =
            |size| [Purpose::Write, Purpose::Point, Purpose::List].map(|it| share(size, it));
        assert_eq!([3, 4, 9].map(shares), [[1, 1, 1], [1, 2, 1], [1, 4, 4]]);
        for size in SIZE_MIN..100 {
            assert_eq!(shares(size).iter().sum::<usize>(), size);
        }
    }
}
