//! The store in one SQLite file. It is the default, and made for production on one machine.
//!
//! One thread writes (`writer`), others read (`reader`), and one copies pages from the log into the file
//! (`checkpoint`). The file is in WAL mode with `synchronous=FULL`: everything that was acknowledged is on the disk.

mod apply;
mod audit;
mod checkpoint;
mod compile;
mod copy;
mod count;
mod disk;
mod dump;
mod examine;
mod files;
mod list;
mod open;
mod plan;
mod point;
mod queue;
mod reader;
mod registry;
mod row;
mod schema;
mod turns;
mod unreadable;
mod writer;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use uuid::Uuid;

use self::checkpoint::Checkpointer;
pub use self::copy::Reserved;
pub use self::examine::Examination;
use self::files::Files;
use self::queue::Request;
use self::reader::{Lane, Lists, Readers};
use self::unreadable::Unreadable;
use self::writer::Writer;
use crate::audit::{AuditEntry, AuditPage, AuditQuery};
use crate::error::StoreError;
use crate::item::{Counters, Item, Reply, reply};
use crate::model::{
    Batch, Changes, Check, Disk, ExecutionKey, FoundRows, Loaded, Page, RecordRange, RowQuery,
    Stats, Wake, WakeCursor,
};
use crate::{Store, StoreFuture, ready};
use filter::{Column, Filter, OrderBy, Value};

/// The store in one SQLite file.
///
/// If it is dropped without [`close`](Store::close), it also finishes what is queued, and blocks until then.
pub struct SqliteStore {
    writer: Sender<Request>,
    readers: Readers,
    unreadable: Arc<Unreadable>,
    counters: Arc<Counters>,
    thread: Mutex<Option<JoinHandle<()>>>,
    /// The absolute path of the file.
    file: PathBuf,
}

impl SqliteStore {
    /// Opens the file, or creates it.
    ///
    /// # Errors
    ///
    /// [`StoreError::Locked`], [`StoreError::ReadOnly`], [`StoreError::Corrupt`],
    /// [`StoreError::Foreign`], [`StoreError::Newer`], or [`StoreError::Open`] with the cause.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, StoreError> {
        let path = path.as_ref();
        let (conn, lock) = open::open(path)?;
        let failed = |cause: std::io::Error| StoreError::Open {
            path: path.into(),
            cause: cause.to_string().into(),
        };
        let (sender, queue) = channel();
        let counters = Arc::<Counters>::default();
        let files = Arc::new(Files::remember(path).map_err(failed)?);
        let lists = Lists::new();
        let checkpointer = Checkpointer::start(path, lists.clone(), sender.clone());
        let writer = checkpointer
            .and_then(|checkpointer| {
                Writer::new(conn, files.clone(), checkpointer, counters.clone())
            })
            .map_err(|cause| open::open_error(path, &cause))?;
        let readers = Readers::start(files, lists).map_err(failed)?;
        let thread = std::thread::Builder::new()
            .name("store-writer".into())
            .spawn(move || {
                let done = writer.run(&queue);
                // Other processes may now open the file.
                drop(lock);
                drop(done.map(|reply| reply.send(Ok(()))));
            })
            .map_err(failed)?;
        Ok(Self {
            writer: sender,
            readers,
            unreadable: Arc::default(),
            counters,
            thread: Mutex::new(Some(thread)),
            file: std::path::absolute(path).map_err(failed)?,
        })
    }

    /// Checks the file as [`open`](Self::open) does, and changes nothing. `None` if there is no database yet.
    ///
    /// # Errors
    ///
    /// Those with which [`open`](Self::open) would refuse the file.
    pub fn examine(path: &Path) -> Result<Option<Examination>, StoreError> {
        examine::examine(path)
    }

    /// The disk on which a database is, or would be.
    pub fn disk_of(path: &Path) -> Option<Disk> {
        disk::disk(path).or_else(|| disk::planned(path))
    }

    /// Limits the size of the file to `bytes`; `None` removes the limit. At the limit, commits fail as on a full disk.
    pub fn set_size_max(&self, bytes: Option<u64>) -> StoreFuture<()> {
        self.send(|reply| Request::SizeMax { bytes, reply })
    }

    /// Queues a request at once, and returns its result.
    fn send<T: Send + 'static>(&self, request: impl FnOnce(Reply<T>) -> Request) -> StoreFuture<T> {
        let (reply, answer) = reply();
        // If the writer is gone, the request is dropped and with it the reply.
        drop(self.writer.send(request(reply)));
        answer
    }

    /// As [`send`](Self::send), for an item that becomes part of a transaction.
    fn queue<T: Send + 'static>(&self, item: impl FnOnce(Reply<T>) -> Item) -> StoreFuture<T> {
        self.counters.queue();
        self.send(|reply| Request::Write(item(reply)))
    }

    fn point<T: Send + 'static>(
        &self,
        read: impl FnOnce(&rusqlite::Connection) -> rusqlite::Result<T>,
    ) -> StoreFuture<T> {
        ready(self.readers.point(read))
    }
}

