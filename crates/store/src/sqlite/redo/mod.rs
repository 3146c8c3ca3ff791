//! The redo log: a small file in front of the tables, which makes a commit cheap.
//!
//! A transaction of SQLite writes a page for each table and index that it changes, however small the change is. The redo log
//! takes a group of batches with one write and one sync. A moment later, the writer *seals* the entries so far, and the applier
//! brings them into the tables in one transaction. A short workflow is then inserted once, with its final values.
//!
//! The log is only a short cut. Everything that is unusual *bypasses* it: other items than batches, deletions, large groups, batches
//! that will be refused, and all groups after a failure. Such a transaction first applies the log, so the order stays. Only notes
//! do not wait for that.
//!
//! - **Recovery.** The entries between two seals are a *generation*. The database has the number of the first generation that it
//!   lacks, and the transaction that applies the log changes this number. The file holds that generation and the next one. The first
//!   number is random, so the log of another database is never valid.
//! - **Reads** that need something from the log ([`Unapplied`]) wait until it is applied. If the disk is full, they run in a
//!   transaction that has the batches, and that is never committed.
//! - **Damage.** If a batch needs a damaged page, the store notices that after it has answered. It tries again for a while. Then it
//!   keeps a copy of the log, gives up that batch and the later ones of its runs, and reports them. It bypasses the log from then on, until a
//!   start without that copy.

mod backlog;
mod damaged_copy;
mod file;
mod log_copy;
mod lost;
mod unapplied;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use rusqlite::Connection;
use uuid::Uuid;

pub(super) use self::backlog::Backlog;
pub(super) use self::damaged_copy::damaged_copy_of;
use self::file::RedoFile;
pub(super) use self::log_copy::{
    LogCopy, absence, begin_complete_read, begin_use, disown, end_use, note_loss, recover,
};
pub(super) use self::unapplied::Unapplied;
use super::files::Files;
use super::open::Purpose;
use super::point;
use crate::error::StoreError;
use crate::group::Shards;
use crate::item::{Item, batches};
use crate::model::{Batch, ExecutionKey};

/// A generation is sealed when it has this many writes. The applier needs about 10 µs for each write.
const WRITES_MAX: usize = 1024;
/// A group with more [bytes](Item::bytes) fills its pages, so it gains nothing from being written twice.
const ENTRY_BYTES_MAX: usize = 128 << 10;
/// If a read needs the log after fewer entries, the log has cost more than it has saved.
const ENTRIES_MIN: usize = 4;

/// When commits go to the redo log. Servers use the default. Tests choose values that make each step predictable.
#[derive(Debug, Clone, Copy)]
pub struct RedoPolicy {
    /// How long a batch stays out of the tables, unless something needs it earlier.
    pub apply_after: Duration,
    /// How many groups with batches bypass the log after a start, and after a failure of the disk. If the pages that all commits need are
    /// damaged, this shows before anything is acknowledged. Tools that write little never create the file.
    pub bypass_after_start: u32,
    /// How many groups with batches bypass the log after a read has needed it early.
    pub bypass_for_reads: u32,
    /// How long an acknowledged batch must meet a damaged page before the store gives it up. SQLite also reports a failed read as damage,
    /// and the disk may recover from that.
    pub give_up_after: Duration,
    #[deprecated(note = "it has no effect")]
    pub inline_below: Duration,
}

impl Default for RedoPolicy {
    #[expect(deprecated, reason = "each field needs a value")]
    fn default() -> Self {
        Self {
            apply_after: Duration::from_millis(100),
            bypass_after_start: 100,
            bypass_for_reads: 32,
            give_up_after: Duration::from_secs(10),
            inline_below: Duration::from_millis(1),
        }
    }
}

