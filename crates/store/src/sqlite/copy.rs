//! Copies a database while a server uses it, and puts a copy in the place of a database (docs/operate/backup.md).

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use platform::files::sync_folder;
use platform::permissions::give_to_owner_of;

use super::open::{self, ProcessLock, beside, io_error, known_version, open_error};
use super::{SqliteStore, check, packs, redo};
use crate::error::StoreError;
use crate::model::Check;

/// The place of a database, which no server can open until this is dropped.
#[derive(Debug)]
pub struct Reserved {
    /// Without links.
    file: PathBuf,
    /// The files that exist only for the lock.
    created: Vec<PathBuf>,
    _lock: ProcessLock,
}

impl Drop for Reserved {
    /// If root left them behind, the user of the service could not open them.
    fn drop(&mut self) {
        self.created.iter().for_each(|file| drop(fs::remove_file(file)));
    }
}

impl SqliteStore {
    /// Writes all that `from` has at one moment into the empty file `to`, and then reads and checks all of the copy. The
    /// caller syncs it. Returns `None` if there is no database.
    ///
    /// # Errors
    /// Those of [`open`](Self::open). A copy that is damaged shows that `from` is.
    pub fn copy(from: &Path, to: &Path) -> Result<Option<Check>, StoreError> {
        if !open::has_database(from)? {
            return Ok(None);
        }
        // First, because the server overwrites what it has applied.
        let redo = redo::LogCopy::read(from)?;
        let failed = |cause| open_error(from, &cause);
        let source = open::visit(&beside(from, "")).map_err(failed)?;
        if known_version(&source, from).map_err(failed)?? == 0 {
            return Ok(None);
        }
        let lacks_log = redo::absence(from, &source).is_some();
        // SQLite would take some relative paths for URIs.
        let to = beside(to, "");
        let name = to.as_os_str().as_encoded_bytes();
        source.execute("VACUUM INTO CAST(?1 AS TEXT)", [name]).map_err(|cause| {
            match failed(cause) {
                StoreError::Open { cause, .. } => StoreError::ReadOnly { path: to.clone(), cause },
                damage => damage,
            }
        })?;
        drop(source);
        let copy = open::visit(&to).map_err(failed)?;
        if let Some(redo) = redo {
            redo.apply_to(&copy)?;
        }
        if lacks_log {
            redo::note_loss(&copy).map_err(failed)?;
        }
        redo::end_use(&copy).map_err(failed)?;
        packs::note_copy(&copy).map_err(failed)?;
        let mark = "INSERT OR REPLACE INTO meta (key, value) VALUES (?1, x'')";
        copy.execute(mark, [crate::continuity::RESTORED]).map_err(failed)?;
        let verdict =
            copy.query_row("PRAGMA integrity_check(1)", (), |row| row.get::<_, String>(0));
        match verdict.map_err(failed)? {
            ok if ok == "ok" => check::check(&copy).map(Some).map_err(failed),
            damage => Err(StoreError::Corrupt {
                path: from.into(),
                cause: damage.replace('\n', " ").into(),
            }),
        }
    }

    /// Keeps servers away from a database, whatever its state. It need not exist.
    ///
    /// # Errors
    /// [`StoreError::Locked`] if a server has it, or why its folder cannot be written.
    pub fn reserve(path: &Path) -> Result<Reserved, StoreError> {
        open::check_unused(path)?;
        let files = ["", "-lock"].map(|suffix| beside(path, suffix));
        let created = files.into_iter().filter(|file| !file.exists()).collect();
        open::create(path).map_err(|cause| io_error(path, &cause))?;
        Ok(Reserved { _lock: open::lock(path)?, file: beside(path, ""), created })
    }
}

impl Reserved {
    /// Where the database is, or will be.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// Whether there is something in the database file.
    pub fn has_data(&self) -> bool {
        has_bytes(&self.file)
    }

    /// Renames `new`, a file in the same folder, to the database. The old database and its logs get `suffix` in their names,
    /// and stay together. Returns the new names of the old files.
    ///
    /// # Errors
    /// When a file cannot be renamed.
    pub fn replace(mut self, new: &Path, suffix: &str) -> io::Result<Vec<PathBuf>> {
        let mut kept = Vec::new();
        // The database goes first: a server notices a log without a database, but not a database without its logs.
        for kind in ["", "-wal", "-redo", "-redo.damaged", "-journal", "-shm"] {
            let (old, aside) =
                (beside(&self.file, kind), beside(&self.file, &format!("{suffix}{kind}")));
            if has_bytes(&old) && kind != "-shm" {
                if aside.exists() {
                    return Err(io::Error::other(format!("{} exists", aside.display())));
                }
                fs::rename(&old, &aside)?;
                kept.push(aside);
            } else if let Err(error) = fs::remove_file(&old)
                && error.kind() != ErrorKind::NotFound
            {
                return Err(error);
            }
        }
        // The old log must not come back beside the new database after a power failure.
        let folder = self.file.with_file_name(".");
        sync_folder(&folder)?;
        // If root restores the database of a service, the service must be able to open it.
        let original = kept.first().unwrap_or(&folder).metadata()?;
        for file in [new, &beside(&self.file, "-lock")] {
            give_to_owner_of(file, &original);
        }
        fs::rename(new, &self.file)?;
        self.created.clear();
        sync_folder(&folder)?;
        Ok(kept)
    }
}

fn has_bytes(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|found| found.len() > 0)
}
