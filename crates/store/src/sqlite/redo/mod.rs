//! The redo log: a small file in front of the tables, which makes a commit cheap.
//!
//! A transaction of SQLite writes a page for each table and index that it changes, however small the change is. The redo log
//! takes a group of batches with one write and one sync. The writer applies them to the tables a moment later, many groups in one
//! transaction. A short workflow is then inserted once, with its final values.
//!
//! The log is only a short cut. Everything that is unusual *bypasses* it: other items than batches, deletions, large groups, batches
//! that will be refused, and all groups after a failure. Such a transaction first applies the log, so the order stays.
//!
//! - **Recovery.** The database has a *generation*, and each entry names it. The transaction that applies the log also changes the
//!   generation. So after a crash, the valid entries are exactly those that the tables lack.
//! - **Reads** that need something from the log ([`Unapplied`]) wait until the writer has applied it. If the disk is full, they run
//!   in a transaction that has the batches, and that is never committed.
//! - **Damage.** If a batch needs a damaged page, the writer notices that after it has answered. That batch is lost, as the rest of
//!   the page is. From then on, all groups bypass the log.

mod file;
mod replay;
mod unapplied;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use rusqlite::Connection;
use uuid::Uuid;

use self::file::RedoFile;
pub(super) use self::replay::{Content, next_generation};
pub(super) use self::unapplied::Unapplied;
use super::apply;
use crate::error::StoreError;
use crate::group::{Runs, Shards};
use crate::item::{Item, batches};
use crate::model::{Batch, ExecutionKey, Write};

/// How long the writer waits after it could not apply the log.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The most writes in the log, plus one group. Commits wait while they are applied, which takes about 10 µs for each.
const WRITES_MAX: usize = 1024;
/// A group with more [bytes](Item::bytes) fills its pages, so it gains nothing from being written twice.
const GROUP_BYTES_MAX: usize = 128 << 10;
/// If a read needs the log after fewer entries, the log has cost more than it has saved.
const ENTRIES_MIN: usize = 4;

/// When commits go to the redo log. Servers use the default. Tests choose values that make each step predictable.
#[derive(Debug, Clone, Copy)]
pub struct RedoPolicy {
    /// How long a batch stays out of the tables, unless something needs it earlier.
    pub apply_after: Duration,
    /// How many transactions bypass the log after a start, and after a failure of the disk. If the pages that all commits need are
    /// damaged, this shows before anything is acknowledged. Tools that write little never create the file.
    pub probation: u32,
    /// How many transactions bypass the log after a read has needed it early.
    pub bypass_for_reads: u32,
}

impl Default for RedoPolicy {
    fn default() -> Self {
        Self { apply_after: Duration::from_millis(100), probation: 100, bypass_for_reads: 32 }
    }
}

/// The writer's side of the redo log.
pub(super) struct Redo {
    database: PathBuf,
    policy: RedoPolicy,
    /// `None` until a group needs it.
    file: Option<RedoFile>,
    /// When the log must be applied. Set while the file may have valid entries.
    due: Option<Instant>,
    /// Acknowledged, and not in the tables.
    batches: Vec<Batch>,
    entries: usize,
    writes: usize,
    /// The key and the last record of each run that these batches write. `None` for a run that does not exist.
    heads: HashMap<Uuid, Option<(ExecutionKey, u64)>>,
    unapplied: Arc<Unapplied>,
    /// So many transactions must commit before the log takes a group again.
    bypass_for: u32,
}

impl Redo {
    /// Reads what a crash has left in the log. The first transaction applies it.
    pub(super) fn open(
        database: &Path,
        conn: &Connection,
        policy: RedoPolicy,
    ) -> Result<Self, StoreError> {
        let left = Content::read(database)?.map(|content| content.unapplied(conn)).transpose()?;
        let due = left.is_some().then(Instant::now);
        let batches = left.unwrap_or_default();
        let unapplied = Arc::<Unapplied>::default();
        unapplied.add(batches.iter());
        Ok(Self {
            database: super::open::beside(database, ""),
            policy,
            file: None,
            due,
            batches,
            entries: 0,
            writes: 0,
            heads: HashMap::new(),
            unapplied,
            bypass_for: policy.probation.max(u32::from(due.is_some())),
        })
    }

