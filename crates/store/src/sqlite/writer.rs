//! The one thread that answers writes.
//!
//! It does group commits: it takes everything that waits, and makes it durable with one fsync, in the redo log or in a
//! transaction. While the disk works, the next group collects by itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Instant;

use super::applier::Applier;
use super::files::Files;
use super::queue::{Gatherer, Request};
use super::redo::Redo;
use super::reserve::leads_to_room;
use crate::error::StoreError;
use crate::group::Shards;
use crate::item::{Counters, Item, Reply};

pub(super) struct Writer {
    pub(super) files: Arc<Files>,
    pub(super) shards: Shards,
    pub(super) redo: Redo,
    pub(super) applier: Applier,
    /// Then commits bypass the redo log.
    pub(super) is_room_scarce: Arc<AtomicBool>,
    pub(super) counters: Arc<Counters>,
    pub(super) gatherer: Gatherer,
}

impl Writer {
    /// Works until it is closed. Returns the reply for the caller that closed it.
    pub(super) fn run(mut self, queue: &Receiver<Request>) -> Option<Reply<()>> {
        let mut next = None;
        loop {
            let first = match next.take().map_or_else(|| self.receive(queue), Ok) {
                Ok(request) => request,
                Err(RecvTimeoutError::Timeout) => continue,
                Err(RecvTimeoutError::Disconnected) => break,
            };
            match first {
                Request::Close { readers, reply } => {
                    // If a thread panicked, its connection is closed anyway.
                    readers.into_iter().for_each(|reader| drop(reader.join()));
                    self.close();
                    return Some(reply);
                }
                Request::SizeMax { bytes, reply } => {
                    drop(reply.send(self.applier.tables().limit_size(bytes)));
                }
                Request::Apply(reply) => {
                    self.redo.count_read();
                    drop(reply.send(self.apply_redo()));
                }
                Request::Preview(read) => self.applier.tables().preview(read),
                Request::Write(first) => {
                    #[expect(
                        clippy::disallowed_methods,
                        reason = "to wake up for each item costs more"
                    )]
                    let (group, control) = self.gatherer.gather(first, queue, std::thread::sleep);
                    self.commit(group);
                    next = control;
                }
            }
        }
        self.close();
        None
    }

    /// Waits for the next request, or until the redo log is due. In that case, the applier gets the log.
    fn receive(&mut self, queue: &Receiver<Request>) -> Result<Request, RecvTimeoutError> {
        let received = match self.redo.due() {
            Some(due) => queue.recv_timeout(due.saturating_duration_since(Instant::now())),
            None => queue.recv().map_err(Into::into),
        };
        if self.redo.due().is_some_and(|due| due <= Instant::now()) {
            self.redo.seal(&mut self.applier.tables().backlog);
            self.applier.wake();
        }
        received
    }

    /// Commits a group and answers all of its callers.
    fn commit(&mut self, mut items: Vec<Item>) {
        if self.redo.due().is_some() {
            self.commit_notes(&mut items);
        }
        if items.is_empty() {
            return;
        }
        let begin_use = || self.applier.tables().begin_use_of_redo();
        if !self.is_room_scarce.load(Ordering::Relaxed)
            && self.redo.append(&items, &self.shards, begin_use)
        {
            self.redo.keep(self.counters.logged(items));
        } else {
            self.commit_to_tables(items);
        }
    }

    /// Commits the notes at the beginning of a group alone. They need nothing from the redo log, and the server writes one each
    /// second: to apply the log each time would make that group wait for milliseconds. After an error, they stay in the group.
    fn commit_notes(&mut self, items: &mut Vec<Item>) {
        let count = items.iter().take_while(|item| matches!(item, Item::MetaPut { .. })).count();
        if count > 0
            && let Ok(verdicts) =
                self.applier.tables().transact_in_place(&items[..count], &mut self.shards)
        {
            self.counters.committed(items.drain(..count).collect(), verdicts);
        }
    }

    fn commit_to_tables(&mut self, mut items: Vec<Item>) {
        let mut tables = self.applier.tables();
        self.redo.seal(&mut tables.backlog);
        let outcome = tables.commit(&items, &mut self.shards);
        if outcome.is_ok() && self.redo.is_broken() {
            // There may be no room for a new file. If this fails, too, a start after a crash may raise a needless alert.
            drop(tables.end_use_of_redo());
        }
        self.redo.bypassed(&items, outcome.as_ref().err());
        let blocks_deletions = tables.was_too_large && items.iter().any(leads_to_room);
        match outcome {
            Ok(verdicts) => {
                self.counters.committed(items, verdicts);
                tables.checkpoint();
            }
            // One of the items is the cause, or the damaged page that it needs. The others must not fail because of it.
            Err(error) if (error.is_about_content() || blocks_deletions) && items.len() > 1 => {
                drop(tables);
                let rest = items.split_off(items.len() / 2);
                self.commit_to_tables(items);
                self.commit_to_tables(rest);
            }
            Err(error) => {
                tracing::error!(path = %self.files.path().display(), %error, "a commit failed");
                self.counters.failed(items, &error, &mut self.shards);
                self.applier.wake();
            }
        }
    }

    /// Returns when the tables have all of the redo log.
    fn apply_redo(&mut self) -> Result<(), StoreError> {
        let mut tables = self.applier.tables();
        self.redo.seal(&mut tables.backlog);
        let applied = tables.apply_backlog();
        tables.checkpoint();
        applied.inspect_err(|error| {
            self.redo.bypassed(&[], Some(error));
            self.applier.wake();
        })
    }

    fn close(mut self) {
        // After a failure, the redo log gives up room on the disk, so a second attempt may succeed.
        let applied = self.apply_redo().or_else(|_| self.apply_redo());
        if let Err(error) = &applied {
            tracing::error!(%error, "the latest commits are only in the file that ends with -redo; keep it beside the database");
        }
        // If the database has moved, the file in this place may belong to another one.
        let ended = applied.and_then(|()| self.files.check());
        self.redo.close(ended.and_then(|()| self.applier.tables().end_use_of_redo()).is_ok());
        if let Some(tables) = self.applier.stop() {
            tables.close();
        }
    }
}