/// The writer's side of the redo log.
pub(super) struct Redo {
    files: Arc<Files>,
    policy: RedoPolicy,
    /// The file, and a connection that reads the heads of runs. `None` until a group needs them.
    open: Option<(RedoFile, Connection)>,
    /// The file has failed. It is replaced when the log is applied.
    is_broken: bool,
    /// The generation that takes entries.
    present: Generation,
    /// Of the generation before, which the tables may still lack.
    sealed_heads: Heads,
    unapplied: Arc<Unapplied>,
    /// This many transactions with batches must commit before the log takes a group again.
    bypass_for: u32,
}

#[derive(Default)]
struct Generation {
    /// When it must be sealed. Set as soon as the file may have an entry of it.
    due: Option<Instant>,
    batches: Vec<Batch>,
    entries: usize,
    writes: usize,
    heads: Heads,
}

/// The key and the last record of each run that a generation writes. `None` for a run that does not exist.
type Heads = HashMap<Uuid, Option<(ExecutionKey, u64)>>;

impl Redo {
    pub(super) fn new(
        files: Arc<Files>,
        policy: RedoPolicy,
        unapplied: Arc<Unapplied>,
        recovered: &Backlog,
    ) -> Self {
        let bypass_for = match damaged_copy_of(files.path()).is_some() {
            true => u32::MAX,
            // A new file would replace the old one.
            false => policy.bypass_after_start.max(u32::from(!recovered.is_empty())),
        };
        Self {
            files,
            policy,
            open: None,
            is_broken: false,
            present: Generation::default(),
            sealed_heads: Heads::new(),
            unapplied,
            bypass_for,
        }
    }

    /// When the writer must [`seal`](Self::seal) the log. `None` if there is nothing to seal.
    pub(super) fn due(&self) -> Option<Instant> {
        self.present.due
    }

    /// Makes a group durable, if the log is the right place for it. If so, the caller must answer, and have the log [`keep`](Self::keep)
    /// the batches. If not, it must try a transaction next. `begin_use` tells the tables of a new file.
    pub(super) fn append(
        &mut self,
        items: &[Item],
        shards: &Shards,
        begin_use: impl FnOnce() -> Result<(), StoreError>,
    ) -> bool {
        if self.unapplied.take_failure() {
            self.bypass_for = self.bypass_for.max(1);
        }
        self.is_meant_for(items)
            && self.write_entry(items, shards, begin_use).unwrap_or_else(|cause| {
                let path = file::path_of(self.files.path());
                tracing::warn!(path = %path.display(), %cause, "commits bypass the redo log for a while");
                self.give_up_file();
                false
            })
    }

    fn is_meant_for(&self, items: &[Item]) -> bool {
        let is_plain = |item: &Item| match item {
            Item::Commit { batch, .. } => batch.writes.iter().all(|write| !write.delete),
            _ => false,
        };
        self.bypass_for == 0
            && items.iter().all(is_plain)
            && items.iter().map(Item::bytes).sum::<usize>() <= ENTRY_BYTES_MAX
    }

    /// Returns false if the tables would refuse a batch, or the segment has no room.
    fn write_entry(
        &mut self,
        items: &[Item],
        shards: &Shards,
        begin_use: impl FnOnce() -> Result<(), StoreError>,
    ) -> io::Result<bool> {
        let (file, conn) = match &mut self.open {
            Some(open) => open,
            none => {
                let conn = self.files.connect(Purpose::Read).map_err(io::Error::other)?;
                let generation = log_copy::generation(&conn).map_err(io::Error::other)?;
                let file = RedoFile::create(self.files.path(), generation)?;
                begin_use().map_err(io::Error::other)?;
                none.insert((file, conn))
            }
        };
        let present = &mut self.present;
        let admit =
            |batch| admit(batch, shards, &mut present.heads, &self.sealed_heads, conn) == Ok(true);
        if !batches(items).all(admit) || !file.prepare(batches(items)) {
            return Ok(false);
        }
        // Even a write that fails may leave a valid entry.
        let now = Instant::now();
        present.due.get_or_insert(now + self.policy.apply_after);
        file.append()?;
        self.files.check().map_err(io::Error::other)?;
        self.unapplied.add(batches(items));
        present.entries += 1;
        present.writes += batches(items).map(|batch| batch.writes.len()).sum::<usize>();
        if present.writes >= WRITES_MAX || file.room() < ENTRY_BYTES_MAX {
            present.due = Some(now);
        }
        Ok(true)
    }