    pub(super) fn unapplied(&self) -> Arc<Unapplied> {
        Arc::clone(&self.unapplied)
    }

    /// When the log must be applied. `None` if it is empty.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Makes a group durable, if the log is the right place for it. If so, the caller must [`keep`](Self::keep) its batches. If
    /// not, it must try a transaction next.
    pub(super) fn append(
        &mut self,
        items: &[Item],
        shards: &Shards,
        conn: &Connection,
        runs: &mut Runs,
    ) -> bool {
        let now = Instant::now();
        let is_plain = |item: &Item| matches!(item, Item::Commit { batch, .. } if batch.writes.iter().all(|write| !write.delete));
        let takes_it = self.bypass_for == 0
            && self.writes < WRITES_MAX
            && self.due.is_none_or(|due| now < due)
            && items.iter().all(is_plain)
            && items.iter().map(Item::bytes).sum::<usize>() <= GROUP_BYTES_MAX
            && batches(items).all(|batch| self.admit(batch, shards, conn, runs).unwrap_or(false));
        takes_it
            && self.write_entry(items, conn, now).unwrap_or_else(|cause| {
                let path = file::path_of(&self.database);
                tracing::warn!(path = %path.display(), %cause, "commits bypass the redo log for a while");
                (self.file, self.bypass_for) = (None, self.policy.probation.max(1));
                false
            })
    }

    /// Whether the tables will take this batch after those before it.
    fn admit(
        &mut self,
        batch: &Batch,
        shards: &Shards,
        conn: &Connection,
        runs: &mut Runs,
    ) -> rusqlite::Result<bool> {
        for write in &batch.writes {
            if let Entry::Vacant(head) = self.heads.entry(write.key.run_id) {
                head.insert(stored_head(write, conn, runs)?);
            }
        }
        let head = |run_id| self.heads.get(&run_id)?.as_ref().map(|(key, last)| (key, *last));
        if !shards.would_admit(batch, head) {
            return Ok(false);
        }
        for write in &batch.writes {
            if let Some(record) = &write.record {
                self.heads.insert(write.key.run_id, Some((write.key.clone(), record.seq)));
            }
        }
        Ok(true)
    }

