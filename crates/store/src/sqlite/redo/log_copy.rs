//! Reads the redo log of a database from outside the writer: for a start after a crash, and for tools.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::super::open::{io_error, open_error};
use super::backlog::{self, Backlog};
use super::{Unapplied, file};
use crate::error::StoreError;
use crate::model::Batch;

/// How long a tool waits until a server has applied its redo log.
const PATIENCE: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The first generation that the tables do not have.
pub(super) fn generation(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("SELECT generation FROM redo", (), |row| row.get(0))
}

/// Makes all entries of all redo logs invalid for this database.
pub(in crate::sqlite) fn disown(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch("UPDATE redo SET generation = random()")
}

/// The content of a redo log, which a server may be writing. The caller must read the tables afterwards: they have all that the
/// server has overwritten meanwhile.
pub(in crate::sqlite) struct LogCopy<'p> {
    database: &'p Path,
    /// The file, read twice. If the first read has found a generation, the second has all of the generation before it.
    reads: [Vec<u8>; 2],
}

impl<'p> LogCopy<'p> {
    /// `None` if the database has no redo log.
    pub(in crate::sqlite) fn read(database: &'p Path) -> Result<Option<Self>, StoreError> {
        let read =
            || file::read(database).map_err(|cause| io_error(&file::path_of(database), &cause));
        Ok(read()?.zip(read()?).map(|reads| Self { database, reads: reads.into() }))
    }

    /// The batches that the tables of `conn` do not have, and the generation after them.
    fn unapplied(&self, conn: &Connection) -> Result<(Vec<Batch>, i64), StoreError> {
        let older = generation(conn).map_err(|cause| open_error(self.database, &cause))?;
        let decode = |content, generation| {
            file::decode(content, generation).map_err(|cause| StoreError::Open {
                path: file::path_of(self.database),
                cause: format!("another version of the server has written it ({cause})").into(),
            })
        };
        let mut batches = decode(&self.reads[1], older)?;
        batches.extend(decode(&self.reads[0], older.wrapping_add(1))?);
        Ok((batches, older.wrapping_add(2)))
    }

    /// Commits the batches that the tables of `conn` do not have. No server may have that database.
    pub(in crate::sqlite) fn apply_to(&self, conn: &Connection) -> Result<(), StoreError> {
        let (batches, _) = self.unapplied(conn)?;
        conn.execute_batch("BEGIN IMMEDIATE")
            .and_then(|()| backlog::write_uncached(conn, &batches))
            .and_then(|()| disown(conn))
            .and_then(|()| conn.execute_batch("COMMIT"))
            .map_err(|cause| open_error(self.database, &cause))
    }

    /// Whether the disk has lost an entry. Only meaningful if no server was writing.
    fn has_gap(&self, conn: &Connection) -> bool {
        let has_gap = |generation| file::has_gap(&self.reads[0], generation);
        generation(conn).is_ok_and(|older| has_gap(older) || has_gap(older.wrapping_add(1)))
    }
}

/// Reads what a crash has left in the log.
pub(in crate::sqlite) fn recover(
    database: &Path,
    conn: &Connection,
    unapplied: &Arc<Unapplied>,
) -> Result<Backlog, StoreError> {
    let mut backlog = Backlog::new(Arc::clone(unapplied));
    if let Some(log) = LogCopy::read(database)? {
        if log.has_gap(conn) {
            tracing::error!(
                "the redo log is damaged, so some of the last commits before the crash are lost"
            );
            file::keep_damaged(database);
        }
        let (batches, next_generation) = log.unapplied(conn)?;
        unapplied.add(batches.iter());
        backlog.extend(batches, next_generation);
    }
    Ok(backlog)
}

/// Begins a transaction in which a tool sees all that was acknowledged. The caller must not commit it.
///
/// If only the log has some batches, the transaction writes them, and no server could write until it ends. So a server that
/// `may_be_running` first gets time to apply its log.
pub(in crate::sqlite) fn begin_complete_read(
    database: &Path,
    conn: &Connection,
    may_be_running: bool,
) -> Result<(), StoreError> {
    let failed = |cause| open_error(database, &cause);
    let unapplied = |log: &Option<LogCopy<'_>>| {
        log.as_ref().map_or(Ok(Vec::new()), |log| log.unapplied(conn).map(|(batches, _)| batches))
    };
    let (log, end) = (LogCopy::read(database)?, Instant::now() + PATIENCE);
    while !unapplied(&log)?.is_empty() {
        if !may_be_running || Instant::now() > end {
            conn.execute_batch("PRAGMA cache_spill = OFF; BEGIN IMMEDIATE").map_err(failed)?;
            return backlog::write_uncached(conn, &unapplied(&LogCopy::read(database)?)?)
                .map_err(failed);
        }
        #[expect(clippy::disallowed_methods, reason = "tools have no runtime")]
        std::thread::sleep(LOOK_EVERY);
    }
    conn.execute_batch("BEGIN").map_err(failed)
}
