//! Checks that the files of the open database are still in their places.
//!
//! When its files are deleted, moved or replaced, SQLite continues with the open ones. What it then writes is lost when
//! the process ends. So the store checks the files before it acknowledges anything. A check takes a microsecond.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use platform::FileId;
use platform::file_system::id;
use rusqlite::Connection;

use super::open::{Purpose, beside, connect};
use crate::error::StoreError;

/// The database and its WAL, with the ids that they had when they were opened.
#[derive(Debug)]
pub(super) struct Files {
    path: PathBuf,
    open: [(PathBuf, FileId); 2],
}

impl Files {
    /// Remembers the files of an open database.
    ///
    /// # Errors
    /// When one of them cannot be found.
    pub(super) fn remember(path: &Path) -> std::io::Result<Self> {
        let wal = beside(path, "-wal");
        let remember = |path: PathBuf| {
            let id = id(&path)?;
            Ok::<_, std::io::Error>((path, id))
        };
        Ok(Self {
            path: path.to_owned(),
            // Absolute, so that the path stays valid when the working directory moves.
            open: [remember(std::path::absolute(path)?)?, remember(wal)?],
        })
    }

    /// The database file, as the operator named it.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Checks that both files are in their places.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] with the missing one. The operator may put it back.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        for (path, open) in &self.open {
            let what = match id(path) {
                Ok(found) if found == *open => continue,
                Ok(_) => "was replaced by another file".to_owned(),
                Err(cause) if cause.kind() == ErrorKind::NotFound => {
                    "was deleted or moved".to_owned()
                }
                Err(cause) => format!("cannot be found ({cause})"),
            };
            return Err(StoreError::unavailable(format!(
                "{} {what} while the server was using it; put it back",
                path.display()
            )));
        }
        Ok(())
    }

    /// Opens another connection to the same files, and never to files that have replaced them.
    ///
    /// # Errors
    /// As [`check`](Self::check), or what SQLite says.
    pub(super) fn connect(&self, purpose: Purpose) -> Result<Connection, StoreError> {
        self.check()?;
        let conn = connect(&self.path, purpose)
            .map_err(|cause| super::open::file_error(&self.path, &cause))?;
        self.check()?;
        Ok(conn)
    }
}
