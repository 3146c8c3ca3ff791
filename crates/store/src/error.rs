//! What can go wrong in a store.

use std::path::PathBuf;
use std::sync::Arc;

use filter::Unsupported;
use uuid::Uuid;

/// A refusal or a failure of the store. Cheap to clone, because one failed transaction answers many callers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The commit's epoch is not the shard's current one: another server owns the shard now, or the caller itself
    /// opened a later epoch. Nothing was written.
    #[error("epoch {epoch} of shard {shard} is not its current epoch ({current})")]
    Fenced {
        /// The shard of the refused batch.
        shard: u32,
        /// The epoch of the refused batch.
        epoch: u64,
        /// The shard's current epoch; 0 if it never had one.
        current: u64,
    },
    /// The registry has changed after the revision that the writer knows. Nothing was written. The caller must read the
    /// changes and decide again.
    #[error("the registry has changed since revision {known}")]
    Behind {
        /// The writer's revision.
        known: u64,
    },
    /// The write contradicts what is stored, or an earlier write to the same run was refused in
    /// this epoch. Nothing of its batch was written.
    #[error("conflict at run {run_id}: {cause}")]
    Conflict {
        /// The run of the offending write.
        run_id: Uuid,
        cause: Arc<str>,
    },
    /// The transaction failed (disk full, input/output error), or an earlier one of the same shard and epoch did. The
    /// shard must open a new epoch and reload.
    #[error("the store is unavailable: {cause}")]
    Unavailable {
        /// The cause, as the database or the operating system describes it.
        cause: Arc<str>,
    },
    /// The filter or the order is not possible: a value has the wrong type, or the column does not have the operation.
    #[error("invalid filter: {cause}")]
    InvalidFilter { cause: Arc<str> },
    /// The page cursor does not come from this store, or belongs to another order.
    #[error("invalid page cursor")]
    InvalidCursor,
    /// Another process has the database open.
    #[error(
        "{} is in use by another process; two servers cannot share one database file",
        path.display()
    )]
    Locked { path: PathBuf },
    /// There is no database, but there is its log.
    #[error(
        "{} is missing, but its log {} exists, and has acknowledged changes: put that same file back. If it is \
         lost, move the log away, and start with a new database or a backup",
        path.display(),
        log.display()
    )]
    LogOnly { path: PathBuf, log: PathBuf },
    /// The file is not a database, or is damaged.
    #[error("{} is not a usable database: {cause}; if this lasts and the disk works, restore a backup", path.display())]
    Corrupt {
        path: PathBuf,
        /// The cause, as the database describes it.
        cause: Arc<str>,
    },
    /// The file or its folder cannot be written.
    #[error("{} cannot be written: {cause}", path.display())]
    ReadOnly {
        path: PathBuf,
        /// Whether it is the file or its folder, and why.
        cause: Arc<str>,
    },
    /// The file is a valid database of another program.
    #[error("{} is a database of another program", path.display())]
    Foreign { path: PathBuf },
    /// The file was written by a newer version of this program.
    #[error(
        "{} has schema version {found}, but this version of the program knows only up to {known}",
        path.display()
    )]
    Newer {
        path: PathBuf,
        /// The version in the file.
        found: u32,
        /// The newest version that this program knows.
        known: u32,
    },
    /// The file could not be opened for another reason.
    #[error("{} cannot be opened: {cause}", path.display())]
    Open {
        path: PathBuf,
        /// The cause, as the database or the operating system describes it.
        cause: Arc<str>,
    },
    #[error("the store is closed")]
    Closed,
}

impl StoreError {
    pub(crate) fn unavailable(cause: impl std::fmt::Display) -> Self {
        Self::Unavailable { cause: cause.to_string().into() }
    }

    /// Whether a transaction has failed because of what it writes, so that another one may succeed.
    pub(crate) fn is_about_content(&self) -> bool {
        matches!(self, Self::Conflict { .. } | Self::Corrupt { .. })
    }

    pub(crate) fn conflict(run_id: Uuid, cause: &str) -> Self {
        Self::Conflict { run_id, cause: cause.into() }
    }
}

impl From<Unsupported> for StoreError {
    fn from(Unsupported(cause): Unsupported) -> Self {
        Self::InvalidFilter { cause: cause.into() }
    }
}
