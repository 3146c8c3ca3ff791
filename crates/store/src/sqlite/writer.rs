//! The one thread that writes.
//!
//! It does group commits: it takes everything that waits, and makes it durable with one fsync, in the redo log or
//! in a transaction. While the disk works, the next group collects by itself.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Instant;

use bytes::Bytes;
use rusqlite::{Connection, ErrorCode, params};

use super::checkpoint::Checkpointer;
use super::files::Files;
use super::open::{Purpose, file_error};
use super::queue::{Gatherer, Request};
use super::reader::Job;
use super::redo::Redo;
use super::row::unsigned;
use super::{apply, audit, registry};
use crate::error::StoreError;
use crate::group::{Group, Runs, Shards};
use crate::item::{Counters, Item, Reply, Verdict, batches, conflict};

/// The state of the writer's thread.
pub(super) struct Writer {
    conn: Connection,
    files: Arc<Files>,
    /// Whether the last check found the files in their places.
    in_place: bool,
    shards: Shards,
    runs: Runs,
    /// The time of the last entry of the audit log.
    audit_time: i64,
    redo: Redo,
    checkpointer: Checkpointer,
    counters: Arc<Counters>,
}

impl Writer {
    pub(super) fn new(
        mut conn: Connection,
        files: Arc<Files>,
        redo: Redo,
        checkpointer: Checkpointer,
        counters: Arc<Counters>,
    ) -> rusqlite::Result<Self> {
        let epochs = conn
            .prepare("SELECT shard, epoch FROM shards")?
            .query_map((), |row| Ok((row.get(0)?, unsigned(row, 1)?)))?
            .collect::<rusqlite::Result<Vec<_>>>()?;
        let last_number = apply::last_number(&conn)?;
        // If the table is damaged, the server must still start.
        let audit_time = audit::last_time(&conn).unwrap_or_default();
        checkpointer.watch(&mut conn)?;
        // A server must also start on a full disk. The next start can do this, too.
        if let Err(cause) = registry::tidy(&conn) {
            tracing::debug!(%cause, "removed registry entries could not be deleted from the file");
        }
        Ok(Self {
            conn,
            files,
            in_place: true,
            shards: Shards::new(epochs),
            runs: Runs::new(last_number),
            audit_time,
            redo,
            checkpointer,
            counters,
        })
    }

