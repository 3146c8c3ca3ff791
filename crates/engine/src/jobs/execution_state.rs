//! A queue set as the shard sees it. Its journal has one record, its creation.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use prost::EncodeError;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use uuid::Uuid;

use super::set::State;
use crate::formats::queue_set::Change;
use crate::ids::Now;
use crate::machine::token::id;
use crate::machine::{
    ExecutionState, Identity, IndexRow, Journaled, Kind, STATE_BYTES, StartOutcome,
};
use crate::owned_rows::RowOwner as _;
use crate::time::Timestamp;
use crate::{Env, Namespace};

/// Creates a set. The caller derives its run id from its namespace and its id, so that readers need not look it up.
pub(crate) fn start(
    (set, run_id): (Arc<str>, Uuid),
    now: &Now,
    env: Env<'_>,
) -> StartOutcome<State> {
    let created = Change { namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()) };
    StartOutcome::opened(
        State::new(set, run_id, env.namespace.id, now.time),
        created,
        now.time,
        |_| Vec::new(),
    )
}

impl ExecutionState for State {
    fn identity(&self) -> Identity<'_> {
        Identity {
            kind: Kind::QueueSet,
            id: &self.id,
            run_id: self.run_id,
            namespace_id: self.namespace_id,
        }
    }

    fn seq(&self) -> u64 {
        self.seq
    }

    fn close_time(&self) -> Option<Timestamp> {
        self.close_time
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.next_wake().filter(|_| self.is_open()).map(Timestamp::from_millis)
    }

    /// Delays and locks only matter to workers, and a worker's call loads the set.
    fn wake_at(&self) -> Option<Timestamp> {
        if self.outbox.is_empty() {
            self.next_expiry.map(Timestamp::from_millis)
        } else {
            Some(Timestamp::MIN)
        }
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        self.tasks.len() + usize::from(!self.outbox.is_empty())
    }

    fn server_came_back(&mut self, at: Timestamp) {
        self.server_back = self.server_back.max(at);
    }

    fn row(&self, _namespace: &Namespace) -> IndexRow {
        IndexRow {
            status: WorkflowExecutionStatus::Running.into(),
            start_time: self.created,
            execution_time: self.created,
            root: (self.id.to_string(), self.run_id.to_string()),
            ..IndexRow::default()
        }
    }

    fn weight(&self) -> usize {
        STATE_BYTES + self.rows.bytes() + (self.tasks.len() + self.waits.len()) * (2 << 10)
    }

    fn is_deleting(&self) -> bool {
        self.is_deleting
    }

    fn is_volatile(&self) -> bool {
        self.has_tasks()
            || self.waits.len() > 0
            || self.attended_until.is_some()
            || !self.outbox.is_empty() && !self.is_deleting
    }
}

impl Journaled for State {
    type Change = Change;
    const SNAPSHOT_VERSION: u8 = 0;

    fn create(set: Arc<str>, run_id: Uuid, first: &Change, time: Timestamp) -> Option<Self> {
        Some(Self::new(set, run_id, id(&first.namespace_id), time))
    }

    fn apply(&mut self, _change: &Change, _time: Timestamp) {}

    fn count(&mut self, _bytes: usize) {
        self.seq += 1;
    }

    fn same_durable(&self, other: &Self) -> bool {
        self.identity() == other.identity() && self.seq == other.seq
    }

    /// One record needs no snapshot, so the shard never asks for one.
    fn write_snapshot(&self, _bytes: &mut BytesMut) -> Result<(), EncodeError> {
        Ok(())
    }

    fn read_snapshot(_id: Arc<str>, _run_id: Uuid, _bytes: Bytes) -> Option<Self> {
        None
    }
}
