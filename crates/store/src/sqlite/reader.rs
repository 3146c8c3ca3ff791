//! Connections for reading.
//!
//! Point reads take some ten microseconds and run on the caller's thread. Scans may take longer, so they have their own
//! threads. There are only a few, so that slow lists do not take the CPU from the commits. Namespaces take turns on
//! them. A list that takes long is stopped and starts again on a thread for long lists, so that short lists never queue
//! behind it. Scans for wakes have their own thread, so that deadlines never queue behind lists.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rusqlite::Connection;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::fair_queue::FairQueue;
use super::files::Files;
use super::open::{Purpose, file_error};
use crate::StoreFuture;
use crate::error::StoreError;

/// How many connections are kept for point reads. More are opened when more threads read at the same time.
const IDLE_MAX: usize = 4;

/// The number of threads for short lists, and also for long ones. It is one more than a namespace may use at the same
/// time.
const LIST_THREADS: usize = 3;

/// A list that takes longer is a long one.
const SHORT: Duration = Duration::from_millis(20);

const PREVIEW_MAX: Duration = Duration::from_millis(500);

/// After this many steps, a scan checks whether its caller still waits.
const STEPS_BETWEEN_CHECKS: i32 = 10_000;

/// A scan. If there is no connection for it, it returns the reason to the caller.
pub(super) type Job = Box<dyn FnOnce(Result<&mut Connection, StoreError>) + Send>;

/// Lists and counts that wait for a thread.
#[derive(Clone)]
pub(super) struct Lists {
    pub(super) short: Arc<FairQueue<Job>>,
    pub(super) long: Arc<FairQueue<Job>>,
}

impl Lists {
    pub(super) fn new() -> Self {
        let queue = || Arc::new(FairQueue::new(LIST_THREADS - 1));
        Self { short: queue(), long: queue() }
    }
}

/// The threads that run a scan.
#[derive(Debug, Clone, Copy)]
pub(super) enum ScanPool {
    /// The threads for lists and counts, with the namespace.
    Lists(Uuid),
    Wakes,
}

/// All threads and connections that read.
pub(super) struct Readers {
    files: Arc<Files>,
    /// `None` once the store is closed.
    idle: Mutex<Option<Vec<Connection>>>,
    lists: Lists,
    wakes: Arc<FairQueue<Job>>,
    /// Empty after the store is closed.
    threads: Mutex<Vec<JoinHandle<()>>>,
    /// Set while the store is being closed. Running scans stop.
    closing: Arc<AtomicBool>,
}

impl Readers {
    pub(super) fn start(files: Arc<Files>, lists: Lists) -> std::io::Result<Self> {
        let readers = Self {
            files,
            idle: Mutex::new(Some(Vec::new())),
            lists,
            wakes: Arc::new(FairQueue::new(1)),
            threads: Mutex::default(),
            closing: Arc::default(),
        };
        for _ in 0..LIST_THREADS {
            readers.start_thread("store-list", &readers.lists.short)?;
            readers.start_thread("store-long-list", &readers.lists.long)?;
        }
        readers.start_thread("store-wakes", &readers.wakes)?;
        Ok(readers)
    }

    fn start_thread(&self, name: &str, jobs: &Arc<FairQueue<Job>>) -> std::io::Result<()> {
        let (files, jobs) = (self.files.clone(), jobs.clone());
        let thread = std::thread::Builder::new().name(name.into());
        let thread = thread.spawn(move || work(&files, &jobs))?;
        self.threads().push(thread);
        Ok(())
    }

    /// Reads on this thread, in one transaction, so that all reads see the same state.
    pub(super) fn point<T>(
        &self,
        read: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        let idle = self.idle().as_mut().ok_or(StoreError::Closed)?.pop();
        let conn = match idle {
            Some(conn) => conn,
            None => self.files.connect(Purpose::Read)?,
        };
        let answer =
            in_transaction(&conn, read).map_err(|cause| file_error(self.files.path(), &cause))?;
        if let Some(idle) = &mut *self.idle()
            && idle.len() < IDLE_MAX
        {
            idle.push(conn);
        }
        Ok(answer)
    }

