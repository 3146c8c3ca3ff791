//! What all row owners do alike: they count their reads, undo transactions that fail, and send the messages of their outbox.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::cache::{FoundRows, Missing, Rows};
use super::outbox::Outbox;
use super::{Advanced, Ticket};
use crate::machine::{AddressedMessage, MessageAnswer};
use crate::values::time::Timestamp;

/// While this many changes wait for the disk, an owner makes no further ones.
const PENDING_MAX: usize = 1_500;

#[derive(Clone, Debug)]
pub(crate) struct Driver {
    pub(crate) id: Arc<str>,
    pub(crate) run_id: Uuid,
    pub(crate) namespace_id: Uuid,
    pub(crate) created: Timestamp,
    pub(crate) seq: u64,
    /// Set while its rows are removed, because its namespace is deleted, or when a queue set is unused. Then it closes. Both are in memory only.
    pub(crate) is_deleting: bool,
    pub(crate) close_time: Option<Timestamp>,
    pub(crate) rows: Rows,
    pub(crate) outbox: Outbox,
    last_ticket: Ticket,
    reads_begun: u64,
    reads_ended: u64,
}

/// What has become of the answer to a message.
pub(crate) enum Receipt {
    /// The row of the message is removed.
    Removed,
    /// The message must be sent again.
    Failed,
    /// The answer must wait for a row.
    Missing,
}

impl Driver {
    pub(crate) fn new(id: Arc<str>, run_id: Uuid, namespace_id: Uuid, created: Timestamp) -> Self {
        Self {
            id,
            run_id,
            namespace_id,
            created,
            seq: 0,
            is_deleting: false,
            close_time: None,
            rows: Rows::default(),
            outbox: Outbox::new(),
            last_ticket: 0,
            reads_begun: 0,
            reads_ended: 0,
        }
    }

    pub(crate) fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }

    /// The number of the read that will get the rows that are missing now.
    pub(crate) fn next_read(&self) -> u64 {
        self.reads_begun + 1
    }

    /// Whether the read with this number has ended. That is always so for 0.
    pub(crate) fn has_read(&self, read: u64) -> bool {
        read <= self.reads_ended
    }

    pub(super) fn end_read(&mut self, results: Vec<FoundRows>) {
        self.rows.end_read(results);
        self.reads_ended += 1;
        assert_eq!(self.reads_ended, self.reads_begun, "two reads of rows are under way");
    }

    pub(super) fn may_write(&self, durable: u64) -> bool {
        self.rows.pending(durable) < PENDING_MAX
    }

    pub(super) fn outbox_has_work(&self) -> bool {
        self.outbox.has_work() && !self.is_deleting
    }

    pub(crate) fn can_advance_outbox(&self) -> bool {
        self.outbox_has_work() && self.has_read(self.outbox.needs_reads)
    }

    /// Runs a transaction, and undoes it if it fails. Otherwise the caller keeps it with [`Rows::keep`].
    ///
    /// # Errors
    /// `None` after a panic, which the panic hook has logged. A transaction changes nothing but rows, so it is undone like any other.
    pub(crate) fn attempt<T, E>(
        &mut self,
        transaction: impl FnOnce(&mut Rows) -> Result<T, E>,
    ) -> Result<T, Option<E>> {
        let result = match catch_unwind(AssertUnwindSafe(|| transaction(&mut self.rows))) {
            Ok(result) => result.map_err(Some),
            Err(_) => Err(None),
        };
        result.inspect_err(|_| self.rows.undo())
    }

    /// The answers to messages that can be handled now. The caller passes each to [`Self::handled`].
    pub(crate) fn take_answers(&mut self) -> Vec<(u64, MessageAnswer)> {
        if self.can_advance_outbox() {
            std::mem::take(&mut self.outbox.answers)
        } else {
            Vec::new()
        }
    }

    pub(crate) fn handled(
        &mut self,
        (seq, answer): (u64, MessageAnswer),
        receipt: Receipt,
        now: Timestamp,
    ) {
        match receipt {
            Receipt::Removed => self.outbox.done(seq),
            Receipt::Failed => self.outbox.failed(seq, now.millis()),
            Receipt::Missing => {
                self.outbox.answers.push((seq, answer));
                self.outbox.needs_reads = self.next_read();
            }
        }
    }

    /// The messages that can be sent now. `addressed` reads a row of the outbox, and gets the owner's namespace and id.
    pub(crate) fn messages(
        &mut self,
        now: Timestamp,
        addressed: fn((Uuid, &str), u64, Bytes) -> Option<AddressedMessage>,
    ) -> Vec<AddressedMessage> {
        if !self.can_advance_outbox() {
            return Vec::new();
        }
        let addressed = |seq, row| addressed((self.namespace_id, &self.id), seq, row);
        let sent = self.outbox.send(&mut self.rows, now.millis(), addressed);
        sent.unwrap_or_else(|Missing| {
            self.outbox.needs_reads = self.next_read();
            Vec::new()
        })
    }

    /// Ends a round: adds the rows to write with `commit`, and those to read.
    pub(crate) fn end_round<A>(&mut self, commit: u64, advanced: Advanced<A>) -> Advanced<A> {
        let reads = self.rows.begin_read();
        self.reads_begun += u64::from(reads.is_some());
        Advanced { writes: self.rows.write(commit), reads, ..advanced }
    }
}
