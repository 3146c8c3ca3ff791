//! A row owner as the shard sees it. Its journal has one record, its creation.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use prost::{EncodeError, Message};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use uuid::Uuid;

use super::driver::Driver;
use super::{FoundRows, RowOwner, Ticket};
use crate::Namespace;
use crate::machine::token::id;
use crate::machine::{
    ExecutionState, Identity, IndexRow, Journaled, Kind, MessageAnswer, STATE_BYTES,
};
use crate::values::downtime::Downtime;
use crate::values::level::Marked;
use crate::values::time::Timestamp;

/// The memory of a request that is not done.
const REQUEST_BYTES: usize = 2 << 10;

/// What one kind of row owner adds to its [`Driver`]. The outbox is the driver's, so nothing here counts it.
pub(crate) trait Rules: Sized {
    const KIND: Kind;
    /// The record of its creation.
    type Created: Message + Default + Debug + Marked;

    fn with(driver: Driver) -> Self;
    fn namespace_of(created: &Self::Created) -> &Bytes;
    fn driver(&self) -> &Driver;
    fn driver_mut(&mut self) -> &mut Driver;

    /// Whether it has work that waits for nothing but the store.
    fn has_work(&self) -> bool;
    /// Whether some of that work has its rows.
    fn can_work(&self) -> bool;
    /// As [`ExecutionState::at_work`].
    fn work_count(&self) -> usize;
    /// How many requests it keeps in memory.
    fn request_count(&self) -> usize;
    /// As [`RowOwner::begun`].
    fn partly_done(&self) -> Vec<Ticket>;
    /// Whether it has callers that it would forget if it left memory.
    fn has_callers(&self) -> bool {
        false
    }

    /// When [`Self::time_has_come`] has something to do.
    fn deadline(&self) -> Option<Timestamp>;
    /// When it must be loaded, if it is not in memory.
    fn load_at(&self) -> Option<Timestamp>;
    fn time_has_come(&mut self, now: Timestamp);
    /// As [`ExecutionState::server_came_back`].
    fn outage_ended(&mut self, _downtime: Downtime) {}
}

impl<R: Rules> RowOwner for R {
    fn has_tasks(&self) -> bool {
        self.has_work() || self.driver().outbox_has_work()
    }

    fn can_advance(&self, durable: u64) -> bool {
        (self.can_work() || self.driver().can_advance_outbox()) && self.driver().may_write(durable)
    }

    fn begun(&self) -> Vec<Ticket> {
        self.partly_done()
    }

    fn rows_read(&mut self, results: Vec<FoundRows>) {
        self.driver_mut().end_read(results);
    }

    fn wake(&mut self, now: Timestamp) {
        self.driver_mut().outbox.wake(now.millis());
        self.time_has_come(now);
    }

    fn delete(&mut self, now: Timestamp) {
        self.driver_mut().is_deleting = true;
        self.wake(now);
    }

    fn message_answered(&mut self, seq: u64, answer: MessageAnswer) {
        self.driver_mut().outbox.answers.push((seq, answer));
    }

    fn message_failed(&mut self, seq: u64, now: Timestamp) {
        self.driver_mut().outbox.failed(seq, now.millis());
    }

    fn resend_now(&mut self, now: Timestamp) {
        self.driver_mut().outbox.hurry(now.millis());
    }
}

impl<R: Rules> ExecutionState for R {
    fn identity(&self) -> Identity<'_> {
        let Driver { id, run_id, namespace_id, .. } = self.driver();
        Identity { kind: R::KIND, id, run_id: *run_id, namespace_id: *namespace_id }
    }

    fn seq(&self) -> u64 {
        self.driver().seq
    }

    fn close_time(&self) -> Option<Timestamp> {
        self.driver().close_time
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let resend = self.driver().outbox.next_wake().map(Timestamp::from_millis);
        self.deadline().into_iter().chain(resend).min().filter(|_| self.is_open())
    }

    fn wake_at(&self) -> Option<Timestamp> {
        if self.driver().outbox.is_empty() { self.load_at() } else { Some(Timestamp::MIN) }
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        self.work_count() + usize::from(!self.driver().outbox.is_empty())
    }

    fn server_came_back(&mut self, downtime: Downtime) {
        self.outage_ended(downtime);
    }

    fn row(&self, _namespace: &Namespace) -> IndexRow {
        let driver = self.driver();
        IndexRow {
            status: WorkflowExecutionStatus::Running.into(),
            start_time: driver.created,
            execution_time: driver.created,
            root: (driver.id.to_string(), driver.run_id.to_string()),
            ..IndexRow::default()
        }
    }

    fn weight(&self) -> usize {
        STATE_BYTES + self.driver().rows.bytes() + self.request_count() * REQUEST_BYTES
    }

    fn is_deleting(&self) -> bool {
        self.driver().is_deleting
    }

    fn is_volatile(&self) -> bool {
        let has_messages = !self.driver().outbox.is_empty() && !self.driver().is_deleting;
        self.has_tasks() || self.has_callers() || has_messages
    }
}

impl<R: Rules> Journaled for R {
    type Change = R::Created;
    const SNAPSHOT_VERSION: u8 = 0;

    fn create(name: Arc<str>, run_id: Uuid, first: &R::Created, time: Timestamp) -> Option<Self> {
        Some(R::with(Driver::new(name, run_id, id(R::namespace_of(first)), time)))
    }

    fn admits(&self, _change: &R::Created) -> bool {
        self.seq() == 0
    }

    fn apply(&mut self, _change: &R::Created, _time: Timestamp) {}

    fn count(&mut self, _bytes: usize) {
        self.driver_mut().seq += 1;
    }

    fn same_durable(&self, other: &Self) -> bool {
        self.identity() == other.identity() && self.seq() == other.seq()
    }

    /// One record needs no snapshot, so the shard never asks for one.
    fn write_snapshot(&self, _bytes: &mut Vec<u8>) -> Result<(), EncodeError> {
        Ok(())
    }

    fn read_snapshot(_id: Arc<str>, _run_id: Uuid, _bytes: Bytes) -> Option<Self> {
        None
    }
}
