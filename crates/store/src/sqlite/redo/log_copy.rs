//! Reads the redo log of a database from outside the writer: for a start after a crash, and for tools.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::super::open::{io_error, open_error};
use super::backlog::{self, Backlog};
use super::damaged_copy::{DamagedCopy, damaged_copy_of};
use super::{RedoPolicy, Unapplied, file};
use crate::continuity::REDO_LOG_LOST;
use crate::error::StoreError;
use crate::model::Batch;

/// How long a tool waits until a server has applied its redo log.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(20);
const GAP: &str = "the redo log is damaged, or newer than the database, so commits from before the crash are lost";

/// The first generation that the tables do not have.
pub(super) fn generation(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("SELECT generation FROM redo", (), |row| row.get(0))
}

/// Makes all entries of all redo logs invalid for this database.
pub(in crate::sqlite) fn disown(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch("UPDATE redo SET generation = random()")
}

/// Whether there must be a log. Tools may get a database of an older version, which does not know that.
fn is_in_use(conn: &Connection) -> rusqlite::Result<bool> {
    let columns = "SELECT count(*) FROM pragma_table_info('redo') WHERE name = 'is_in_use'";
    Ok(conn.query_row(columns, (), |row| row.get(0))?
        && conn.query_row("SELECT is_in_use FROM redo", (), |row| row.get(0))?)
}

/// Notes that the log is about to get commits, so that a start without it misses it.
pub(in crate::sqlite) fn begin_use(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch("UPDATE redo SET is_in_use = 1")
}

/// Notes that the tables have everything, so that the next start does not miss the log.
pub(in crate::sqlite) fn end_use(conn: &Connection) -> rusqlite::Result<()> {
    if is_in_use(conn)? { conn.execute_batch("UPDATE redo SET is_in_use = 0") } else { Ok(()) }
}

/// Says so if the last server has not closed its log, and the file is gone or was cut.
pub(in crate::sqlite) fn absence(database: &Path, conn: &Connection) -> Option<String> {
    (is_in_use(conn) == Ok(true) && !file::is_whole(database)).then(|| {
        let path = file::path_of(database);
        format!(
            "{} is missing or too short, so the last commits before the crash may be lost; if you copied the database after the crash, also copy its -redo and -wal files",
            path.display()
        )
    })
}

/// Makes the next server raise an alert, and distrust the caches of workers. This must come before the database forgets its log.
pub(in crate::sqlite) fn note_loss(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute("INSERT OR REPLACE INTO meta (key, value) VALUES (?1, x'')", [REDO_LOG_LOST])
        .map(drop)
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

    /// The batches that the tables of `conn` do not have. They end before an entry that the disk has lost: a later batch may depend on it.
    fn missing(&self, conn: &Connection) -> Result<Missing, StoreError> {
        let older = generation(conn).map_err(|cause| open_error(self.database, &cause))?;
        if let Some(ahead) = file::generation_ahead(&self.reads[1], older) {
            // The other segment may have the generation after it.
            let next_generation = ahead.wrapping_add(2);
            return Ok(Missing { batches: Vec::new(), has_gap: true, next_generation });
        }
        let newer = older.wrapping_add(1);
        let decode = |content, generation| {
            file::decode(content, generation).map_err(|cause| StoreError::Open {
                path: file::path_of(self.database),
                cause: format!("another version of the server has written it ({cause})").into(),
            })
        };
        let mut batches = decode(&self.reads[1], older)?;
        let mut has_gap = file::has_gap(&self.reads, older);
        if !has_gap {
            batches.extend(decode(&self.reads[0], newer)?);
            has_gap = file::has_gap(&self.reads, newer);
        }
        Ok(Missing { batches, has_gap, next_generation: newer.wrapping_add(1) })
    }

    /// All batches that the tables of `conn` do not have.
    ///
    /// # Errors
    /// Also if the disk has lost one.
    pub(in crate::sqlite) fn unapplied(&self, conn: &Connection) -> Result<Vec<Batch>, StoreError> {
        match self.missing(conn)? {
            Missing { has_gap: false, batches, .. } => Ok(batches),
            _ => Err(StoreError::Open {
                path: file::path_of(self.database),
                cause: format!("{GAP}. A start of the server keeps a copy of this file, and goes on without them").into(),
            }),
        }
    }

    /// Commits the batches that the tables of `conn` do not have. No server may have that database.
    pub(in crate::sqlite) fn apply_to(&self, conn: &Connection) -> Result<(), StoreError> {
        let batches = self.unapplied(conn)?;
        conn.execute_batch("BEGIN IMMEDIATE")
            .and_then(|()| backlog::write_uncached(conn, &batches))
            .and_then(|()| disown(conn))
            .and_then(|()| conn.execute_batch("COMMIT"))
            .map_err(|cause| open_error(self.database, &cause))
    }
}

