//! One interface to executions of all kinds.
//!
//! Everything durable is an execution. Each kind is a pure machine with its own state, records and inputs. This module
//! joins them, so that the server's shards need not know the kinds: [`Execution`] is one enum for all states, and
//! implements [`ExecutionState`].
//!
//! How to add a kind:
//!
//! 1. Add a variant to [`Kind`] and to its list of all kinds. The numbers are stored, so they never change.
//! 2. Add a schema beside `proto/activity.proto`, with the changes that the kind records. Its first change gets a new level
//!    (docs/internals/stored-formats.md#levels).
//! 3. Add a folder beside `workflows/activity/` with a `State`. It implements [`ExecutionState`] for the shard, `Journaled` for
//!    changes and their fold, and `Machine` for inputs and rules. `machine/` does the rest: steps, records, loads and
//!    snapshots. A function `start` returns a `StartOutcome`.
//! 4. Add a variant to [`Execution`], [`Input`] and [`StartInput`]. The compiler then shows the functions that need it, here
//!    and in the server.
//! 5. Messages to other executions are [`Effect::Send`]. The state keeps each one until its answer
//!    ([`Input::MessageAnswered`]) is recorded. `ready` repeats all of them after a load, and `message` repeats one that
//!    the receiver could not take. A new message is a variant of
//!    [`Message`], with an answer for a missing receiver ([`Message::answer_for_missing`]). The receivers must
//!    recognise repeats by the content.
//! 6. If a message starts its receiver, [`start_message`] converts it to a [`StartInput`].
//! 7. If callers need more than the state, add a variant to [`Reply`].
//! 8. Write stories and random worlds for `tests/world.rs`, which checks the invariants of all kinds.
//! 9. In the server, `Shards::start_execution` and `Shards::step` take the inputs (implement `From` for [`Input`]), and
//!    `Shards::read_execution` reads the state. Its `Kind::division` keeps its rows out of lists of workflows.
//! 10. If it has many closed runs, give it a [`Stub`], and add it to [`COLD_KINDS`].
//!
//! May use the machines of all kinds, and all below them.

mod attempts;
mod existing;
mod levels;
pub mod lost;
pub mod permits;
mod reset;
mod row_requests;
mod start;
mod stream_owner;
mod stub;
mod workflow_requests;

use bytes::Bytes;

use crate::machine;
pub use crate::machine::*;
use crate::values::rejection::Rejection;
use crate::workflows::workflow;
pub use attempts::AttemptReader;
pub use existing::{Execution, Input, Stub, callback_answered, completed, nexus_answered};
pub use levels::{Leveled, RECORD_LEVEL_MAX};
pub use reset::{JournalSeen, Reset, ResetOutcome};
pub use row_requests::{RowAnswer, RowRequest};
pub use start::{NewRun, StartInput, StartOutcome, StartReply, start, start_answer, start_message};
pub use stub::{COLD_KINDS, is_stub};
pub use workflow_requests::{child_deleted, history_of};

static NO_HISTORY: Bytes = Bytes::new();

/// One record of a journal.
#[derive(Clone, Debug)]
pub enum Record {
    Workflow(workflow::Record),
    /// The encoded record of a kind without a history.
    Encoded(Bytes),
}

impl Record {
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Workflow(record) => record.encode(),
            Self::Encoded(record) => record.clone(),
        }
    }

    /// The encoded history events. Kinds without a history have none.
    pub fn history(&self) -> &Bytes {
        match self {
            Self::Workflow(record) => &record.history,
            Self::Encoded(_) => &NO_HISTORY,
        }
    }
}

/// The result of a step. The state already contains it.
#[derive(Debug)]
pub struct Transition {
    /// Must become durable. `None` if the step changed nothing durable.
    pub record: Option<Record>,
    /// For the caller, when the record is durable, and with it all that the answer depends on.
    pub reply: Result<Reply, Rejection>,
    /// To carry out in this order, when the record is durable.
    pub effects: Vec<Effect>,
    /// Whether the index row must be written.
    pub row_changed: bool,
    /// The next run of the id, which the same commit opens.
    pub successor: Option<NewRun>,
    /// For clients that wait for updates, when the record is durable.
    pub updates: Vec<UpdateNews>,
}

impl From<workflow::Transition> for Transition {
    fn from(transition: workflow::Transition) -> Self {
        Self {
            record: transition.record.map(Record::Workflow),
            reply: transition.reply,
            effects: transition.effects,
            row_changed: transition.row_changed,
            successor: transition.successor.map(NewRun::Workflow),
            updates: transition.updates,
        }
    }
}

impl From<machine::Transition> for Transition {
    fn from(transition: machine::Transition) -> Self {
        Self {
            record: transition.record.map(Record::Encoded),
            reply: Ok(transition.reply),
            effects: transition.effects,
            row_changed: transition.row_changed,
            successor: None,
            updates: Vec::new(),
        }
    }
}
