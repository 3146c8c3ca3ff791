//! The acknowledged batches that the next transaction must apply.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::{Connection, ErrorCode};

use super::super::{apply, audit};
use super::Unapplied;
use super::damaged_copy::DamagedCopy;
use super::lost::Lost;
use crate::error::StoreError;
use crate::group::Runs;
use crate::model::Batch;

pub(in crate::sqlite) struct Backlog {
    batches: Vec<Batch>,
    /// The generation of the database once it has the batches. Also set without batches, if the log may have entries that were never
    /// acknowledged: they must become invalid.
    next_generation: Option<i64>,
    /// Whether the file of the log gets further entries. If not, the writer may replace it.
    is_in_use: bool,
    lost: Lost,
    /// [`RedoPolicy::give_up_after`](super::RedoPolicy::give_up_after).
    give_up_after: Duration,
    /// When the backlog first met a page that seems damaged.
    damaged_since: Option<Instant>,
    unapplied: Arc<Unapplied>,
}

impl Backlog {
    pub(super) fn new(unapplied: Arc<Unapplied>, give_up_after: Duration) -> Self {
        Self {
            batches: Vec::new(),
            next_generation: None,
            is_in_use: false,
            lost: Lost::default(),
            give_up_after,
            damaged_since: None,
            unapplied,
        }
    }

    pub(in crate::sqlite) fn lost(&self) -> &Lost {
        &self.lost
    }

    pub(in crate::sqlite) fn is_empty(&self) -> bool {
        self.next_generation.is_none()
    }

    /// Takes all batches that the log has got since the last call.
    pub(super) fn extend(&mut self, batches: Vec<Batch>, next_generation: i64) {
        self.take_over(batches, next_generation);
        self.is_in_use = true;
    }

    /// Takes the batches of a log that gets no further entries.
    pub(super) fn take_over(&mut self, batches: Vec<Batch>, next_generation: i64) {
        self.add(batches);
        self.next_generation = Some(next_generation);
        self.unapplied.seal();
    }

    /// Gives up those that build on a lost one.
    fn add(&mut self, batches: Vec<Batch>) {
        for batch in batches {
            match self.lost.check(&batch) {
                Ok(()) => self.batches.push(batch),
                Err(cause) => self.give_up(&batch, &cause),
            }
        }
    }

    fn give_up(&mut self, batch: &Batch, cause: &dyn std::error::Error) {
        self.lost.add(batch);
        report_loss(batch, cause);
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
            (self.batches, self.damaged_since) = (Vec::new(), None);
        }
    }

    /// Called when that transaction has failed. The next group then bypasses the log, so its callers learn of the failure.
    pub(in crate::sqlite) fn failed(&mut self, error: &StoreError) {
        // An outage of the disk must not use up the time that a damaged page gets to recover.
        self.damaged_since.take_if(|_| !error.is_about_content());
        self.unapplied.fail();
    }

    /// Called when a page seems damaged. Returns whether it is too early to [give a batch up](Self::drop_unwritable).
    pub(in crate::sqlite) fn may_recover(&mut self) -> bool {
        let since = self.damaged_since.get_or_insert_with(Instant::now);
        self.lost.is_empty() && since.elapsed() < self.give_up_after
    }

    /// Lets `conn` see the batches, in a transaction that the caller must not commit.
    pub(in crate::sqlite) fn preview_on(&self, conn: &Connection) -> rusqlite::Result<()> {
        conn.execute_batch("BEGIN IMMEDIATE")?;
        write_uncached(conn, &self.batches)
    }

    /// Gives up the first batch that the tables can never take, so that it does not block all others. Returns false if there is none.
    /// The caller must roll the transaction of `conn` back.
    ///
    /// # Errors
    /// Also if no copy of the log can be kept.
    pub(in crate::sqlite) fn drop_unwritable(
        &mut self,
        database: &Path,
        conn: &Connection,
    ) -> io::Result<bool> {
        // First, because it shows that the disk works.
        let copy = DamagedCopy::prepare(database)?;
        let Some((index, cause)) = self.first_unwritable(conn).map_err(io::Error::other)? else {
            return Ok(false);
        };
        copy.keep()?;
        let later = self.batches.split_off(index + 1);
        let unwritable = self.batches.remove(index);
        self.give_up(&unwritable, &cause);
        self.add(later);
        Ok(true)
    }

    fn first_unwritable(
        &self,
        conn: &Connection,
    ) -> rusqlite::Result<Option<(usize, rusqlite::Error)>> {
        conn.execute_batch("BEGIN IMMEDIATE")?;
        let (mut runs, mut audit_time) = (Runs::new(apply::last_number(conn)?), 0);
        for (index, batch) in self.batches.iter().enumerate() {
            let Err(cause) = write(conn, std::slice::from_ref(batch), &mut runs, &mut audit_time)
            else {
                continue;
            };
            return match cause.sqlite_error_code() {
                Some(ErrorCode::ConstraintViolation | ErrorCode::DatabaseCorrupt) => {
                    Ok(Some((index, cause)))
                }
                _ => Err(cause),
            };
        }
        Ok(None)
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
    let mut entries = Vec::new();
    for batch in batches {
        match group.add_admitted(batch, runs) {
            Ok(()) => entries.extend(&batch.audit),
            // It follows a batch that was lost before a crash.
            Err(cause) => report_loss(batch, &cause),
        }
    }
    audit::append(conn, entries, audit_time)?;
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
