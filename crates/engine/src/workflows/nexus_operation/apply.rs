//! The fold: how each change affects the state. The same code runs when a step records a change, and when the server
//! reads the journal back.

use std::sync::Arc;

use bytes::Bytes;
use prost::{EncodeError, Message};
use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;
use uuid::Uuid;

use super::record::{Change, ChangeKind, Closed, Created};
use super::state::{Core, State};
use crate::machine::{ExecutionState, Journaled, known};
use crate::values::formats::nexus_operation::Snapshot;
use crate::values::time::Timestamp;
use crate::workflows::nexus::operation::NexusOperation;
use crate::workflows::nexus::stored::NexusOperationEntry;

impl Journaled for State {
    type Change = Change;

    const SNAPSHOT_VERSION: u8 = 1;

    fn create(
        operation_id: Arc<str>,
        run_id: Uuid,
        first: &Change,
        time: Timestamp,
    ) -> Option<Self> {
        match &first.kind {
            Some(ChangeKind::Created(created)) => {
                Some(Self::created(operation_id, run_id, created, time))
            }
            _ => None,
        }
    }

    fn admits(&self, change: &Change) -> bool {
        match known(change.kind.as_ref()) {
            ChangeKind::Created(_) => self.core.seq == 0,
            ChangeKind::CancelRequested(_) => self.is_open() && self.core.cancel.is_none(),
            ChangeKind::CancelEnded(_) => self.core.cancel.is_some(),
            ChangeKind::AttemptFailed(_) | ChangeKind::Started(_) | ChangeKind::Closed(_) => {
                self.is_open()
            }
            ChangeKind::Attached(_) | ChangeKind::Deleting(_) => true,
        }
    }

    fn apply(&mut self, change: &Change, time: Timestamp) {
        let kind = known(change.kind.as_ref());
        match kind {
            // The state was created from it.
            ChangeKind::Created(_) => {}
            ChangeKind::AttemptFailed(failed) => self.operation.apply_attempt_failed(
                failed.cancel,
                failed.failure.clone(),
                Timestamp(failed.ended_time),
                Timestamp(failed.next_time),
            ),
            ChangeKind::Started(started) => {
                self.core.links.extend(started.links.iter().cloned());
                let at = Timestamp(started.time);
                self.operation.apply_started(&started.token, at);
            }
            ChangeKind::CancelRequested(request) => {
                self.core.cancel = Some(request.clone());
                self.core.cancel_time = time.0;
                self.operation.apply_cancel_requested(0, time);
            }
            ChangeKind::CancelEnded(ended) => {
                let failure = ended.failure.clone();
                self.operation.apply_cancel_ended(time, failure);
            }
            ChangeKind::Closed(closed) => self.closed(closed, time),
            ChangeKind::Attached(attached) => self.core.attached.push(attached.clone()),
            ChangeKind::Deleting(_) => self.core.deleting = true,
        }
    }

    fn count(&mut self, bytes: usize) {
        self.core.seq += 1;
        self.core.size += i64::try_from(bytes).unwrap_or(i64::MAX);
    }

    fn same_durable(&self, other: &Self) -> bool {
        self.identity() == other.identity()
            && self.operation == other.operation
            && self.core == other.core
    }

    fn write_snapshot(&self, bytes: &mut Vec<u8>) -> Result<(), EncodeError> {
        let snapshot = Snapshot {
            core: Some(self.core.clone()),
            operation: Some(NexusOperationEntry::of((&0, &self.operation))),
        };
        snapshot.encode(bytes)
    }

    fn read_snapshot(operation_id: Arc<str>, run_id: Uuid, bytes: Bytes) -> Option<Self> {
        let snapshot = Snapshot::decode(bytes).ok()?;
        let core = snapshot.core?;
        let (_, operation) = snapshot.operation?.into_operation()?;
        let namespace_id = Uuid::from_slice(&core.namespace_id).ok()?;
        Some(Self { operation_id, run_id, namespace_id, operation, core })
    }
}

impl State {
    /// The operation after its first change.
    pub(super) fn created(
        operation_id: Arc<str>,
        run_id: Uuid,
        created: &Created,
        time: Timestamp,
    ) -> Self {
        let scheduled = created.scheduled.clone().unwrap_or_default();
        Self {
            operation_id,
            run_id,
            namespace_id: Uuid::from_slice(&created.namespace_id).unwrap_or_default(),
            operation: NexusOperation::new(Arc::new(scheduled), time),
            core: Core {
                start: Box::new(created.request.clone()),
                namespace: created.namespace.clone(),
                namespace_id: created.namespace_id.clone(),
                earlier_starts: created.earlier_starts.clone(),
                status: Status::Running as i32,
                ..Core::default()
            },
        }
    }

    fn closed(&mut self, closed: &Closed, time: Timestamp) {
        self.core.attempts = self.attempt(time);
        self.core.status = closed.status;
        self.core.close_time = time.0;
        self.core.result.clone_from(&closed.result);
        self.core.links.extend(closed.links.iter().cloned());
        self.core.terminate_request_id.clone_from(&closed.request_id);
        if closed.of_attempt && closed.failure.is_some() {
            self.operation.start.ended(time, closed.failure.clone());
        } else {
            self.core.failure.clone_from(&closed.failure);
        }
        self.operation.start.under_way = false;
        if let Some(cancellation) = &mut self.operation.cancellation {
            cancellation.asking.under_way = false;
        }
    }
}