    pub(super) fn keep(&mut self, batches: Vec<Batch>) {
        self.present.batches.extend(batches);
    }

    /// Ends the present generation, and puts its batches into the backlog.
    pub(super) fn seal(&mut self, backlog: &mut Backlog) {
        if !backlog.lost().is_empty() {
            self.bypass_for = u32::MAX;
        }
        let (Some(_), Some((file, _))) = (self.present.due, &mut self.open) else { return };
        if !backlog.is_empty() {
            // The next generation would overwrite it.
            self.bypass_for = self.bypass_for.max(1);
        }
        let sealed = std::mem::take(&mut self.present);
        backlog.extend(sealed.batches, file.next_generation());
        self.sealed_heads = sealed.heads;
    }

    /// Called after a seal and the transaction that follows it, with the items and the error of that transaction.
    pub(super) fn bypassed(&mut self, items: &[Item], error: Option<&StoreError>) {
        self.present.heads.clear();
        self.sealed_heads.clear();
        match error {
            None => {
                self.bypass_for =
                    self.bypass_for.saturating_sub(batches(items).next().is_some().into());
                if std::mem::take(&mut self.is_broken) {
                    self.open = None;
                }
            }
            Some(StoreError::Corrupt { .. }) => self.bypass_for = u32::MAX,
            Some(error) if error.is_about_content() => self.bypass_for = self.bypass_for.max(1),
            // A failed transaction may still be on the disk after a crash. So the log takes no entry until another one has committed.
            Some(_) => self.give_up_file(),
        }
    }

    /// Whether the file gets no further entries.
    pub(super) fn is_broken(&self) -> bool {
        self.is_broken
    }

    fn give_up_file(&mut self) {
        self.is_broken = true;
        self.bypass_for = self.bypass_for.max(self.policy.bypass_after_start).max(1);
        if let Err(cause) = file::release_reserve(self.files.path()) {
            tracing::debug!(%cause, "the redo log could not be made shorter");
        }
    }

    /// Called before the log is applied for a read. If reads need it early, commits bypass it for a while.
    pub(super) fn count_read(&mut self) {
        if (1..ENTRIES_MIN).contains(&self.present.entries) {
            self.bypass_for = self.bypass_for.max(self.policy.bypass_for_reads);
        }
    }

    pub(super) fn close(self, removes_file: bool) {
        drop(self.open);
        if removes_file && let Err(cause) = file::remove(self.files.path()) {
            tracing::debug!(%cause, "the empty redo log could not be removed");
        }
    }
}

/// Whether the tables will take this batch after those before it. If so, `heads` include it.
fn admit(
    batch: &Batch,
    shards: &Shards,
    heads: &mut Heads,
    sealed: &Heads,
    conn: &Connection,
) -> rusqlite::Result<bool> {
    for run_id in batch.writes.iter().map(|write| write.key.run_id) {
        if let Entry::Vacant(head) = heads.entry(run_id) {
            head.insert(
                sealed.get(&run_id).cloned().map_or_else(|| point::head(conn, run_id), Ok)?,
            );
        }
    }
    let head = |run_id| heads.get(&run_id)?.as_ref().map(|(key, last)| (key, *last));
    if !shards.would_admit(batch, head) {
        return Ok(false);
    }
    for write in &batch.writes {
        if let Some(record) = &write.record {
            heads.insert(write.key.run_id, Some((write.key.clone(), record.seq)));
        }
    }
    Ok(true)
}
