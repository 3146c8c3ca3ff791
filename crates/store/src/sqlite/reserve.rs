//! Room on the disk that the store keeps, so that it can delete when the disk is full (docs/internals/sqlite.md#a-full-disk).
//!
//! A deletion needs room in the WAL. The WAL only begins again after a checkpoint, and that needs room for the pages which the
//! database file still lacks. So a file without content holds the room for these pages, and a margin by which deletions may let the
//! database grow. The WAL has its own room allocated, where no other program can take it.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use platform::file_system::{self, allocate};
use platform::files::room;
use rusqlite::{Connection, ffi};

use super::checkpoint::run_checkpoint;
use super::open::{RESERVE, beside, remove_reserve};
use super::row::unsigned;
use crate::item::Item;
use crate::model::{REMOVING_KIND, Write};
use crate::packs::change::PackChange;

/// The room of the WAL is an eighth of the disk, and at most this. The margin is half of it. Both can take a full redo log.
const WAL_ROOM_MAX: u64 = 8 << 20;
/// The file grows in such steps, so that few commits change it: on a disk that is almost full, and on others.
const STEP: (u64, u64) = (256 << 10, 1 << 20);
/// A checkpoint gets this much more room than its pages have, for whole blocks and the file system's own records.
const OVERHEAD: u64 = 32 << 10;
/// A new run is refused without this much room for further data, and so is a probe.
const HEADROOM: u64 = 64 << 10;
/// With less free room, the tables might not take what the redo log has acknowledged.
const SCARCE: u64 = 16 << 20;
/// With less free room, the file keeps its name. So no other program takes its room while the server is stopped.
const NAMED_BELOW: u64 = 1 << 30;

pub(super) struct Reserve {
    database: PathBuf,
    file: Option<File>,
    held: u64,
    wal_room: u64,
    page_size: u64,
    /// The database may have this many bytes before the file must grow.
    covered: u64,
    is_scarce: Arc<AtomicBool>,
}

/// Whether an item may use a part of the margin.
pub(super) fn leads_to_room(item: &Item) -> bool {
    let may_remove = |write: &Write| write.key.kind == REMOVING_KIND;
    frees_room(item)
        || matches!(item, Item::Commit { batch, .. } if batch.writes.iter().any(may_remove))
}

/// Whether an item frees room, or must come before one that does.
fn frees_room(item: &Item) -> bool {
    let removes = |write: &Write| {
        let removed = write.owned_rows.iter().filter(|(_, value)| value.is_none()).count();
        write.delete || 2 * removed > write.owned_rows.len()
    };
    match item {
        Item::Commit { batch, .. } => batch.writes.iter().any(removes),
        Item::Packs { change, .. } => !matches!(change, PackChange::Recall(_)),
        Item::OpenEpoch { .. } | Item::RegistryWrite { .. } | Item::AuditTrim { .. } => true,
        _ => false,
    }
}

fn needs_headroom(item: &Item) -> bool {
    match item {
        Item::Commit { batch, .. } => batch.writes.iter().any(Write::begins),
        _ => matches!(item, Item::Probe { .. }),
    }
}

pub(super) fn is_disk_full(cause: &rusqlite::Error) -> bool {
    matches!(cause.sqlite_extended_error_code(), Some(ffi::SQLITE_FULL | ffi::SQLITE_IOERR_SHMSIZE))
}

impl Reserve {
    pub(super) fn take(database: &Path, conn: &Connection) -> rusqlite::Result<Self> {
        let database = beside(database, "");
        let wal_room = room(&database).map_or(0, |(_, total)| WAL_ROOM_MAX.min(total / 8));
        let (page_size, is_scarce) = (number(conn, "PRAGMA page_size")?, Arc::default());
        let mut reserve =
            Self { database, file: None, held: 0, wal_room, page_size, covered: 0, is_scarce };
        reserve.covered = reserve.size(conn)?;
        reserve.refill();
        Ok(reserve)
    }

