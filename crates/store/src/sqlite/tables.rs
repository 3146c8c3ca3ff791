//! The one connection that writes to the tables. The writer and the applier take turns with it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rusqlite::{Connection, ErrorCode, params};

use super::checkpoint::{Checkpointer, run_checkpoint};
use super::files::Files;
use super::open::{BUSY_TIMEOUT, Purpose, file_error};
use super::reader::Job;
use super::redo::Backlog;
use super::reserve::{Reserve, is_disk_full};
use super::row::unsigned;
use super::{apply, audit, packs, redo, registry};
use crate::error::StoreError;
use crate::group::{Group, Runs, Shards};
use crate::item::{Item, Verdict, batches, conflict};

/// The pause after the backlog has met a page that seems damaged.
const READ_AGAIN_AFTER: Duration = Duration::from_millis(200);
/// How long a checkpoint on a full disk waits for reads to end.
const READS_END_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Tables {
    conn: Connection,
    files: Arc<Files>,
    /// Whether the last check found the files in their places.
    in_place: bool,
    /// Each transaction applies this first.
    pub(super) backlog: Backlog,
    runs: Runs,
    /// The time of the last entry of the audit log.
    audit_time: i64,
    checkpointer: Checkpointer,
    pub(super) reserve: Reserve,
    /// The last transaction has found no room, even with an empty WAL. A part of it may fit.
    pub(super) was_too_large: bool,
}

impl Tables {
    pub(super) fn new(
        mut conn: Connection,
        files: Arc<Files>,
        backlog: Backlog,
        checkpointer: Checkpointer,
    ) -> rusqlite::Result<Self> {
        let runs = Runs::new(apply::last_number(&conn)?);
        // If the table is damaged, the server must still start.
        let audit_time = audit::last_time(&conn).unwrap_or_default();
        checkpointer.watch(&mut conn)?;
        // A server must also start on a full disk. The next start can do this, too.
        if let Err(cause) = registry::tidy(&conn) {
            tracing::debug!(%cause, "removed registry entries could not be deleted from the file");
        }
        let reserve = Reserve::take(files.path(), &conn)?;
        Ok(Self {
            conn,
            files,
            in_place: true,
            backlog,
            runs,
            audit_time,
            checkpointer,
            reserve,
            was_too_large: false,
        })
    }

    /// The shards with their stored epochs.
    pub(super) fn shards(&self) -> rusqlite::Result<Shards> {
        let mut statement = self.conn.prepare("SELECT shard, epoch FROM shards")?;
        let epochs = statement.query_map((), |row| Ok((row.get(0)?, unsigned(row, 1)?)))?;
        Ok(Shards::new(epochs.collect::<rusqlite::Result<Vec<_>>>()?))
    }

    /// Commits the backlog and a group in one transaction. If the error [is about content](StoreError::is_about_content), the group has caused it.
    ///
    /// The caller must seal the log first, as for [`Self::apply_backlog`].
    pub(super) fn commit(
        &mut self,
        items: &[Item],
        shards: &mut Shards,
    ) -> Result<Vec<Verdict>, StoreError> {
        match self.transact_in_place(items, shards) {
            Err(error) if error.is_about_content() && !self.backlog.is_empty() => {
                self.apply_backlog().map_err(StoreError::unavailable)?;
                self.transact_in_place(items, shards)
            }
            outcome => outcome,
        }
    }

    /// Commits the backlog alone, if the tables take all of it now.
    pub(super) fn try_backlog(&mut self) -> Result<(), StoreError> {
        if self.backlog.is_empty() {
            return Ok(());
        }
        let outcome = self.transact_in_place(&[], &mut Shards::default());
        outcome.map(drop).inspect_err(|error| self.backlog.failed(error))
    }

