//! The copy of the redo log that the store keeps for a repair, before it gives up an acknowledged batch.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use super::super::open::beside;
use super::file;

const SUFFIX: &str = "-redo.damaged";

/// The copy beside this database, if there is one.
pub(in crate::sqlite) fn damaged_copy_of(database: &Path) -> Option<PathBuf> {
    Some(beside(database, SUFFIX)).filter(|path| path.exists())
}

/// A copy that is on disk, but disappears unless it is [kept](Self::keep). An earlier copy is never replaced.
pub(super) struct DamagedCopy {
    partial: PathBuf,
    kept: PathBuf,
}

impl DamagedCopy {
    pub(super) fn prepare(database: &Path) -> io::Result<Self> {
        let copy =
            Self { partial: beside(database, "-redo.partial"), kept: beside(database, SUFFIX) };
        if !copy.kept.exists() {
            fs::copy(file::path_of(database), &copy.partial)?;
            crate::sync_file(&OpenOptions::new().write(true).open(&copy.partial)?)?;
        }
        Ok(copy)
    }

    pub(super) fn keep(self) -> io::Result<()> {
        if !self.kept.exists() {
            fs::rename(&self.partial, &self.kept)?;
            let path = self.kept.display();
            tracing::error!(%path, "the store has copied its redo log to this file; commits bypass the log until a start without the file");
        }
        file::sync_folder(&self.kept)
    }
}

impl Drop for DamagedCopy {
    fn drop(&mut self) {
        // It may have its final name.
        drop(fs::remove_file(&self.partial));
    }
}
