//! Stubs: what stays of a closed run in the database when its journal is in the cold store (docs/internals/engine.md#stubs).

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::{Execution, Input, Stub, Transition};
use crate::machine::{self, ExecutionState, Identity, IndexRow, JournalError, Kind};
use crate::values::ids::{EventId, Now};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::workflow;
use crate::{Env, Namespace};

/// The kinds whose closed runs become cold.
pub const COLD_KINDS: &[Kind] =
    &[Kind::Workflow, Kind::FunctionRun, Kind::Activity, Kind::NexusOperation];

/// The first byte of a stub. A snapshot has its version there.
const MARK: u8 = 0xff;

/// Whether the store has given a stub in place of a snapshot.
pub fn is_stub(snapshot: &[u8]) -> bool {
    snapshot.first() == Some(&MARK)
}

fn encode(run: &Execution) -> Option<Bytes> {
    if run.is_open() || run.has_messages() || run.is_deleting() || run.wake_at().is_some() {
        return None;
    }
    let stub = match run {
        Execution::Workflow(state) => workflow::stub::encode(state),
        Execution::FunctionRun(state) => machine::snapshot(&state.stub()),
        Execution::Activity(state) => machine::snapshot(&state.stub()),
        Execution::NexusOperation(state) => machine::snapshot(&state.stub()),
        Execution::Schedule(_)
        | Execution::BatchOperation(_)
        | Execution::QueueSet(_)
        | Execution::EventBus(_)
        | Execution::Stream(_)
        | Execution::Stub(_) => None,
    }?;
    Some([&[MARK], &stub[..]].concat().into())
}

impl Execution {
    /// As [`Self::load`], but the snapshot may be a stub. Then the result is one, too.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn load_or_stub(
        kind: u8,
        id: Arc<str>,
        run_id: Uuid,
        snapshot: Option<Bytes>,
        records: &mut dyn Iterator<Item = Bytes>,
    ) -> Result<Self, JournalError> {
        let stub = match snapshot {
            Some(bytes) if is_stub(&bytes) => bytes.slice(1..),
            snapshot => return Self::load(kind, id, run_id, snapshot, records),
        };
        let inner = match Kind::of(kind) {
            Some(Kind::Workflow) => {
                Self::Workflow(workflow::stub::load(id, run_id, stub, records)?)
            }
            _ => Self::load(kind, id, run_id, Some(stub), records)?,
        };
        Ok(Self::Stub(Box::new(Stub(inner))))
    }

    /// Its stub. `None` if the run must stay: it is open, has something to deliver or is being deleted, or its kind does not become cold.
    pub fn stub(&self) -> Option<Bytes> {
        encode(self)
    }

    pub fn is_stub(&self) -> bool {
        matches!(self, Self::Stub(_))
    }

    /// The state of a workflow, for a rule that reads only what a stub has.
    pub(super) fn workflow_or_stub(&self) -> Option<&workflow::State> {
        match self {
            Self::Stub(stub) => stub.0.workflow(),
            whole => whole.workflow(),
        }
    }
}

impl Input {
    /// Whether a stub refuses it with [`Rejection::NeedsJournal`].
    pub fn needs_journal(&self) -> bool {
        matches!(self, Self::FunctionRun(input) if input.needs_journal())
    }
}

impl Stub {
    pub(super) fn handle(
        &mut self,
        input: Input,
        now: &mut Now,
        env: Env<'_>,
    ) -> Result<Transition, Rejection> {
        if input.needs_journal() {
            return Err(Rejection::NeedsJournal);
        }
        let transition = self.0.handle(input, now, env)?;
        assert!(!transition.row_changed, "the index row of a closed run has changed");
        Ok(transition)
    }
}

/// The defaults fit: a run has a stub only when it has nothing left to do, and no input changes that.
impl ExecutionState for Stub {
    fn identity(&self) -> Identity<'_> {
        self.0.identity()
    }

    fn seq(&self) -> u64 {
        self.0.seq()
    }

    fn close_time(&self) -> Option<Timestamp> {
        self.0.close_time()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    fn wake_at(&self) -> Option<Timestamp> {
        None
    }

    fn at_work(&self, _now: Timestamp) -> usize {
        0
    }

    fn row(&self, _namespace: &Namespace) -> IndexRow {
        unreachable!("no step of a stub changes its index row")
    }

    fn weight(&self) -> usize {
        self.0.weight()
    }

    fn next_event_id(&self) -> EventId {
        self.0.next_event_id()
    }

    fn last_visible_event_id(&self) -> EventId {
        self.0.last_visible_event_id()
    }

    fn is_deleting(&self) -> bool {
        self.0.is_deleting()
    }
}

/// The stories and random worlds of each kind compare its stubs with its whole states, too.
#[cfg(test)]
mod tests;