    /// Says at any time whether the disk is almost full.
    pub(super) fn scarcity(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_scarce)
    }

    /// Called before a commit of these items. Fails as on a full disk if the database must not grow as far as they need.
    pub(super) fn cover(&mut self, conn: &Connection, items: &[Item]) -> rusqlite::Result<()> {
        let (mut size, was_scarce) = (self.size(conn)?, self.is_scarce.load(Ordering::Relaxed));
        if size + HEADROOM > self.covered && items.iter().any(needs_headroom) {
            size +=
                HEADROOM.saturating_sub(number(conn, "PRAGMA freelist_count")? * self.page_size);
        }
        let is_scarce = (was_scarce || size > self.covered) && self.measure();
        if size <= self.covered {
            return Ok(());
        }
        let covered = size + if is_scarce { STEP.0 } else { STEP.1 };
        let resized =
            self.resize(self.lacking(covered) + self.margin()).map_err(|cause| cause.kind());
        // Some file systems cannot reserve room.
        if !matches!(resized, Err(ErrorKind::StorageFull | ErrorKind::QuotaExceeded)) {
            self.covered = covered;
            return Ok(());
        }
        let kept = match items {
            // It is the redo log alone, whose batches are acknowledged.
            [] => 0,
            _ if items.iter().all(frees_room) => self.margin() / 4,
            // A batch operation may remove nothing, and must leave room for expiry.
            _ => self.margin() / 2,
        };
        if items.iter().all(leads_to_room) && self.lacking(size) + kept <= self.held {
            self.covered = self.covered.max(self.size(conn)?);
            return Ok(());
        }
        let except = if self.held > 0 { ", except for the room that deletions need" } else { "" };
        let cause = format!("the disk is full{except}");
        Err(rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_FULL), Some(cause)))
    }

    /// Lets the WAL begin again on a full disk. Returns false if a read still needs it.
    pub(super) fn empty_wal(&mut self, conn: &Connection) -> rusqlite::Result<bool> {
        self.covered = self.size(conn)?;
        // Another program may take what is free for a moment, so no more than necessary is.
        let lacking = self.lacking(self.covered);
        if lacking > 0 && self.resize(self.held.saturating_sub(lacking + OVERHEAD)).is_err() {
            self.release();
        }
        let is_long = file_system::size(&beside(&self.database, "-wal")) > Some(self.wal_room);
        let is_empty = run_checkpoint(conn, if is_long { "TRUNCATE" } else { "RESTART" });
        self.refill();
        is_empty
    }

    pub(super) fn release(&mut self) {
        remove_reserve(&self.database);
        (self.file, self.held) = (None, 0);
    }

    /// Takes the room, or as much of it as is left. The file also holds that of the WAL while there is none.
    pub(super) fn refill(&mut self) {
        let mut wanted = self.lacking(self.covered) + self.margin();
        // It is safe to close this file, because SQLite holds no lock on it.
        match File::options().write(true).open(beside(&self.database, "-wal")) {
            Ok(wal) => drop(allocate(&wal, 0, self.wal_room)),
            Err(_) => wanted += self.wal_room,
        }
        while self.held != wanted && self.resize(wanted.min(self.held + STEP.0)).is_ok() {}
        self.measure();
    }

    /// Returns whether room is scarce.
    fn measure(&self) -> bool {
        let is_scarce = self.free() < SCARCE;
        self.is_scarce.store(is_scarce, Ordering::Relaxed);
        is_scarce
    }

    fn margin(&self) -> u64 {
        self.wal_room / 2
    }

    fn resize(&mut self, bytes: u64) -> io::Result<()> {
        let file = self.file.take().map_or_else(|| self.create(), Ok)?;
        let file = self.file.insert(file);
        file.set_len(bytes)?;
        if bytes > self.held
            && let Err(cause) = allocate(file, self.held, bytes - self.held)
        {
            // It may have got a part.
            return file.set_len(self.held).and(Err(cause));
        }
        self.held = bytes;
        Ok(())
    }

    fn create(&self) -> io::Result<File> {
        let path = beside(&self.database, RESERVE);
        let file = File::create_new(&path)?;
        if self.free() >= NAMED_BELOW {
            fs::remove_file(path)?;
        }
        Ok(file)
    }

    fn size(&self, conn: &Connection) -> rusqlite::Result<u64> {
        Ok(number(conn, "PRAGMA page_count")? * self.page_size)
    }

    /// By how much a checkpoint makes the file of a database of this size grow.
    fn lacking(&self, size: u64) -> u64 {
        file_system::size(&self.database).map_or(0, |written| size.saturating_sub(written))
    }

    fn free(&self) -> u64 {
        room(&self.database).map_or(u64::MAX, |(free, _)| free)
    }
}

fn number(conn: &Connection, pragma: &str) -> rusqlite::Result<u64> {
    conn.prepare_cached(pragma)?.query_row((), |row| unsigned(row, 0))
}