    /// Commits the backlog alone, without the batches that the tables can never take.
    ///
    /// The caller must seal the log first. Otherwise a start after a crash would apply later batches that build on a lost one.
    pub(super) fn apply_backlog(&mut self) -> Result<(), StoreError> {
        while let Err(error) = self.try_backlog() {
            if !error.is_about_content() {
                return Err(error);
            }
            if self.backlog.may_recover() {
                #[expect(
                    clippy::disallowed_methods,
                    reason = "nothing can be committed meanwhile"
                )]
                std::thread::sleep(READ_AGAIN_AFTER);
                continue;
            }
            let dropped = self.backlog.drop_unwritable(self.files.path(), &self.conn);
            self.roll_back();
            if !dropped.map_err(|cause| {
                StoreError::unavailable(format!("{error}; no batch was given up: {cause}"))
            })? {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Lets a read see the tables as they will be when the backlog is applied. Nothing is written.
    pub(super) fn preview(&self, read: Job) {
        let mut conn = self.files.connect(Purpose::Preview).and_then(|conn| {
            let shown = self.backlog.preview_on(&conn);
            shown.map(|()| conn).map_err(|cause| file_error(self.files.path(), &cause))
        });
        // After a panic, only this read has no answer.
        drop(catch_unwind(AssertUnwindSafe(|| read(conn.as_mut().map_err(|error| error.clone())))));
    }

    /// Does this connection's part of a checkpoint, if one is due.
    pub(super) fn checkpoint(&mut self) {
        self.checkpointer.turn(&self.conn);
    }

    pub(super) fn begin_use_of_redo(&self) -> Result<(), StoreError> {
        redo::begin_use(&self.conn).map_err(|cause| file_error(self.files.path(), &cause))
    }

    pub(super) fn end_use_of_redo(&self) -> Result<(), StoreError> {
        redo::end_use(&self.conn).map_err(|cause| file_error(self.files.path(), &cause))
    }

    pub(super) fn close(mut self) {
        self.checkpointer.stop();
        self.reserve.release();
        // Everything is durable in the WAL. This only copies it into the file.
        let moved = run_checkpoint(&self.conn, "TRUNCATE")
            .and_then(|_| self.conn.close().map_err(|(_, cause)| cause));
        if let Err(cause) = moved {
            let path = self.files.path().display();
            tracing::warn!(%path, %cause, "the WAL could not be merged into the database");
        }
        self.reserve.refill();
    }

    pub(super) fn limit_size(&self, bytes: Option<u64>) -> Result<(), StoreError> {
        let limit = || {
            let page_size =
                self.conn.pragma_query_value(None, "page_size", |row| row.get::<_, u32>(0))?;
            // The greatest number of pages that SQLite allows.
            let pages_max = u64::from(u32::MAX - 1);
            let pages = bytes.map_or(pages_max, |bytes| bytes / u64::from(page_size)).max(1);
            let pages = pages.min(pages_max).cast_signed();
            self.conn.pragma_update_and_check(None, "max_page_count", pages, |_| Ok(()))
        };
        limit().map_err(StoreError::unavailable)
    }

    /// Commits the backlog and a group, and checks that they were written to the files in the database's place. Gives no batch up.
    pub(super) fn transact_in_place(
        &mut self,
        items: &[Item],
        shards: &mut Shards,
    ) -> Result<Vec<Verdict>, StoreError> {
        // While they are known to be missing, nothing is written. To check before each commit, too, would double the
        // cost.
        if !self.in_place {
            self.files.check()?;
        }
        self.was_too_large = false;
        let mut verdicts = self.attempt(items, shards);
        if verdicts.as_ref().is_err_and(is_disk_full) && self.empty_wal() {
            verdicts = self.attempt(items, shards);
            self.was_too_large = verdicts.as_ref().is_err_and(is_disk_full);
        }
        let verdicts = verdicts.map_err(|cause| {
            let path = self.files.path().display();
            match cause.sqlite_error_code() {
                Some(ErrorCode::DiskFull) => StoreError::unavailable(format!(
                    "there is no room for {path} ({cause}); the server continues when there is"
                )),
                Some(ErrorCode::ConstraintViolation | ErrorCode::TooBig) => {
                    conflict(items, &cause.to_string())
                }
                _ => file_error(self.files.path(), &cause),
            }
        });
        let outcome = verdicts.and_then(|verdicts| {
            let checked = self.files.check();
            self.in_place = checked.is_ok();
            checked.map(|()| verdicts)
        });
        shards.end_transaction(outcome.is_ok());
        outcome
    }

    /// Commits the backlog and a group, or leaves all as it was.
    fn attempt(&mut self, items: &[Item], shards: &mut Shards) -> rusqlite::Result<Vec<Verdict>> {
        let (audit_time, before) = (self.audit_time, shards.clone());
        self.transact(items, shards).inspect_err(|_| {
            self.runs.forget();
            // Lists may have shown the backlog's entries already. The next attempt must give them the same times.
            self.audit_time = audit_time;
            self.roll_back();
            // Otherwise a batch that this attempt has refused would make the next one refuse those before it.
            *shards = before;
        })
    }

    /// Returns whether the next transaction has all room of the WAL.
    fn empty_wal(&mut self) -> bool {
        let is_empty = self
            .conn
            .busy_timeout(READS_END_WITHIN)
            .and_then(|()| self.reserve.empty_wal(&self.conn));
        let is_empty = self.conn.busy_timeout(BUSY_TIMEOUT).and(is_empty);
        is_empty.inspect_err(|cause| tracing::debug!(%cause, "the WAL stays as it is")) == Ok(true)
    }

    /// Carries out a group in one transaction. After an error, the transaction may still be open: see
    /// [`roll_back`](Self::roll_back).
    fn transact(&mut self, items: &[Item], shards: &mut Shards) -> rusqlite::Result<Vec<Verdict>> {
        // These are prepared statements. For rusqlite's transactions, SQLite would parse the text each time.
        let run = |conn: &Connection, sql| conn.prepare_cached(sql)?.execute(()).map(drop);
        run(&self.conn, "BEGIN IMMEDIATE")?;
        self.backlog.write(&self.conn, &mut self.runs, &mut self.audit_time)?;
        let mut group = apply::begin(&self.conn, batches(items), &mut self.runs)?;
        let verdicts = items.iter().map(|item| self.add(&mut group, item, shards));
        let verdicts = verdicts.collect::<rusqlite::Result<_>>()?;
        apply::write(&self.conn, &group)?;
        self.reserve.cover(&self.conn, items)?;
        run(&self.conn, "COMMIT")?;
        self.backlog.committed();
        Ok(verdicts)
    }

    /// Adds a batch to the group. Other items are carried out at once.
    fn add<'a>(
        &mut self,
        group: &mut Group<'a>,
        item: &'a Item,
        shards: &mut Shards,
    ) -> rusqlite::Result<Verdict> {
        let conn = &self.conn;
        let numbered = match item {
            Item::Commit { batch, .. } => {
                let follows = self.backlog.lost().check(batch);
                follows
                    .inspect_err(|refusal| shards.fail(batch, refusal))
                    .and_then(|()| group.add(batch, shards, &mut self.runs))
                    .map(|()| Verdict::Done)
            }
            Item::OpenEpoch { shard, last, .. } => match shards.open_epoch(*shard, *last) {
                Ok(epoch) => {
                    conn.prepare_cached(
                        "INSERT OR REPLACE INTO shards (shard, epoch) VALUES (?1, ?2)",
                    )?
                    .execute(params![shard, epoch.cast_signed()])?;
                    Ok(Verdict::Numbered(epoch))
                }
                Err(fenced) => Err(fenced),
            },
            Item::MetaPut { writes, .. } => {
                meta_put(conn, writes)?;
                Ok(Verdict::Done)
            }
            Item::Probe { .. } => {
                // The newest runs are beside this one, which never exists.
                let insert = "INSERT INTO journal (execution, seq, bytes) VALUES (?1, 1, x'')";
                conn.prepare_cached(insert)?.execute([i64::MAX])?;
                let delete = "DELETE FROM journal WHERE execution = ?1";
                conn.prepare_cached(delete)?.execute([i64::MAX])?;
                Ok(Verdict::Done)
            }
            Item::RegistryWrite { prefix, known, writes, .. } => {
                registry::write(conn, prefix, *known, writes)?.map(Verdict::Numbered)
            }
            Item::Packs { change, .. } => {
                packs::carry_out(conn, change, shards)?.map(Verdict::Made)
            }
            Item::RaiseFormat { .. } => {
                super::schema::raise(conn, super::schema::STREAMS_VERSION)?;
                Ok(Verdict::Done)
            }
            Item::AuditAppend { .. } => Ok(Verdict::Done),
            Item::AuditTrim { before, count_max, .. } => {
                audit::trim(conn, *before, *count_max)?;
                Ok(Verdict::Done)
            }
        };
        if numbered.is_ok() {
            audit::append(conn, item.audit(), &mut self.audit_time)?;
        }
        Ok(numbered.unwrap_or_else(Verdict::Refused))
    }

    /// Called after a failure. A connection that is still inside the failed transaction is replaced.
    fn roll_back(&mut self) {
        if self.conn.is_autocommit() || self.conn.execute_batch("ROLLBACK").is_ok() {
            return;
        }
        match self.files.connect(Purpose::Write) {
            Ok(mut conn) => {
                if let Err(cause) = self.checkpointer.watch(&mut conn) {
                    tracing::error!(%cause, "the length of the WAL is no longer known");
                }
                self.conn = conn;
            }
            Err(cause) => tracing::error!(%cause, "the database could not be opened again"),
        }
    }
}

fn meta_put(conn: &Connection, writes: &[(String, Option<Bytes>)]) -> rusqlite::Result<()> {
    for (key, value) in writes {
        match value {
            Some(value) => conn
                .prepare_cached("INSERT OR REPLACE INTO meta (key, value) VALUES (?1, ?2)")?
                .execute(params![key, &value[..]])?,
            None => conn.prepare_cached("DELETE FROM meta WHERE key = ?1")?.execute([key])?,
        };
    }
    Ok(())
}
