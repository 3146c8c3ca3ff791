//! The state of an operation, as the shard sees it.

use prost::Message;
use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;

use super::index_row;
use super::state::State;
use crate::Namespace;
use crate::machine::{ExecutionState, Identity, IndexRow, Kind, STATE_BYTES};
use crate::values::ids::EventId;
use crate::values::time::Timestamp;

impl ExecutionState for State {
    fn identity(&self) -> Identity<'_> {
        let Self { operation_id: ref id, run_id, namespace_id, .. } = *self;
        Identity { kind: Kind::NexusOperation, id, run_id, namespace_id }
    }

    fn seq(&self) -> u64 {
        self.core.seq
    }

    fn close_time(&self) -> Option<Timestamp> {
        (self.status() != Status::Running).then_some(Timestamp(self.core.close_time))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if !self.is_open() {
            return None;
        }
        self.operation.next_deadline()
    }

    /// A restart forgets a request that is on its way.
    fn wake_at(&self) -> Option<Timestamp> {
        if self.is_under_way() {
            return Some(Timestamp::MIN);
        }
        self.next_deadline()
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        self.is_under_way().into()
    }

    fn row(&self, namespace: &Namespace) -> IndexRow {
        index_row::row(self, namespace)
    }

    fn weight(&self) -> usize {
        STATE_BYTES + 2 * (self.core.encoded_len() + self.operation.scheduled.encoded_len())
    }

    fn is_deleting(&self) -> bool {
        self.core.deleting
    }

    fn is_volatile(&self) -> bool {
        self.is_under_way()
    }

    fn awaits_nexus_answer(&self, _id: EventId) -> bool {
        self.is_under_way()
    }
}