impl Drop for SqliteStore {
    fn drop(&mut self) {
        let readers = self.readers.close();
        let (reply, _answer) = reply();
        drop(self.writer.send(Request::Close { readers, reply }));
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        // If the thread panicked, it has already reported that.
        drop(thread.map(JoinHandle::join));
    }
}

impl Store for SqliteStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        self.queue(|reply| Item::OpenEpoch { shard, last, reply })
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        self.queue(|reply| Item::Commit { batch, reply })
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        self.point(|conn| point::current(conn, slot, namespace, kind, id, &self.unreadable))
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        self.point(|conn| point::load(conn, key, &self.unreadable))
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        self.point(|conn| point::records(conn, key, range))
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        if query.is_short() {
            return self.point(|conn| point::owned_rows(conn, key, &query));
        }
        let key = key.clone();
        self.readers.scan(Lane::Lists(key.namespace), move |conn| {
            Ok(point::owned_rows(conn, &key, &query)?)
        })
    }

    fn wakes(
        &self,
        slots: Range<u16>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
    ) -> StoreFuture<Vec<Wake>> {
        let unreadable = self.unreadable.clone();
        self.readers.scan(Lane::Wakes, move |conn| {
            Ok(point::wakes(conn, &slots, before, after, limit, &unreadable)?)
        })
    }

    fn list(
        &self,
        namespace: Uuid,
        filter: &Filter,
        order: &[OrderBy],
        after: Option<&[u8]>,
        limit: usize,
    ) -> StoreFuture<Page> {
        let unreadable = self.unreadable.clone();
        match list::List::new(namespace, filter, order, after, limit, unreadable) {
            Ok(list) => self.readers.scan(Lane::Lists(namespace), move |conn| list.run(conn)),
            Err(error) => ready(Err(error)),
        }
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        match count::Count::new(namespace, filter, group_by) {
            Ok(count) => self.readers.scan(Lane::Lists(namespace), move |conn| count.run(conn)),
            Err(error) => ready(Err(error)),
        }
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        self.point(|conn| registry::read(conn, prefix, after))
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Option<AuditEntry>,
    ) -> StoreFuture<u64> {
        let prefix = prefix.to_owned();
        let audit = Vec::from_iter(audit);
        self.queue(|reply| Item::RegistryWrite { prefix, known, writes, audit, reply })
    }

    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        self.queue(|reply| Item::AuditAppend { entries, reply })
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        let lane = Lane::Lists(query.namespace.unwrap_or_default());
        self.readers.scan(lane, move |conn| Ok(audit::list(conn, &query)?))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.queue(|reply| Item::AuditTrim { before, count_max, reply })
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        self.point(|conn| point::meta_get(conn, key))
    }

    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        self.queue(|reply| Item::MetaPut { writes, reply })
    }

    fn probe(&self) -> StoreFuture<()> {
        self.queue(|reply| Item::Probe { reply })
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        self.point(|conn| point::meta_scan(conn, prefix))
    }

    fn check(&self) -> StoreFuture<Check> {
        self.readers.scan(Lane::Lists(Uuid::nil()), |conn| Ok(point::check(conn)?))
    }

    fn stats(&self) -> Stats {
        self.counters.stats()
    }

    fn location(&self) -> Option<String> {
        Some(self.file.display().to_string())
    }

    fn disk(&self) -> Option<Disk> {
        disk::disk(&self.file)
    }

    fn close(&self) -> StoreFuture<()> {
        let readers = self.readers.close();
        self.send(|reply| Request::Close { readers, reply })
    }
}