struct Missing {
    batches: Vec<Batch>,
    has_gap: bool,
    /// The generation of the database once it has the batches.
    next_generation: i64,
}

/// Reads what a crash has left in the log.
pub(in crate::sqlite) fn recover(
    database: &Path,
    conn: &Connection,
    unapplied: &Arc<Unapplied>,
    policy: RedoPolicy,
) -> Result<Backlog, StoreError> {
    let failed = |cause| open_error(database, &cause);
    let mut backlog = Backlog::new(Arc::clone(unapplied), policy.give_up_after);
    let log = LogCopy::read(database)?;
    if let Some(absence) = absence(database, conn) {
        tracing::error!("{absence}");
        note_loss(conn).map_err(failed)?;
        if log.is_none() {
            // If the file comes back, its batches must not be applied over newer ones.
            backlog.take_over(Vec::new(), generation(conn).map_err(failed)?.wrapping_add(2));
        }
    }
    if let Some(kept) = damaged_copy_of(database) {
        let path = kept.display();
        tracing::warn!(%path, "damage has cost acknowledged changes; commits are slower until you remove this copy of the redo log and restart");
    }
    if let Some(log) = log {
        let Missing { batches, has_gap, next_generation } = log.missing(conn)?;
        if has_gap {
            tracing::error!("{GAP}");
            note_loss(conn).map_err(failed)?;
            let kept = DamagedCopy::prepare(database).and_then(DamagedCopy::keep);
            kept.map_err(|cause| io_error(&file::path_of(database), &cause))?;
        }
        unapplied.add(batches.iter());
        backlog.take_over(batches, next_generation);
    }
    Ok(backlog)
}

/// Begins a transaction in which a tool sees all that was acknowledged. The caller must not commit it.
///
/// If only the log has some batches, the transaction writes them, and no server could write until it ends. So if a server
/// `is_running`, the tool waits until that has applied its log.
pub(in crate::sqlite) fn begin_complete_read(
    database: &Path,
    conn: &Connection,
    is_running: bool,
) -> Result<(), StoreError> {
    let failed = |cause| open_error(database, &cause);
    let unapplied =
        |log: &Option<LogCopy<'_>>| log.as_ref().map_or(Ok(Vec::new()), |log| log.unapplied(conn));
    let (log, end) = (LogCopy::read(database)?, Instant::now() + TIMEOUT);
    while !unapplied(&log)?.is_empty() {
        if !is_running {
            conn.execute_batch("PRAGMA cache_spill = OFF; BEGIN IMMEDIATE").map_err(failed)?;
            return backlog::write_uncached(conn, &unapplied(&LogCopy::read(database)?)?)
                .map_err(failed);
        }
        if Instant::now() > end {
            return Err(StoreError::unavailable(
                "the server cannot bring its latest commits into the tables; its log says why. `steadfast backup` still works",
            ));
        }
        #[expect(clippy::disallowed_methods, reason = "tools have no runtime")]
        std::thread::sleep(POLL_EVERY);
    }
    conn.execute_batch("BEGIN").map_err(failed)
}
