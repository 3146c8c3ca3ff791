//! The pack index, and the journals of cold runs.

mod identity;
mod read;
mod write;

use std::path::{Path, PathBuf};

use bytes::Bytes;
use rusqlite::Connection;
use uuid::Uuid;

pub(super) use self::identity::note_copy;
pub(super) use self::read::{lacks_beginning, list, totals};
pub(super) use self::write::carry_out;
use super::SqliteStore;
use super::access::Access;
use super::open::{self, beside, known_version, open_error};
use super::reader::ScanPool;
use crate::StoreFuture;
use crate::error::StoreError;
use crate::item::Item;
use crate::model::ExecutionKey;
use crate::packs::change::PackWriter;
use crate::packs::{
    ClosedQuery, ClosedRun, Cut, FEW_POINTERS, Identity, Pack, PackQuery, PackTotal, Packs,
    Pointer, Recall, TURN,
};

pub(super) struct SqlitePacks {
    access: Access,
    file: PathBuf,
    writer: PackWriter,
}

impl SqlitePacks {
    pub(super) fn new(access: &Access, file: PathBuf) -> Self {
        let written = access.clone();
        let writer =
            PackWriter::new(move |change| written.queue(|reply| Item::Packs { change, reply }));
        Self { access: access.clone(), file, writer }
    }

    fn scan<T: Send + 'static>(
        &self,
        needs_redo: bool,
        read: impl Fn(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        self.access.scan(needs_redo, ScanPool::Lists(TURN), move |conn| Ok(read(conn)?))
    }

    /// Reads something of each run: on the caller's thread, unless there are more than `few`.
    fn of_runs<T: Send + 'static>(
        &self,
        keys: Vec<ExecutionKey>,
        few: usize,
        read: fn(&Connection, &ExecutionKey) -> rusqlite::Result<T>,
    ) -> StoreFuture<Vec<T>> {
        let needs_redo =
            keys.iter().any(|key| self.access.unapplied.has_id(key.namespace, &key.id));
        let is_short = keys.len() <= few;
        let all = move |conn: &Connection| -> rusqlite::Result<Vec<T>> {
            keys.iter().map(|key| read(conn, key)).collect()
        };
        if is_short { self.access.point(needs_redo, all) } else { self.scan(needs_redo, all) }
    }
}

impl Packs for SqlitePacks {
    fn prepare(&self) -> StoreFuture<()> {
        self.writer.prepare()
    }

    fn identity(&self) -> StoreFuture<Identity> {
        let file = self.file.clone();
        let read = self.scan(false, move |_| Ok(identity::of(&file)));
        Box::pin(async move { read.await?.map_err(StoreError::unavailable) })
    }

    fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>> {
        self.access.point(false, move |conn| read::get(conn, id))
    }

    fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>> {
        self.scan(false, move |conn| list(conn, &query))
    }

    fn totals(&self) -> StoreFuture<Vec<PackTotal>> {
        self.scan(false, totals)
    }

    fn put(&self, pack: Pack) -> StoreFuture<bool> {
        self.writer.put(pack)
    }

    fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool> {
        self.writer.remove(id, revision)
    }

    fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>> {
        let unreadable = self.access.unreadable.clone();
        self.scan(self.access.unapplied.has_any(), move |conn| {
            read::closed(conn, &query, &unreadable)
        })
    }

    fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>> {
        self.of_runs(keys, 1, read::journal)
    }

    fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>> {
        self.of_runs(keys, FEW_POINTERS, read::pointer)
    }

    fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>> {
        self.writer.cut(pack, cuts)
    }

    fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>> {
        self.writer.recall(recalls)
    }
}

impl SqliteStore {
    /// As [`Packs::totals`], without a store on the file. A server may have it meanwhile.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn pack_totals(path: &Path) -> Result<Vec<PackTotal>, StoreError> {
        visit(path, totals)
    }

    /// As [`Packs::list`], without a store on the file. A server may have it meanwhile.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn list_packs(path: &Path, query: &PackQuery) -> Result<Vec<Pack>, StoreError> {
        visit(path, |conn| list(conn, query))
    }
}

/// The redo log never has a change of the pack index.
fn visit<T>(
    path: &Path,
    read: impl FnOnce(&Connection) -> rusqlite::Result<Vec<T>>,
) -> Result<Vec<T>, StoreError> {
    if !open::has_database(path)? {
        return Ok(Vec::new());
    }
    let failed = |cause| open_error(path, &cause);
    let conn = open::visit(&beside(path, "")).map_err(failed)?;
    known_version(&conn, path).map_err(failed)??;
    read(&conn).map_err(failed)
}
