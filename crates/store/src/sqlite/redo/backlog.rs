//! The acknowledged batches that the next transaction must apply.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::{Connection, ErrorCode};

use super::super::{apply, audit};
use super::{Unapplied, file};
use crate::group::Runs;
use crate::model::Batch;

pub(in crate::sqlite) struct Backlog {
    batches: Vec<Batch>,
    /// The generation of the database once it has the batches. Also set without batches, if the log may have entries that were never
    /// acknowledged: they must become invalid.
    next_generation: Option<i64>,
    /// Whether the file of the log gets further entries. If not, the writer may replace it.
    is_in_use: bool,
    has_lost_batches: bool,
    /// [`RedoPolicy::give_up_after`](super::RedoPolicy::give_up_after).
    give_up_after: Duration,
    unapplied: Arc<Unapplied>,
}

impl Backlog {
    pub(super) fn new(unapplied: Arc<Unapplied>, give_up_after: Duration) -> Self {
        Self {
            batches: Vec::new(),
            next_generation: None,
            is_in_use: false,
            has_lost_batches: false,
            give_up_after,
            unapplied,
        }
    }

    pub(super) fn has_lost_batches(&self) -> bool {
        self.has_lost_batches
    }

    pub(in crate::sqlite) fn is_empty(&self) -> bool {
        self.next_generation.is_none()
    }

    /// Takes all batches that the log has got since the last call.
    pub(super) fn extend(&mut self, batches: Vec<Batch>, next_generation: i64, is_in_use: bool) {
        self.batches.extend(batches);
        self.next_generation = Some(next_generation);
        self.is_in_use = is_in_use;
        self.unapplied.seal();
    }

    /// Writes the backlog inside the caller's transaction. `audit_time` is as in [`audit::append`].
    pub(in crate::sqlite) fn write(
        &self,
        conn: &Connection,
        runs: &mut Runs,
        audit_time: &mut i64,
    ) -> rusqlite::Result<()> {
        let Some(generation) = self.next_generation else { return Ok(()) };
        write(conn, &self.batches, runs, audit_time)?;
        let mut update = conn.prepare_cached("UPDATE redo SET generation = ?1, is_in_use = ?2")?;
        update.execute((generation, self.is_in_use)).map(drop)
    }

    /// Called when that transaction has committed.
    pub(in crate::sqlite) fn committed(&mut self) {
        if self.next_generation.take().is_some() {
            self.unapplied.remove_sealed();
            self.batches = Vec::new();
        }
    }

    /// Called when that transaction has failed. The next group then bypasses the log, so its callers learn of the failure.
    pub(in crate::sqlite) fn failed(&self) {
        self.unapplied.fail();
    }

    /// Whether it is too early to [give a batch up](Self::drop_unwritable).
    pub(in crate::sqlite) fn may_recover(&self, first_failure: Instant) -> bool {
        !self.has_lost_batches && first_failure.elapsed() < self.give_up_after
    }

    /// Lets `conn` see the batches, in a transaction that the caller must not commit.
    pub(in crate::sqlite) fn preview_on(&self, conn: &Connection) -> rusqlite::Result<()> {
        conn.execute_batch("BEGIN IMMEDIATE")?;
        write_uncached(conn, &self.batches)
    }

    /// Gives up the first batch that the tables can never take, so that it does not block all others. Returns false if there is none,
    /// or if no copy of the log can be kept. The caller must roll the transaction of `conn` back.
    pub(in crate::sqlite) fn drop_unwritable(
        &mut self,
        database: &Path,
        conn: &Connection,
    ) -> rusqlite::Result<bool> {
        conn.execute_batch("BEGIN IMMEDIATE")?;
        let (mut runs, mut audit_time) = (Runs::new(apply::last_number(conn)?), 0);
        for (index, batch) in self.batches.iter().enumerate() {
            let Err(cause) = write(conn, std::slice::from_ref(batch), &mut runs, &mut audit_time)
            else {
                continue;
            };
            return match cause.sqlite_error_code() {
                Some(ErrorCode::ConstraintViolation | ErrorCode::DatabaseCorrupt) => {
                    if let Err(error) = file::keep_damaged(database) {
                        tracing::error!(%error, "the store could not keep a copy of its redo log");
                        return Ok(false);
                    }
                    self.has_lost_batches = true;
                    report_loss(&self.batches.remove(index), &cause);
                    Ok(true)
                }
                _ => Err(cause),
            };
        }
        Ok(false)
    }
}

/// Writes batches in the transaction of a connection that remembers nothing about the tables.
pub(super) fn write_uncached(conn: &Connection, batches: &[Batch]) -> rusqlite::Result<()> {
    let mut runs = Runs::new(apply::last_number(conn)?);
    write(conn, batches, &mut runs, &mut audit::last_time(conn)?)
}

fn write(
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

fn report_loss(batch: &Batch, cause: &dyn std::error::Error) {
    for write in &batch.writes {
        tracing::error!(
            id = %write.key.id,
            run_id = %write.key.run_id,
            %cause,
            "an acknowledged change is lost, because the database is damaged; restore a backup"
        );
    }
}