    /// Works until it is closed. Returns the reply for the caller that closed it.
    pub(super) fn run(mut self, queue: &Receiver<Request>) -> Option<Reply<()>> {
        let (mut next, mut gatherer) = (None, Gatherer::default());
        while let Some(first) = next.take().or_else(|| self.receive(queue)) {
            match first {
                Request::Close { readers, reply } => {
                    // If a thread panicked, its connection is closed anyway.
                    readers.into_iter().for_each(|reader| drop(reader.join()));
                    self.close();
                    return Some(reply);
                }
                Request::SizeMax { bytes, reply } => drop(reply.send(self.limit_size(bytes))),
                Request::Apply(reply) => {
                    self.redo.read_needs_it();
                    drop(reply.send(self.apply_redo()));
                }
                Request::Preview(read) => self.preview(read),
                Request::FinishCheckpoint => self.checkpointer.turn(&self.conn),
                Request::Write(first) => {
                    #[expect(
                        clippy::disallowed_methods,
                        reason = "to wake up for each item costs more"
                    )]
                    let (group, control) = gatherer.gather(first, queue, std::thread::sleep);
                    self.commit(group);
                    self.checkpointer.turn(&self.conn);
                    next = control;
                }
            }
        }
        None
    }

    /// Waits for the next request, and applies the redo log meanwhile if it is due.
    fn receive(&mut self, queue: &Receiver<Request>) -> Option<Request> {
        while let Some(due) = self.redo.due() {
            match queue.recv_timeout(due.saturating_duration_since(Instant::now())) {
                Err(RecvTimeoutError::Timeout) => self.apply_redo_or_report(),
                received => return received.ok(),
            }
        }
        queue.recv().ok()
    }

    fn apply_redo_or_report(&mut self) {
        if let Err(error) = self.apply_redo() {
            let path = self.files.path().display();
            tracing::error!(%path, %error, "the latest commits stay in the redo log");
        }
    }

    fn apply_redo(&mut self) -> Result<(), StoreError> {
        while self.redo.due().is_some() {
            let Err(error) = self.transact_in_place(&[]) else { break };
            self.recover();
            let dropped =
                is_about_content(&error) && self.redo.drop_impossible(&self.conn) == Ok(true);
            self.recover();
            if !dropped {
                return Err(error);
            }
        }
        self.checkpointer.turn(&self.conn);
        Ok(())
    }

    /// Lets a read see the tables as they will be when the redo log is applied. Nothing is written.
    fn preview(&self, read: Job) {
        let mut conn = self.files.connect(Purpose::Preview).and_then(|conn| {
            let shown = self.redo.show_to(&conn);
            shown.map(|()| conn).map_err(|cause| file_error(self.files.path(), &cause))
        });
        // After a panic, only this read has no answer.
        drop(catch_unwind(AssertUnwindSafe(|| read(conn.as_mut().map_err(|error| error.clone())))));
    }

    fn close(mut self) {
        self.apply_redo_or_report();
        // If the database has moved, the file in this place may belong to another one.
        if self.files.check().is_ok() {
            self.redo.close();
        }
        self.checkpointer.stop();
        // Everything is durable in the log. This only copies it into the file.
        let moved = self
            .conn
            .query_row("PRAGMA wal_checkpoint(TRUNCATE)", (), |_| Ok(()))
            .and_then(|()| self.conn.close().map_err(|(_, cause)| cause));
        if let Err(cause) = moved {
            let path = self.files.path().display();
            tracing::warn!(%path, %cause, "the log could not be merged into the database");
        }
    }

    fn limit_size(&self, bytes: Option<u64>) -> Result<(), StoreError> {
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

    /// Commits a group, and checks that it was written to the files in the database's place.
    fn transact_in_place(&mut self, items: &[Item]) -> Result<Vec<Verdict>, StoreError> {
        // While they are known to be missing, nothing is written. To check before each commit, too, would double the
        // cost.
        if !self.in_place {
            self.files.check().inspect_err(|error| self.redo.failed(error))?;
        }
        let verdicts = self.transact(items).map_err(|cause| {
            self.runs.forget();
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
        self.shards.end_transaction(outcome.is_ok());
        outcome.inspect_err(|error| self.redo.failed(error))
    }

    /// Commits a group and answers all of its callers.
    fn commit(&mut self, items: Vec<Item>) {
        if self.redo.append(&items, &self.shards, &self.conn, &mut self.runs)
            && self.files.check().is_ok()
        {
            self.redo.keep(items, |items| self.counters.logged(items));
        } else {
            self.commit_to_tables(items);
        }
    }

    fn commit_to_tables(&mut self, mut items: Vec<Item>) {
        let mut outcome = self.transact_in_place(&items);
        if outcome.as_ref().is_err_and(is_about_content) && self.redo.due().is_some() {
            // The cause may be in the redo log.
            self.recover();
            outcome = self.apply_redo().and_then(|()| self.transact_in_place(&items));
        }
        match outcome {
            Ok(verdicts) => self.counters.committed(items, verdicts),
            // One of the items is the cause, or the damaged page that it needs. The others must not fail because of it.
            Err(error) if is_about_content(&error) && items.len() > 1 => {
                self.recover();
                let rest = items.split_off(items.len() / 2);
                self.commit_to_tables(items);
                self.commit_to_tables(rest);
            }
            Err(error) => {
                tracing::error!(path = %self.files.path().display(), %error, "a commit failed");
                self.recover();
                self.counters.failed(items, &error, &mut self.shards);
            }
        }
    }

    /// Carries out a group in one transaction. After an error, the transaction may still be open: see
    /// [`recover`](Self::recover).
    fn transact(&mut self, items: &[Item]) -> rusqlite::Result<Vec<Verdict>> {
        // These are prepared statements. For rusqlite's transactions, SQLite would parse the text each time.
        let run = |conn: &Connection, sql| conn.prepare_cached(sql)?.execute(()).map(drop);
        run(&self.conn, "BEGIN IMMEDIATE")?;
        let generation = self.redo.apply(&self.conn, &mut self.runs, &mut self.audit_time)?;
        let mut group = apply::begin(&self.conn, batches(items), &mut self.runs)?;
        let verdicts = items.iter().map(|item| self.add(&mut group, item));
        let verdicts = verdicts.collect::<rusqlite::Result<_>>()?;
        apply::write(&self.conn, &group)?;
        run(&self.conn, "COMMIT")?;
        self.redo.committed(generation);
        Ok(verdicts)
    }

    /// Adds a batch to the group. Other items are carried out at once.
    fn add<'a>(&mut self, group: &mut Group<'a>, item: &'a Item) -> rusqlite::Result<Verdict> {
        let conn = &self.conn;
        let numbered = match item {
            Item::Commit { batch, .. } => {
                group.add(batch, &mut self.shards, &mut self.runs).map(|()| Verdict::Done)
            }
            Item::OpenEpoch { shard, last, .. } => match self.shards.open_epoch(*shard, *last) {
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
    fn recover(&mut self) {
        if self.conn.is_autocommit() || self.conn.execute_batch("ROLLBACK").is_ok() {
            return;
        }
        match self.files.connect(Purpose::Write) {
            Ok(mut conn) => {
                if let Err(cause) = self.checkpointer.watch(&mut conn) {
                    tracing::error!(%cause, "the length of the log is no longer known");
                }
                self.conn = conn;
            }
            Err(cause) => tracing::error!(%cause, "the database could not be opened again"),
        }
    }
}

/// Whether a transaction has failed because of what it writes, so that another one may succeed.
fn is_about_content(error: &StoreError) -> bool {
    matches!(error, StoreError::Conflict { .. } | StoreError::Corrupt { .. })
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