    /// Reads on a thread of the pool. The scan stops when the answer is dropped.
    pub(super) fn scan<T: Send + 'static>(
        &self,
        pool: ScanPool,
        read: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> StoreFuture<T> {
        let (scan, answer) = self.new_scan(read);
        // Once the pool is closed, the job is dropped, and the reply with it.
        match pool {
            ScanPool::Lists(namespace) => {
                let long_lists = self.lists.long.clone();
                let job = Box::new(move |conn: Result<&mut Connection, StoreError>| {
                    if let Some(scan) = scan.run(conn, Some(SHORT)) {
                        long_lists.push(namespace, scan.whole());
                    }
                });
                self.lists.short.push(namespace, job);
            }
            ScanPool::Wakes => self.wakes.push(Uuid::nil(), scan.whole()),
        }
        answer
    }

    /// A read for the writer's thread, and its answer. It fails if it takes long, because commits wait for it.
    pub(super) fn preview<T: Send + 'static>(
        &self,
        read: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> (Job, StoreFuture<T>) {
        let (scan, answer) = self.new_scan(read);
        let job = move |conn: Result<&mut Connection, StoreError>| {
            if let Some(late) = scan.run(conn, Some(PREVIEW_MAX)) {
                let cause = "long reads must wait until the database can be written again";
                drop(late.reply.send(Err(StoreError::unavailable(cause))));
            }
        };
        (Box::new(job), answer)
    }

    fn new_scan<T: Send + 'static, R>(&self, read: R) -> (Scan<T, R>, StoreFuture<T>) {
        let (reply, answer) = oneshot::channel();
        let waiting = Arc::new(());
        let scan = Scan {
            read,
            reply,
            waiting: Arc::downgrade(&waiting),
            files: self.files.clone(),
            closing: self.closing.clone(),
        };
        let answer = async move {
            let _waiting = waiting;
            answer.await.unwrap_or(Err(StoreError::Closed))
        };
        (scan, Box::pin(answer))
    }

    /// Stops running scans and closes all connections. The last ones are closed when the returned threads have ended.
    pub(super) fn close(&self) -> Vec<JoinHandle<()>> {
        self.closing.store(true, Ordering::Relaxed);
        *self.idle() = None;
        self.lists.short.close();
        self.lists.long.close();
        self.wakes.close();
        std::mem::take(&mut *self.threads())
    }

    fn threads(&self) -> std::sync::MutexGuard<'_, Vec<JoinHandle<()>>> {
        self.threads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn idle(&self) -> std::sync::MutexGuard<'_, Option<Vec<Connection>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A read and its caller.
struct Scan<T, R> {
    read: R,
    reply: oneshot::Sender<Result<T, StoreError>>,
    /// Dropped when the caller no longer waits.
    waiting: Weak<()>,
    files: Arc<Files>,
    closing: Arc<AtomicBool>,
}

impl<T, R> Scan<T, R>
where
    T: Send + 'static,
    R: Fn(&Connection) -> Result<T, Failure> + Send + 'static,
{
    /// A job without a time limit.
    fn whole(self) -> Job {
        Box::new(move |conn| {
            self.run(conn, None);
        })
    }

    /// Reads and answers. If it takes longer than `at_most`, the scan is returned and must run again.
    fn run(
        self,
        conn: Result<&mut Connection, StoreError>,
        at_most: Option<Duration>,
    ) -> Option<Self> {
        if self.reply.is_closed() {
            return None;
        }
        let end = at_most.map(|at_most| Instant::now() + at_most);
        let is_late = Arc::<AtomicBool>::default();
        let (late, waiting, closing) =
            (is_late.clone(), self.waiting.clone(), self.closing.clone());
        let breaks_off = move || {
            let is_late = end.is_some_and(|end| Instant::now() > end);
            late.store(is_late, Ordering::Relaxed);
            is_late || waiting.strong_count() == 0 || closing.load(Ordering::Relaxed)
        };
        let scan = |conn: &mut Connection| {
            conn.progress_handler(STEPS_BETWEEN_CHECKS, Some(breaks_off))?;
            // One transaction, so that all reads see the same state. A preview is in one already.
            let transaction = conn.savepoint()?;
            let answer = (self.read)(&transaction)?;
            transaction.commit()?;
            Ok(answer)
        };
        let answer = conn.and_then(|conn| {
            scan(conn).map_err(|failure: Failure| failure.into_error(self.files.path()))
        });
        let answer = match answer {
            Err(_) if self.closing.load(Ordering::Relaxed) => Err(StoreError::Closed),
            Err(_) if is_late.load(Ordering::Relaxed) => return Some(self),
            answer => answer,
        };
        // The caller may have disconnected.
        drop(self.reply.send(answer));
        None
    }
}

