//! Examines a file for people, without a trace: it writes nothing, creates no file and keeps no lock.

use std::fs::metadata;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use platform::files::SQLITE_VFS_WITHOUT_LOCKS;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use super::open::{beside, check_place, check_unused, known_version, open_error};
use super::{audit, check, packs, point, redo, schema};
use crate::error::StoreError;
use crate::packs::{Pack, PackQuery, PackTotal};

/// How many kinds of damage are listed. They usually have one cause.
const DAMAGE_MAX: u32 = 5;

/// A database that no process has open.
#[derive(Debug)]
pub struct Examination {
    path: PathBuf,
    conn: Connection,
    version: u32,
}

pub(super) fn examine(path: &Path) -> Result<Option<Examination>, StoreError> {
    check_place(path)?;
    check_unused(path)?;
    check_writable(path)?;
    if metadata(path).map_or(0, |found| found.len()) == 0 {
        return Ok(None);
    }
    let failed = |cause| open_error(path, &cause);
    let conn = connect(path).map_err(failed)?;
    let version = known_version(&conn, path).map_err(failed)??;
    Ok((version > 0).then(|| Examination { path: path.to_owned(), conn, version }))
}

impl Examination {
    /// Whether the next start must first bring the file to the newest schema.
    pub fn needs_upgrade(&self) -> bool {
        self.version < schema::VERSION
    }

    /// The value of a note, as [`Store::meta_get`](crate::Store::meta_get) returns it.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn meta_get(&self, key: &str) -> Result<Option<Bytes>, StoreError> {
        point::meta_get(&self.conn, key).map_err(|cause| open_error(&self.path, &cause))
    }

    /// As [`Store::meta_scan`](crate::Store::meta_scan).
    ///
    /// # Errors
    /// When the file cannot be read.
    #[doc(hidden)]
    pub fn meta_scan(&self, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        point::meta_scan(&self.conn, prefix).map_err(|cause| open_error(&self.path, &cause))
    }

    /// As [`Packs::totals`](crate::packs::Packs::totals).
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn pack_totals(&self) -> Result<Vec<PackTotal>, StoreError> {
        packs::totals(&self.conn).map_err(|cause| open_error(&self.path, &cause))
    }

    /// As [`Packs::list`](crate::packs::Packs::list).
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn list_packs(&self, query: &PackQuery) -> Result<Vec<Pack>, StoreError> {
        packs::list(&self.conn, query).map_err(|cause| open_error(&self.path, &cause))
    }

    /// Reads the whole file and its redo log, and describes what is damaged.
    ///
    /// # Errors
    /// When the file cannot be read, or when a server has opened it meanwhile.
    pub fn damage(&self) -> Result<Vec<String>, StoreError> {
        let log = redo::LogCopy::read(&self.path)?;
        let found = self.pages().and_then(|mut found| {
            if found.is_empty() && !self.needs_upgrade() {
                found.extend(check::check(&self.conn)?.damage());
                found.extend(audit::damage(&self.conn)?);
                let absence = redo::absence(&self.path, &self.conn);
                found.extend(absence.map(|text| {
                    text + "; if you have that file, put it back before the next start"
                }));
                found
                    .extend(log.and_then(|log| Some(log.unapplied(&self.conn).err()?.to_string())));
            }
            Ok(found)
        });
        if !matches!(&found, Ok(found) if found.is_empty()) {
            // A server that has started meanwhile changes pages while they are read. That looks like damage.
            check_unused(&self.path)?;
        }
        found.map_err(|cause| open_error(&self.path, &cause))
    }

    fn pages(&self) -> rusqlite::Result<Vec<String>> {
        let mut check = self.conn.prepare(&format!("PRAGMA quick_check({DAMAGE_MAX})"))?;
        let found = check.query_map((), |row| row.get(0))?.collect::<rusqlite::Result<Vec<_>>>()?;
        Ok(found.into_iter().filter(|text: &String| text != "ok").collect())
    }
}

/// A start notices this when it creates its lock.
fn check_writable(path: &Path) -> Result<(), StoreError> {
    let file = beside(path, "");
    let folder = file.parent().map(|folder| (folder.to_owned(), "its folder"));
    let files =
        ["", "-wal", "-redo", "-shm", "-lock"].map(|suffix| (beside(path, suffix), "the file"));
    for (file, what) in folder.into_iter().chain(files) {
        match platform::permissions::check_writable(&file) {
            Err(cause) if cause.kind() != ErrorKind::NotFound => {
                let cause = format!("{what} {}: {cause}", file.display()).into();
                return Err(StoreError::ReadOnly { path: path.into(), cause });
            }
            _ => {}
        }
    }
    Ok(())
}

/// A usual connection would create the log and its index, and delete them at the end.
fn connect(path: &Path) -> rusqlite::Result<Connection> {
    super::library::configure();
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    if !metadata(beside(path, "-wal")).is_ok_and(|log| log.len() > 0) {
        return Connection::open_with_flags(immutable(path), flags | OpenFlags::SQLITE_OPEN_URI);
    }
    // After a crash, the file is whole only together with its log. Without locks, the log's index is in memory.
    let conn = Connection::open_with_flags_and_vfs(path, flags, SQLITE_VFS_WITHOUT_LOCKS)?;
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    conn.pragma_update_and_check(None, "locking_mode", "EXCLUSIVE", |_| Ok(()))?;
    Ok(conn)
}

/// The URI with which SQLite takes a file as it is.
fn immutable(path: &Path) -> String {
    let bytes = path.as_os_str().as_encoded_bytes().iter();
    let letters = bytes.map(|byte| match byte {
        b'/' | b'.' | b'-' | b'_' | b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => {
            char::from(*byte).to_string()
        }
        byte => format!("%{byte:02X}"),
    });
    format!("file:{}?immutable=1", letters.collect::<String>())
}
