//! A file with ordered entries, which ends with the process. SQLite keeps them, and never syncs.

use std::convert::Infallible;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};

use postcard::{DeserializerError, UnexpectedEnd};
use rusqlite::{Connection, OptionalExtension as _};
use store::Volatile;
use uuid::Uuid;

/// The rollback journal stays on, in memory, so that a transaction that fills the disk is undone
/// cleanly. The page cache is limited to 1 MiB.
const SETUP: &str = "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA cache_size = -1024; CREATE TABLE entries (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID";

#[derive(Debug, thiserror::Error)]
pub enum SpillError {
    #[error("no file can be created in {}: {cause}", folder.display())]
    Create { folder: PathBuf, cause: std::io::Error },
    #[error("{} is in memory (tmpfs)", .0.display())]
    InMemory(PathBuf),
    #[error("the file in {} fails: {cause}", folder.display())]
    File { folder: PathBuf, cause: rusqlite::Error },
    #[error("an entry is damaged: {0}")]
    Entry(#[from] DeserializerError<UnexpectedEnd, Infallible>),
}

pub(super) struct SpillFile {
    connection: Connection,
    /// Declared after `connection`, so that it is dropped later: Windows cannot remove an open
    /// file.
    path: Removed,
}

/// Removes a file when it is dropped.
struct Removed(PathBuf);

impl Drop for Removed {
    fn drop(&mut self) {
        // Fails on Unix, where the file was unlinked right after its creation.
        let _ = std::fs::remove_file(&self.0);
    }
}

impl Removed {
    fn folder(&self) -> PathBuf {
        self.0.parent().map(Path::to_owned).unwrap_or_default()
    }

    fn error(&self, cause: rusqlite::Error) -> SpillError {
        SpillError::File { folder: self.folder(), cause }
    }
}

impl SpillFile {
    pub(super) fn create(folder: &Path) -> Result<Self, SpillError> {
        // Refuse tmpfs: the file would count against the process's memory limit, unseen by the
        // budget.
        if Volatile::of(folder) == Some(Volatile::Memory) {
            return Err(SpillError::InMemory(folder.to_owned()));
        }
        let name = format!("steadfast-spill-{}-{}", std::process::id(), Uuid::new_v4().simple());
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let created = options.write(true).create_new(true).open(folder.join(&name));
        created.map_err(|cause| SpillError::Create { folder: folder.to_owned(), cause })?;
        let path = Removed(folder.join(name));
        let connection = Connection::open(&path.0).map_err(|cause| path.error(cause))?;
        connection.execute_batch(SETUP).map_err(|cause| path.error(cause))?;
        // Unlink the open file, so that its space is freed even if the process is killed.
        let _ = std::fs::remove_file(&path.0);
        Ok(Self { connection, path })
    }

    pub(super) fn folder(&self) -> PathBuf {
        self.path.folder()
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, SpillError> {
        let select = self.connection.prepare_cached("SELECT value FROM entries WHERE key = ?1");
        let found = select.and_then(|mut it| it.query_row([key], |row| row.get(0)).optional());
        found.map_err(|cause| self.path.error(cause))
    }

    /// Shows the entries from a key on, as long as `visit` returns true.
    pub(super) fn scan(
        &self,
        from: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), SpillError> {
        let mut scan = || {
            let text = "SELECT key, value FROM entries WHERE key >= ?1 ORDER BY key";
            let mut select = self.connection.prepare_cached(text)?;
            let mut rows = select.query([from])?;
            while let Some(row) = rows.next()?
                && visit(row.get_ref(0)?.as_blob()?, row.get_ref(1)?.as_blob()?)
            {}
            Ok(())
        };
        scan().map_err(|cause| self.path.error(cause))
    }

    /// Makes all changes or none. `None` removes an entry.
    pub(super) fn write<'a>(
        &mut self,
        changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Result<(), SpillError> {
        let write = |connection: &mut Connection| {
            let transaction = connection.transaction()?;
            let mut put = transaction.prepare_cached("REPLACE INTO entries VALUES (?1, ?2)")?;
            let mut remove = transaction.prepare_cached("DELETE FROM entries WHERE key = ?1")?;
            for change in changes {
                match change {
                    (key, Some(value)) => put.execute([key, value])?,
                    (key, None) => remove.execute([key])?,
                };
            }
            drop((put, remove));
            transaction.commit()
        };
        write(&mut self.connection).map_err(|cause| self.path.error(cause))
    }

    /// Caps the file at about this many pages, to simulate a full disk.
    #[cfg(test)]
    pub(super) fn limit(&self, pages: u32) {
        self.connection.pragma_update(None, "max_page_count", pages).unwrap();
    }
}

#[cfg(target_os = "linux")]
#[test]
fn no_file_is_created_in_memory() {
    assert!(matches!(SpillFile::create(Path::new("/dev/shm")), Err(SpillError::InMemory(_))));
}
