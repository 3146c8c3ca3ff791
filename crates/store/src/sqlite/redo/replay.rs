//! Applies the batches of the redo log to the tables: for the writer, for reads on a full disk, and for tools.

use std::path::Path;
use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::super::open::{self, io_error, open_error};
use super::super::{apply, audit};
use super::file;
use crate::error::StoreError;
use crate::group::Runs;
use crate::model::Batch;

/// How long a tool waits until a server has applied its redo log.
const PATIENCE: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The generation of the entries that the tables do not have.
pub(super) fn generation(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("SELECT generation FROM redo", (), |row| row.get(0))
}

/// Ends the validity of all entries. The number is random, so that no other log or copy of the database has it.
pub(in crate::sqlite) fn next_generation(conn: &Connection) -> rusqlite::Result<i64> {
    conn.prepare_cached("UPDATE redo SET generation = random()")?.execute(())?;
    generation(conn)
}

/// Writes batches as one group, inside the caller's transaction. `audit_time` is as in [`audit::append`].
pub(super) fn write(
    conn: &Connection,
    batches: &[Batch],
    runs: &mut Runs,
    audit_time: &mut i64,
) -> rusqlite::Result<()> {
    let mut group = apply::begin(conn, batches.iter(), runs)?;
    for batch in batches {
        match group.add_admitted(batch, runs) {
            Ok(()) => audit::append(conn, &batch.audit, audit_time)?,
            // It follows a batch that was lost.
            Err(cause) => report_loss(batch, &cause),
        }
    }
    apply::write(conn, &group)
}

pub(super) fn report_loss(batch: &Batch, cause: &dyn std::error::Error) {
    for write in &batch.writes {
        tracing::error!(
            id = %write.key.id,
            run_id = %write.key.run_id,
            %cause,
            "an acknowledged change is lost, because the database is damaged; restore a backup"
        );
    }
}

/// Begins a transaction and writes the batches in it. Until the caller commits, only this connection sees them.
pub(super) fn begin_with(conn: &Connection, batches: &[Batch]) -> rusqlite::Result<()> {
    conn.execute_batch("BEGIN IMMEDIATE")?;
    let mut runs = Runs::new(apply::last_number(conn)?);
    write(conn, batches, &mut runs, &mut audit::last_time(conn)?)
}

/// The content of a redo log at one moment.
pub(in crate::sqlite) struct Content<'p> {
    database: &'p Path,
    bytes: Vec<u8>,
}

impl<'p> Content<'p> {
    /// `None` if the database has no redo log. A server may write it meanwhile: what that overwrites is in the tables by then.
    pub(in crate::sqlite) fn read(database: &'p Path) -> Result<Option<Self>, StoreError> {
        let bytes = file::read(database);
        let bytes = bytes.map_err(|cause| io_error(&file::path_of(database), &cause))?;
        Ok(bytes.map(|bytes| Self { database, bytes }))
    }

    /// The batches that the tables of `conn` do not have.
    pub(super) fn unapplied(&self, conn: &Connection) -> Result<Vec<Batch>, StoreError> {
        let generation = generation(conn).map_err(|cause| open_error(self.database, &cause))?;
        file::decode(&self.bytes, generation).map_err(|cause| StoreError::Open {
            path: file::path_of(self.database),
            cause: format!("another version of the server has written it ({cause})").into(),
        })
    }

    /// Commits the batches that the tables of `conn` do not have. No server may have that database.
    pub(in crate::sqlite) fn apply_to(&self, conn: &Connection) -> Result<(), StoreError> {
        let batches = self.unapplied(conn)?;
        if batches.is_empty() {
            return Ok(());
        }
        begin_with(conn, &batches)
            .and_then(|()| next_generation(conn))
            .and_then(|_| conn.execute_batch("COMMIT"))
            .map_err(|cause| open_error(self.database, &cause))
    }

    /// Returns when the database's own tables have all of this content. If a server has the database, this waits for it.
    pub(in crate::sqlite) fn settle(&self, conn: &Connection) -> Result<(), StoreError> {
        let end = Instant::now() + PATIENCE;
        while !self.unapplied(conn)?.is_empty() {
            match open::lock(self.database) {
                // The server may have written more before it ended.
                Ok(_lock) => {
                    return Self::read(self.database)?.map_or(Ok(()), |all| all.apply_to(conn));
                }
                Err(StoreError::Locked { .. }) if Instant::now() < end => {
                    #[expect(clippy::disallowed_methods, reason = "tools have no runtime")]
                    std::thread::sleep(LOOK_EVERY);
                }
                Err(StoreError::Locked { .. }) => {
                    return Err(StoreError::unavailable(
                        "the server does not write its latest commits to the database; is the disk full?",
                    ));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
