//! An event bus as the shard sees it. Its journal has one record, its creation.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use prost::EncodeError;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use uuid::Uuid;

use super::state::{Agenda, State};
use crate::formats::event_bus::Change;
use crate::ids::Now;
use crate::machine::token::id;
use crate::machine::{
    ExecutionState, Identity, IndexRow, Journaled, Kind, STATE_BYTES, StartOutcome,
};
use crate::owned_rows::RowOwner as _;
use crate::time::Timestamp;
use crate::{Env, Namespace};

/// Creates a bus. The caller derives its run id from its namespace, so that readers need not look it up.
pub(crate) fn start(run_id: Uuid, now: &Now, env: Env<'_>) -> StartOutcome<State> {
    let created = Change { namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()) };
    StartOutcome::opened(State::new(run_id, env.namespace.id, now.time), created, now.time, |_| {
        Vec::new()
    })
}

impl ExecutionState for State {
    fn identity(&self) -> Identity<'_> {
        Identity {
            kind: Kind::EventBus,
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
        let timer = if let Agenda::Idle(until) = self.agenda { until } else { None };
        timer
            .into_iter()
            .chain(self.outbox.next_wake().map(Timestamp::from_millis))
            .min()
            .filter(|_| self.is_open())
    }

    fn wake_at(&self) -> Option<Timestamp> {
        match self.agenda {
            Agenda::Idle(until) if self.outbox.is_empty() => until,
            _ => Some(Timestamp::MIN),
        }
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        usize::from(self.has_tasks() || !self.outbox.is_empty())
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
        STATE_BYTES + self.rows.bytes() + self.tasks.len() * (2 << 10)
    }

    fn is_deleting(&self) -> bool {
        self.is_deleting
    }

    fn is_volatile(&self) -> bool {
        self.has_tasks() || !self.outbox.is_empty() && !self.is_deleting
    }
}

impl Journaled for State {
    type Change = Change;
    const SNAPSHOT_VERSION: u8 = 0;

    fn create(_id: Arc<str>, run_id: Uuid, first: &Change, time: Timestamp) -> Option<Self> {
        Some(Self::new(run_id, id(&first.namespace_id), time))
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
