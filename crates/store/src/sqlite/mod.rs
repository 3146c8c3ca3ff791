//! The store in one SQLite file. It is the default, and made for production on one machine.
//!
//! One thread writes (`writer`), others read (`reader`), and one copies pages from the log into the file
//! (`checkpoint`). The file is in WAL mode with `synchronous=FULL`: everything that was acknowledged is on the disk.
//! Under load, most commits first go to a second log of our own (`redo`), which a further thread applies (`applier`).

mod access;
mod applier;
mod apply;
mod audit;
mod check;
mod checkpoint;
mod compile;
mod copy;
mod count;
mod disk;
mod dump;
mod examine;
mod expiry;
mod fair_queue;
mod files;
mod id_search;
mod library;
mod list;
mod open;
mod packs;
mod plan;
mod point;
mod queue;
mod reader;
mod redo;
mod registry;
mod reserve;
mod row;
mod schema;
mod tables;
mod unreadable;
mod usage;
mod writer;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use uuid::Uuid;

use self::access::Access;
use self::applier::Applier;
use self::checkpoint::Checkpointer;
pub use self::copy::Reserved;
pub use self::examine::Examination;
use self::files::Files;
use self::queue::{Gatherer, Request};
use self::reader::{Lists, Readers, ScanPool};
pub use self::redo::RedoPolicy;
use self::redo::{Redo, Unapplied};
use self::tables::Tables;
use self::writer::Writer;
use crate::audit::{AuditEntry, AuditPage, AuditQuery};
use crate::error::StoreError;
use crate::expiry::{DeadlinePage, DeadlineQuery, ExpiredPage, ExpiredQuery};
use crate::id_search::{IdSearch, Searched};
use crate::item::{Counters, Item, reply};
use crate::model::{
    Batch, Changes, Check, Disk, ExecutionKey, FoundRows, Loaded, Page, RecordRange, RowQuery,
    Stats, Wake, WakeCursor,
};
use crate::packs::Packs;
use crate::usage::{Size, Usage};
use crate::{Store, StoreFuture, ready};
use filter::{Column, Filter, OrderBy, Value};