    /// Returns false if the file is full.
    fn write_entry(
        &mut self,
        items: &[Item],
        conn: &Connection,
        now: Instant,
    ) -> std::io::Result<bool> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let generation = replay::generation(conn).map_err(std::io::Error::other)?;
                none.insert(RedoFile::create(&self.database, generation)?)
            }
        };
        if !file.prepare(batches(items)) {
            return Ok(false);
        }
        // Even a write that fails may leave a valid entry.
        self.due.get_or_insert(now + self.policy.apply_after);
        file.append().map(|()| true)
    }

    /// Takes the batches of an appended group. Readers learn about them before `answer` tells the callers.
    pub(super) fn keep<B>(&mut self, items: Vec<Item>, answer: impl FnOnce(Vec<Item>) -> B)
    where
        B: Iterator<Item = Batch>,
    {
        self.unapplied.add(batches(&items));
        self.entries += 1;
        self.writes += batches(&items).map(|batch| batch.writes.len()).sum::<usize>();
        self.batches.extend(answer(items));
    }

    /// Applies the log inside the caller's transaction. Returns what [`committed`](Self::committed) needs.
    pub(super) fn apply(
        &self,
        conn: &Connection,
        runs: &mut Runs,
        audit_time: &mut i64,
    ) -> rusqlite::Result<Option<i64>> {
        if self.due.is_none() {
            return Ok(None);
        }
        replay::write(conn, &self.batches, runs, audit_time)?;
        next_generation(conn).map(Some)
    }

    /// Called after each transaction that has committed, with the new generation if it has applied the log.
    pub(super) fn committed(&mut self, generation: Option<i64>) {
        self.bypass_for = self.bypass_for.saturating_sub(1);
        self.heads.clear();
        let Some(generation) = generation else { return };
        if let Some(file) = &mut self.file {
            file.restart(generation);
        }
        self.unapplied.clear();
        self.batches.clear();
        (self.due, self.entries, self.writes) = (None, 0, 0);
    }

    /// Called after each transaction that has failed. It may be there after a crash, with a generation that makes later entries
    /// invalid.
    pub(super) fn failed(&mut self, error: &StoreError) {
        let bypass_for = match error {
            StoreError::Corrupt { .. } => u32::MAX,
            StoreError::Conflict { .. } => 1,
            _ => {
                // If the disk is full, this room is usually enough to apply the log.
                if let Some(Err(cause)) = self.file.take().map(RedoFile::shrink) {
                    tracing::debug!(%cause, "the redo log could not be made shorter");
                }
                self.policy.probation.max(1)
            }
        };
        self.bypass_for = self.bypass_for.max(bypass_for);
        self.due = self.due.map(|_| Instant::now() + RETRY_AFTER);
    }

    /// Called before the log is applied for a read.
    pub(super) fn read_needs_it(&mut self) {
        if self.due.is_some() && self.entries < ENTRIES_MIN {
            self.bypass_for = self.bypass_for.max(self.policy.bypass_for_reads);
        }
    }

    /// Lets `conn` see the batches, in a transaction that the caller must not commit.
    pub(super) fn show_to(&self, conn: &Connection) -> rusqlite::Result<()> {
        replay::begin_with(conn, &self.batches)
    }

    /// Gives up the first batch that the tables can never take, so that it does not block all others. Returns false if there is none.
    /// The caller must roll the transaction of `conn` back.
    pub(super) fn drop_impossible(&mut self, conn: &Connection) -> rusqlite::Result<bool> {
        conn.execute_batch("BEGIN IMMEDIATE")?;
        let (mut runs, mut audit_time) = (Runs::new(apply::last_number(conn)?), 0);
        for (index, batch) in self.batches.iter().enumerate() {
            match replay::write(conn, std::slice::from_ref(batch), &mut runs, &mut audit_time) {
                Ok(()) => {}
                Err(cause) if is_permanent(&cause) => {
                    replay::report_loss(&self.batches.remove(index), &cause);
                    return Ok(true);
                }
                Err(cause) => return Err(cause),
            }
        }
        Ok(false)
    }

    /// Removes the file, unless the next start needs it.
    pub(super) fn close(self) {
        if self.due.is_none()
            && let Err(cause) = file::remove(&self.database)
        {
            tracing::debug!(%cause, "the empty redo log could not be removed");
        }
    }
}

/// The key and the last record of the run in the tables.
fn stored_head(
    write: &Write,
    conn: &Connection,
    runs: &mut Runs,
) -> rusqlite::Result<Option<(ExecutionKey, u64)>> {
    let run = match runs.get_mut(write.key.run_id) {
        Some(run) => Some(run),
        // The usual case for a run that begins, with a cheaper statement.
        None if write.begins() && !apply::has_run(conn, write.key.run_id)? => None,
        None => apply::read_run(conn, &write.key)?.map(|run| runs.learn(run)),
    };
    Ok(run.map(|run| (run.key.clone(), run.last)))
}

fn is_permanent(cause: &rusqlite::Error) -> bool {
    use rusqlite::ErrorCode::{ConstraintViolation, DatabaseCorrupt};
    matches!(cause.sqlite_error_code(), Some(ConstraintViolation | DatabaseCorrupt))
}