/// Why a scan has no answer.
#[derive(Debug)]
pub(super) enum Failure {
    Sql(rusqlite::Error),
    Store(StoreError),
}

impl Failure {
    fn into_error(self, path: &Path) -> StoreError {
        match self {
            Self::Sql(cause) => file_error(path, &cause),
            Self::Store(error) => error,
        }
    }
}

impl From<rusqlite::Error> for Failure {
    fn from(cause: rusqlite::Error) -> Self {
        Self::Sql(cause)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// After an error, the transaction is still open, and the caller must close the connection.
fn in_transaction<T>(
    conn: &Connection,
    read: impl FnOnce(&Connection) -> rusqlite::Result<T>,
) -> rusqlite::Result<T> {
    // For rusqlite's transactions, SQLite would parse these words each time. That costs as much as a short read.
    conn.prepare_cached("BEGIN")?.execute(())?;
    let answer = read(conn)?;
    conn.prepare_cached("COMMIT")?.execute(())?;
    Ok(answer)
}

/// Runs jobs until the store is closed. The connection is opened for the first job.
fn work(files: &Files, jobs: &FairQueue<Job>) {
    let mut conn = None;
    while let Some((job, _turn)) = jobs.next() {
        let mut open = match conn.take() {
            Some(open) => Ok(open),
            None => files.connect(Purpose::Read),
        };
        let scan = || job(open.as_mut().map_err(|error| error.clone()));
        // After a panic, only this scan has no answer, and the connection is replaced. The thread must continue,
        // because no other would run scans.
        if catch_unwind(AssertUnwindSafe(scan)).is_ok() {
            conn = open.ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::task::{Context, Poll, Waker};

    use super::super::SqliteStore;
    use super::*;

    fn wait<T>(mut answer: StoreFuture<T>) -> Result<T, StoreError> {
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            assert!(Instant::now() < deadline, "no answer");
            match answer.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(answer) => return answer,
                Poll::Pending => std::thread::yield_now(),
            }
        }
    }

    fn open(name: &str) -> (SqliteStore, PathBuf) {
        let folder = std::env::temp_dir().join(format!("steadfast-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let store = SqliteStore::open(folder.join("steadfast.db")).unwrap();
        (store, folder)
    }

    #[test]
    fn short_lists_do_not_wait_for_long_ones() {
        const ENDLESS: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) \
                               SELECT count(*) FROM n";
        const LONG: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000000) \
                            SELECT count(*) FROM n";
        let (store, folder) = open("long-lists");
        let list = |namespace, text: &'static str| {
            let pool = ScanPool::Lists(Uuid::from_u128(namespace));
            let count = move |conn: &Connection| Ok(conn.query_row(text, (), |row| row.get(0))?);
            store.access.readers.scan::<i64>(pool, count)
        };
        let endless: Vec<_> = (0..10).map(|namespace| list(namespace, ENDLESS)).collect();
        assert_eq!(wait(list(10, "SELECT 1")), Ok(1));
        // Long lists also finish, once a thread is free.
        drop(endless);
        assert_eq!(wait(list(10, LONG)), Ok(3_000_000));
        drop(store);
        std::fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_scan_that_panics_does_not_end_its_thread() {
        let (store, folder) = open("readers");
        for pool in [ScanPool::Lists(Uuid::nil()), ScanPool::Wakes] {
            for _ in 0..=LIST_THREADS {
                let broken = store.access.readers.scan::<()>(pool, |_| panic!("as asked"));
                assert_eq!(wait(broken), Err(StoreError::Closed));
            }
            assert_eq!(wait(store.access.readers.scan(pool, |_| Ok(1))), Ok(1));
        }
        drop(store);
        std::fs::remove_dir_all(folder).unwrap();
    }
}