/// The store in one SQLite file.
///
/// If it is dropped without [`close`](Store::close), it also finishes what is queued, and blocks until then.
pub struct SqliteStore {
    access: Access,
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
        Self::open_with(path.as_ref(), RedoPolicy::default())
    }

    /// As [`open`](Self::open), with another policy for the redo log.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_with(path: &Path, policy: RedoPolicy) -> Result<Self, StoreError> {
        let (conn, lock) = open::open(path)?;
        let failed = |cause: std::io::Error| StoreError::Open {
            path: path.into(),
            cause: cause.to_string().into(),
        };
        let (sender, queue) = channel();
        let counters = Arc::<Counters>::default();
        let files = Arc::new(Files::remember(path).map_err(failed)?);
        let unapplied = Arc::<Unapplied>::default();
        let backlog = redo::recover(path, &conn, &unapplied, policy)?;
        let redo = Redo::new(files.clone(), policy, unapplied.clone(), &backlog);
        let (lists, to_applier) = (Lists::new(), channel());
        let (shards, tables) = Checkpointer::start(path, lists.clone(), to_applier.0.clone())
            .and_then(|checkpointer| Tables::new(conn, files.clone(), backlog, checkpointer))
            .and_then(|tables| Ok((tables.shards()?, tables)))
            .map_err(|cause| open::open_error(path, &cause))?;
        let is_room_scarce = tables.reserve.scarcity();
        let applier = Applier::start(tables, to_applier).map_err(failed)?;
        let writer = Writer {
            files: files.clone(),
            shards,
            redo,
            applier,
            is_room_scarce,
            counters: counters.clone(),
            gatherer: Gatherer::default(),
        };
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
        let (readers, unreadable) = (Arc::new(readers), Arc::default());
        Ok(Self {
            access: Access { writer: sender, readers, unapplied, unreadable, counters },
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

    /// The copy of the redo log that a store has kept beside this database, because damage has cost acknowledged changes.
    pub fn evidence_of_loss(path: &Path) -> Option<PathBuf> {
        redo::damaged_copy_of(path)
    }

    /// The disk on which a database is, or would be.
    pub fn disk_of(path: &Path) -> Option<Disk> {
        disk::disk(path).or_else(|| disk::planned(path))
    }

    /// Limits the size of the file to `bytes`; `None` removes the limit. At the limit, commits fail as on a full disk.
    pub fn set_size_max(&self, bytes: Option<u64>) -> StoreFuture<()> {
        self.access.send(|reply| Request::SizeMax { bytes, reply })
    }
}

impl Drop for SqliteStore {
    fn drop(&mut self) {
        let readers = self.access.readers.close();
        let (reply, _answer) = reply();
        drop(self.access.writer.send(Request::Close { readers, reply }));
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        // If the thread panicked, it has already reported that.
        drop(thread.map(JoinHandle::join));
    }
}

impl Store for SqliteStore {
    fn open_epoch(&self, shard: u32, last: Option<u64>) -> StoreFuture<u64> {
        self.access.queue(|reply| Item::OpenEpoch { shard, last, reply })
    }

    fn commit(&self, batch: Batch) -> StoreFuture<()> {
        self.access.queue(|reply| Item::Commit { batch, reply })
    }

    fn current(
        &self,
        slot: u16,
        namespace: Uuid,
        kind: u8,
        id: &str,
    ) -> StoreFuture<Option<ExecutionKey>> {
        let (id, unreadable) = (id.to_owned(), self.access.unreadable.clone());
        self.access.point(self.access.unapplied.has_id(namespace, &id), move |conn| {
            point::current(conn, slot, namespace, kind, &id, &unreadable)
        })
    }

    fn load(&self, key: &ExecutionKey) -> StoreFuture<Option<Loaded>> {
        let (key, unreadable) = (key.clone(), self.access.unreadable.clone());
        let needs_redo = self.access.unapplied.has_id(key.namespace, &key.id);
        self.access.point(needs_redo, move |conn| point::load(conn, &key, &unreadable))
    }

    fn records(&self, key: &ExecutionKey, range: RecordRange) -> StoreFuture<Vec<(u64, Bytes)>> {
        let (needs_redo, key) = (self.access.unapplied.has_id(key.namespace, &key.id), key.clone());
        self.access.point(needs_redo, move |conn| point::records(conn, &key, range))
    }

    fn owned_rows(&self, key: &ExecutionKey, query: RowQuery) -> StoreFuture<FoundRows> {
        let unchanged = self.access.unapplied.unchanged_rows(key, &query.ranges);
        let (needs_redo, key) = (unchanged != query.ranges, key.clone());
        if needs_redo && let Some(found) = self.access.rows_before_changes(&key, &query, unchanged)
        {
            return ready(Ok(found));
        }
        if query.is_short() {
            return self
                .access
                .point(needs_redo, move |conn| point::owned_rows(conn, &key, &query));
        }
        self.access.scan(needs_redo, ScanPool::Lists(key.namespace), move |conn| {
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
        let unreadable = self.access.unreadable.clone();
        self.access.scan(self.access.unapplied.has_any(), ScanPool::Wakes, move |conn| {
            Ok(point::wakes(conn, &slots, before, after, limit, &unreadable)?)
        })
    }

    fn deadlines(&self, query: DeadlineQuery) -> StoreFuture<DeadlinePage> {
        let unreadable = self.access.unreadable.clone();
        self.access.scan(self.access.unapplied.has_any(), ScanPool::Wakes, move |conn| {
            Ok(expiry::deadlines(conn, &query, &unreadable)?)
        })
    }

    fn expired(&self, query: ExpiredQuery) -> StoreFuture<ExpiredPage> {
        let unreadable = self.access.unreadable.clone();
        self.access.scan(self.access.unapplied.has_any(), ScanPool::Wakes, move |conn| {
            Ok(expiry::expired(conn, &query, &unreadable)?)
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
        let unreadable = self.access.unreadable.clone();
        match list::List::new(namespace, filter, order, after, limit, unreadable) {
            Ok(list) => self.access.scan_namespace(namespace, move |conn| list.run(conn)),
            Err(error) => ready(Err(error)),
        }
    }

    fn search_ids(&self, search: IdSearch) -> StoreFuture<Searched> {
        let (namespace, unreadable) = (search.namespace, self.access.unreadable.clone());
        self.access
            .scan_namespace(namespace, move |conn| id_search::run(conn, &search, &unreadable))
    }

    fn count(
        &self,
        namespace: Uuid,
        filter: &Filter,
        group_by: &[Column],
    ) -> StoreFuture<Vec<(Vec<Value>, u64)>> {
        match count::Count::new(namespace, filter, group_by) {
            Ok(count) => self.access.scan_namespace(namespace, move |conn| count.run(conn)),
            Err(error) => ready(Err(error)),
        }
    }

    fn registry_read(&self, prefix: &str, after: u64) -> StoreFuture<Changes> {
        ready(self.access.readers.point(|conn| registry::read(conn, prefix, after)))
    }

    fn registry_write(
        &self,
        prefix: &str,
        known: u64,
        writes: Vec<(String, Option<Bytes>)>,
        audit: Vec<AuditEntry>,
    ) -> StoreFuture<u64> {
        let prefix = prefix.to_owned();
        self.access.queue(|reply| Item::RegistryWrite { prefix, known, writes, audit, reply })
    }

    fn audit_append(&self, entries: Vec<AuditEntry>) -> StoreFuture<()> {
        self.access.queue(|reply| Item::AuditAppend { entries, reply })
    }

    fn audit_list(&self, query: AuditQuery) -> StoreFuture<AuditPage> {
        let namespace = query.namespace.unwrap_or_default();
        self.access.scan_namespace(namespace, move |conn| Ok(audit::list(conn, &query)?))
    }

    fn audit_trim(&self, before: i64, count_max: u32) -> StoreFuture<()> {
        self.access.queue(|reply| Item::AuditTrim { before, count_max, reply })
    }

    fn meta_get(&self, key: &str) -> StoreFuture<Option<Bytes>> {
        ready(self.access.readers.point(|conn| point::meta_get(conn, key)))
    }

    fn meta_put(&self, writes: Vec<(String, Option<Bytes>)>) -> StoreFuture<()> {
        if crate::asks_to_raise_format(&writes) {
            return self.raise_format();
        }
        self.access.queue(|reply| Item::MetaPut { writes, reply })
    }

    fn probe(&self) -> StoreFuture<()> {
        self.access.queue(|reply| Item::Probe { reply })
    }

    fn meta_scan(&self, prefix: &str) -> StoreFuture<Vec<(String, Bytes)>> {
        ready(self.access.readers.point(|conn| point::meta_scan(conn, prefix)))
    }

    fn check(&self) -> StoreFuture<Check> {
        self.access.scan_namespace(Uuid::nil(), |conn| Ok(check::check(conn)?))
    }

    fn stats(&self) -> Stats {
        self.access.counters.stats()
    }

    fn location(&self) -> Option<String> {
        Some(self.file.display().to_string())
    }

    fn disk(&self) -> Option<Disk> {
        disk::disk(&self.file)
    }

    fn size(&self) -> StoreFuture<Option<Size>> {
        ready(self.access.readers.point(usage::size))
    }

    fn usage(&self) -> StoreFuture<Usage> {
        usage::read(
            self.access.scan_namespace(Uuid::nil(), usage::groups),
            Arc::clone(&self.access.readers),
        )
    }

    fn packs(&self) -> Option<Arc<dyn Packs>> {
        Some(Arc::new(packs::SqlitePacks::new(&self.access, self.file.clone())))
    }

    fn raise_format(&self) -> StoreFuture<()> {
        self.access.queue(|reply| Item::RaiseFormat { reply })
    }

    fn close(&self) -> StoreFuture<()> {
        let readers = self.access.readers.close();
        self.access.send(|reply| Request::Close { readers, reply })
    }
}
