//! The state of an activity, as the shard sees it.

use prost::Message;

use super::state::{Callback, State, Status};
use super::{index_row, outbox, step};
use crate::Namespace;
use crate::machine::{
    AddressedMessage, Effect, ExecutionState, Identity, IndexRow, Kind, STATE_BYTES,
};
use crate::values::downtime::Downtime;
use crate::values::time::Timestamp;

impl ExecutionState for State {
    fn identity(&self) -> Identity<'_> {
        let Self { activity_id: ref id, run_id, namespace_id, .. } = *self;
        Identity { kind: Kind::Activity, id, run_id, namespace_id }
    }

    fn seq(&self) -> u64 {
        self.core.seq
    }

    fn close_time(&self) -> Option<Timestamp> {
        (!self.is_open()).then_some(Timestamp(self.core.close_time))
    }

    fn is_open(&self) -> bool {
        self.status().is_open()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let status = self.status();
        if !status.is_open() {
            return self.next_call();
        }
        let waits = status == Status::Scheduled;
        let dispatch = (waits && !self.offered).then_some(Timestamp(self.core.dispatch_time));
        let started = status.has_attempt();
        [
            dispatch,
            waits.then(|| self.schedule_to_start_at()).flatten(),
            started.then(|| self.start_to_close_at()).flatten(),
            started.then(|| self.heartbeat_at()).flatten(),
            self.ends_at(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// An activity that a worker has counts as ready. Most attempts are short, so a load without need costs less than
    /// an index update at the start and end of each attempt.
    fn wake_at(&self) -> Option<Timestamp> {
        let status = self.status();
        let delayed = status == Status::Scheduled && !self.offered;
        let with_others = self.has_messages() || !self.calling.is_empty();
        if status.has_attempt() || (status == Status::Scheduled && !delayed) || with_others {
            return Some(Timestamp::MIN);
        }
        self.next_deadline()
    }

    fn at_work(&self, now: Timestamp) -> usize {
        let with_worker = self.status().has_attempt() || self.is_ready(now);
        (with_worker || self.has_messages() || !self.calling.is_empty()).into()
    }

    fn ready(&mut self, now: Timestamp) -> Vec<Effect> {
        step::ready(self, now)
    }

    fn message(&self, seq: u64) -> Option<AddressedMessage> {
        outbox::message(self, seq)
    }

    fn server_came_back(&mut self, downtime: Downtime) {
        self.downtime = downtime;
    }

    fn row(&self, namespace: &Namespace) -> IndexRow {
        index_row::row(self, namespace)
    }

    fn weight(&self) -> usize {
        STATE_BYTES + 2 * self.core.encoded_len()
    }

    fn has_messages(&self) -> bool {
        self.core.callbacks.iter().any(Callback::is_message)
    }

    fn is_deleting(&self) -> bool {
        self.core.deleting
    }

    fn is_volatile(&self) -> bool {
        !self.calling.is_empty()
    }

    fn has_offers(&self) -> bool {
        self.offered
    }
}
