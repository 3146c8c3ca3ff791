//! Inputs of existing executions.
//!
//! Where the kind decides, all kinds are named, so that the compiler asks about a new one.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::Transition;
use crate::events::{event_bus, function_run};
use crate::execution::permits::Limited;
use crate::machine::{
    CallbackAnswer, ExecutionState, JournalError, Journaled, Kind, Message, MessageAnswer,
    NexusAnswer, NexusCompletion,
};
use crate::owned_rows::RowOwner;
use crate::values::ids::{EventId, Now};
use crate::values::rejection::Rejection;
use crate::workflows::{activity, batch, nexus_operation, schedule, workflow};
use crate::{Env, jobs, machine, streams};

/// The state of an execution of any kind.
#[expect(
    clippy::large_enum_variant,
    reason = "one lies in a cell of its own, and most are the large one"
)]
#[derive(Clone, Debug)]
pub enum Execution {
    Workflow(workflow::State),
    Activity(activity::State),
    Schedule(Box<schedule::State>),
    NexusOperation(Box<nexus_operation::State>),
    BatchOperation(Box<batch::State>),
    QueueSet(Box<jobs::State>),
    EventBus(Box<event_bus::State>),
    FunctionRun(Box<function_run::State>),
    Stream(Box<streams::State>),
    /// A cold run of any kind. [`Self::workflow`] and the like give nothing of it.
    Stub(Box<Stub>),
}

/// A closed run that takes inputs and starts as its whole state would.
///
/// Inside is a state of its kind, most of which is empty. Only this module's neighbours get at it, so no reader can mistake it for the run.
#[derive(Clone, Debug)]
pub struct Stub(pub(super) Execution);

/// The inputs of an existing execution.
#[derive(Clone, Debug)]
pub enum Input {
    Workflow(workflow::Input),
    Activity(activity::Input),
    Schedule(schedule::Input),
    NexusOperation(nexus_operation::Input),
    BatchOperation(batch::Input),
    FunctionRun(function_run::Input),
    Stream(streams::Input),
    /// A deadline may have passed.
    Deadline,
    Message(Message),
    MessageAnswered(u64, MessageAnswer),
    /// The execution must be deleted, but it is open or has unanswered messages. So it must close first.
    Delete,
}

impl From<workflow::Input> for Input {
    fn from(input: workflow::Input) -> Self {
        Self::Workflow(input)
    }
}

impl From<activity::Input> for Input {
    fn from(input: activity::Input) -> Self {
        Self::Activity(input)
    }
}

impl From<nexus_operation::Input> for Input {
    fn from(input: nexus_operation::Input) -> Self {
        Self::NexusOperation(input)
    }
}

/// A handler's answer to a request about a Nexus operation.
pub fn nexus_answered(
    kind: Kind,
    (id, attempt, cancel): (EventId, i32, bool),
    answer: Box<NexusAnswer>,
) -> Input {
    match (kind, cancel) {
        (Kind::NexusOperation, false) => {
            nexus_operation::Input::StartAnswered(attempt, answer).into()
        }
        (Kind::NexusOperation, true) => {
            nexus_operation::Input::CancelAnswered(attempt, answer).into()
        }
        // Of these, only workflows call handlers.
        (
            Kind::Workflow
            | Kind::Activity
            | Kind::Schedule
            | Kind::BatchOperation
            | Kind::QueueSet
            | Kind::EventBus
            | Kind::FunctionRun
            | Kind::Stream,
            cancel,
        ) => match cancel {
            false => workflow::Input::NexusStartAnswered(id, attempt, answer).into(),
            true => workflow::Input::NexusCancelAnswered(id, attempt, answer).into(),
        },
    }
}

/// The answer of an external address to a completion callback.
pub fn callback_answered(kind: Kind, index: u64, attempt: i32, answer: CallbackAnswer) -> Input {
    match kind {
        Kind::Activity => activity::Input::CallbackAnswered(index, attempt, answer).into(),
        // Of these, only workflows have callbacks.
        Kind::Workflow
        | Kind::Schedule
        | Kind::NexusOperation
        | Kind::BatchOperation
        | Kind::QueueSet
        | Kind::EventBus
        | Kind::FunctionRun
        | Kind::Stream => workflow::Input::CallbackAnswered(index, attempt, answer).into(),
    }
}

/// The result of a Nexus operation, for the execution that waits for it.
pub fn completed(kind: Kind, completion: Box<NexusCompletion>) -> Input {
    match kind {
        Kind::NexusOperation => nexus_operation::Input::Completed(completion).into(),
        // Of these, only workflows wait for operations.
        Kind::Workflow
        | Kind::Activity
        | Kind::Schedule
        | Kind::BatchOperation
        | Kind::QueueSet
        | Kind::EventBus
        | Kind::FunctionRun
        | Kind::Stream => workflow::Input::NexusOperationCompleted(completion).into(),
    }
}

impl From<schedule::Input> for Input {
    fn from(input: schedule::Input) -> Self {
        Self::Schedule(input)
    }
}

impl From<batch::Input> for Input {
    fn from(input: batch::Input) -> Self {
        Self::BatchOperation(input)
    }
}

impl From<function_run::Input> for Input {
    fn from(input: function_run::Input) -> Self {
        Self::FunctionRun(input)
    }
}

impl From<streams::Input> for Input {
    fn from(input: streams::Input) -> Self {
        Self::Stream(input)
    }
}

impl Input {
    /// The kind that it is for. `None` if it is for any kind.
    pub fn kind(&self) -> Option<Kind> {
        match self {
            Self::Workflow(_) => Some(Kind::Workflow),
            Self::Activity(_) => Some(Kind::Activity),
            Self::Schedule(_) => Some(Kind::Schedule),
            Self::NexusOperation(_) => Some(Kind::NexusOperation),
            Self::BatchOperation(_) => Some(Kind::BatchOperation),
            Self::FunctionRun(_) => Some(Kind::FunctionRun),
            Self::Stream(_) => Some(Kind::Stream),
            Self::Deadline | Self::Message(_) | Self::MessageAnswered(..) | Self::Delete => None,
        }
    }

    /// Whether a worker or a handler reports about a task that it has.
    pub fn is_report(&self) -> bool {
        match self {
            Self::Workflow(input) => matches!(
                input,
                workflow::Input::WorkflowTaskCompleted(_)
                    | workflow::Input::WorkflowTaskFailed(..)
                    | workflow::Input::ActivityTaskHeartbeat(..)
                    | workflow::Input::ActivityTaskCompleted(..)
                    | workflow::Input::ActivityTaskFailed(..)
                    | workflow::Input::ActivityTaskCanceled(..)
                    | workflow::Input::NexusStartAnswered(..)
                    | workflow::Input::NexusCancelAnswered(..)
                    | workflow::Input::NexusOperationCompleted(_)
            ),
            Self::Activity(input) => matches!(
                input,
                activity::Input::Heartbeat(..)
                    | activity::Input::Completed(..)
                    | activity::Input::Failed(..)
                    | activity::Input::Canceled(..)
            ),
            Self::NexusOperation(input) => matches!(
                input,
                nexus_operation::Input::StartAnswered(..)
                    | nexus_operation::Input::CancelAnswered(..)
                    | nexus_operation::Input::Completed(_)
            ),
            Self::FunctionRun(input) => matches!(
                input,
                function_run::Input::Answered(..)
                    | function_run::Input::Checkpoint(..)
                    | function_run::Input::InlineCheckpoint(_)
            ),
            Self::Schedule(_) | Self::BatchOperation(_) | Self::Stream(_) => false,
            Self::Deadline | Self::Message(_) | Self::MessageAnswered(..) | Self::Delete => false,
        }
    }

    /// Whether a poller claims a task. The claim is void if the poller has disconnected.
    pub fn is_claim(&self) -> bool {
        match self {
            Self::Workflow(input) => matches!(
                input,
                workflow::Input::StartWorkflowTask(_) | workflow::Input::StartActivityTask(_)
            ),
            Self::Activity(input) => matches!(input, activity::Input::StartActivityTask(_)),
            Self::NexusOperation(_)
            | Self::Schedule(_)
            | Self::BatchOperation(_)
            | Self::FunctionRun(_)
            | Self::Stream(_) => false,
            Self::Deadline | Self::Message(_) | Self::MessageAnswered(..) | Self::Delete => false,
        }
    }
}

impl Deref for Execution {
    type Target = dyn ExecutionState;

    fn deref(&self) -> &Self::Target {
        match self {
            Self::Workflow(state) => state,
            Self::Activity(state) => state,
            Self::Schedule(state) => &**state,
            Self::NexusOperation(state) => &**state,
            Self::BatchOperation(state) => &**state,
            Self::QueueSet(state) => &**state,
            Self::EventBus(state) => &**state,
            Self::FunctionRun(state) => &**state,
            Self::Stream(state) => &**state,
            Self::Stub(stub) => &**stub,
        }
    }
}

impl DerefMut for Execution {
    fn deref_mut(&mut self) -> &mut Self::Target {
        match self {
            Self::Workflow(state) => state,
            Self::Activity(state) => state,
            Self::Schedule(state) => &mut **state,
            Self::NexusOperation(state) => &mut **state,
            Self::BatchOperation(state) => &mut **state,
            Self::QueueSet(state) => &mut **state,
            Self::EventBus(state) => &mut **state,
            Self::FunctionRun(state) => &mut **state,
            Self::Stream(state) => &mut **state,
            Self::Stub(stub) => &mut **stub,
        }
    }
}

impl Execution {
    /// Takes one step.
    ///
    /// # Errors
    /// A rule refuses the input. The state has not changed.
    pub fn handle(
        &mut self,
        input: Input,
        now: &mut Now,
        env: Env<'_>,
    ) -> Result<Transition, Rejection> {
        match self {
            Self::Workflow(state) => {
                let input = match input {
                    Input::Workflow(input) => input,
                    Input::Deadline => workflow::Input::Deadline,
                    Input::Message(message) => workflow::Input::Message(message),
                    Input::MessageAnswered(seq, answer) => {
                        workflow::Input::MessageAnswered(seq, answer)
                    }
                    Input::Delete => workflow::Input::Delete,
                    _ => return Err(of_another_kind()),
                };
                workflow::handle(state, input, now, env).map(Transition::from)
            }
            Self::Activity(state) => {
                let input = match input {
                    Input::Activity(input) => input,
                    Input::Deadline => activity::Input::Deadline,
                    Input::Delete => activity::Input::Delete,
                    Input::MessageAnswered(seq, answer) => {
                        activity::Input::MessageAnswered(seq, answer)
                    }
                    _ => return Err(of_another_kind()),
                };
                machine::handle(state, input, now, env).map(Transition::from)
            }
            Self::Schedule(state) => {
                let input = match input {
                    Input::Schedule(input) => input,
                    Input::Deadline => schedule::Input::Deadline,
                    Input::Delete => schedule::Input::Delete,
                    Input::MessageAnswered(seq, answer) => {
                        schedule::Input::MessageAnswered(seq, answer)
                    }
                    Input::Message(Message::ActionClosed(closed)) => {
                        schedule::Input::ActionClosed(closed)
                    }
                    _ => return Err(of_another_kind()),
                };
                machine::handle(&mut **state, input, now, env).map(Transition::from)
            }
            Self::NexusOperation(state) => {
                let input = match input {
                    Input::NexusOperation(input) => input,
                    Input::Deadline => nexus_operation::Input::Deadline,
                    Input::Delete => nexus_operation::Input::Delete,
                    Input::Message(Message::NexusOperationCompleted(completion)) => {
                        nexus_operation::Input::Completed(completion)
                    }
                    _ => return Err(of_another_kind()),
                };
                machine::handle(&mut **state, input, now, env).map(Transition::from)
            }
            Self::BatchOperation(state) => {
                let input = match input {
                    Input::BatchOperation(input) => input,
                    Input::Deadline => batch::Input::Deadline,
                    Input::Delete => batch::Input::Stop("deleted".to_owned()),
                    _ => return Err(of_another_kind()),
                };
                machine::handle(&mut **state, input, now, env).map(Transition::from)
            }
            Self::FunctionRun(state) => {
                let input = match input {
                    Input::FunctionRun(input) => input,
                    Input::Deadline => function_run::Input::Deadline,
                    Input::Delete => function_run::Input::Delete,
                    Input::Message(Message::ToFunctionRun(news)) => function_run::Input::News(news),
                    Input::MessageAnswered(seq, _) => function_run::Input::MessageAnswered(seq),
                    _ => return Err(of_another_kind()),
                };
                machine::handle(&mut **state, input, now, env).map(Transition::from)
            }
            Self::Stream(state) => {
                let input = match input {
                    Input::Stream(input) => input,
                    Input::Deadline => streams::Input::Deadline,
                    Input::Delete => streams::Input::Delete,
                    _ => return Err(of_another_kind()),
                };
                machine::handle(&mut **state, input, now, env).map(Transition::from)
            }
            Self::Stub(stub) => stub.handle(input, now, env),
            // Their requests are not inputs: see `Self::submit`.
            Self::QueueSet(_) | Self::EventBus(_) => {
                let owner = self.row_owner_mut().ok_or_else(of_another_kind)?;
                match input {
                    Input::Deadline => owner.wake(now.time),
                    Input::Delete => owner.delete(now.time),
                    Input::MessageAnswered(seq, answer) => owner.message_answered(seq, answer),
                    _ => return Err(of_another_kind()),
                }
                let (reply, effects) = (machine::Reply::Done, Vec::new());
                Ok(machine::Transition { record: None, reply, effects, row_changed: false }.into())
            }
        }
    }

    /// Loads an execution from its journal, starting from a snapshot if there is one.
    ///
    /// # Errors
    /// The journal is damaged, this version does not know the kind, or the snapshot has another version or is a stub.
    /// In the last two cases, the caller loads without the snapshot.
    pub fn load(
        kind: u8,
        id: Arc<str>,
        run_id: Uuid,
        snapshot: Option<Bytes>,
        // Not generic, or each crate that calls it would compile the decoders of all records.
        records: &mut dyn Iterator<Item = Bytes>,
    ) -> Result<Self, JournalError> {
        match Kind::of(kind).ok_or(JournalError::Kind { run_id, kind })? {
            Kind::Workflow => workflow::load(id, run_id, snapshot, records).map(Self::Workflow),
            Kind::Activity => machine::load(id, run_id, snapshot, records).map(Self::Activity),
            Kind::Schedule => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::Schedule(Box::new(state))),
            Kind::NexusOperation => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::NexusOperation(Box::new(state))),
            Kind::BatchOperation => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::BatchOperation(Box::new(state))),
            Kind::QueueSet => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::QueueSet(Box::new(state))),
            Kind::EventBus => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::EventBus(Box::new(state))),
            Kind::FunctionRun => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::FunctionRun(Box::new(state))),
            Kind::Stream => machine::load(id, run_id, snapshot, records)
                .map(|state| Self::Stream(Box::new(state))),
        }
    }

    /// The durable part of the state. With it, the server need not read a long journal from its beginning.
    pub fn snapshot(&self) -> Option<Bytes> {
        match self {
            Self::Workflow(state) => workflow::snapshot(state),
            Self::Activity(state) => machine::snapshot(state),
            Self::Schedule(state) => machine::snapshot(&**state),
            Self::NexusOperation(state) => machine::snapshot(&**state),
            Self::BatchOperation(state) => machine::snapshot(&**state),
            Self::FunctionRun(state) => machine::snapshot(&**state),
            Self::Stream(state) => machine::snapshot(&**state),
            Self::QueueSet(_) | Self::EventBus(_) | Self::Stub(_) => None,
        }
    }

    /// Compares the durable parts. The fold of a journal must reproduce it.
    pub fn same_durable(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Workflow(one), Self::Workflow(other)) => one.same_durable(other),
            (Self::Activity(one), Self::Activity(other)) => one.same_durable(other),
            (Self::Schedule(one), Self::Schedule(other)) => one.same_durable(other),
            (Self::NexusOperation(one), Self::NexusOperation(other)) => one.same_durable(other),
            (Self::BatchOperation(one), Self::BatchOperation(other)) => one.same_durable(other),
            (Self::QueueSet(one), Self::QueueSet(other)) => one.same_durable(other),
            (Self::EventBus(one), Self::EventBus(other)) => one.same_durable(other),
            (Self::FunctionRun(one), Self::FunctionRun(other)) => one.same_durable(other),
            (Self::Stream(one), Self::Stream(other)) => one.same_durable(other),
            (Self::Stub(one), Self::Stub(other)) => one.0.same_durable(&other.0),
            _ => false,
        }
    }

    pub fn row_owner(&self) -> Option<&dyn RowOwner> {
        match self {
            Self::QueueSet(state) => Some(&**state),
            Self::EventBus(state) => Some(&**state),
            _ => None,
        }
    }

    pub fn row_owner_mut(&mut self) -> Option<&mut dyn RowOwner> {
        match self {
            Self::QueueSet(state) => Some(&mut **state),
            Self::EventBus(state) => Some(&mut **state),
            _ => None,
        }
    }

    pub fn limited(&self) -> Option<Limited<'_>> {
        self.workflow().map(Limited::Workflow).or(self.activity().map(Limited::Standalone))
    }

    /// Whether it has failed, timed out or was terminated. For the run of a function: whether it has left its work undone.
    pub fn has_failed(&self) -> bool {
        use proto::temporal::api::enums::v1::{
            ActivityExecutionStatus as OfActivity, NexusOperationExecutionStatus as OfOperation,
            WorkflowExecutionStatus as OfWorkflow,
        };
        let of_workflow = self.workflow_or_stub().map(|it| it.core.status);
        let of_activity = self.activity().map(|it| it.status().shown());
        let of_operation = self.nexus_operation().map(nexus_operation::State::status);
        matches!(
            of_workflow,
            Some(OfWorkflow::Failed | OfWorkflow::TimedOut | OfWorkflow::Terminated)
        ) || matches!(
            of_activity,
            Some(OfActivity::Failed | OfActivity::TimedOut | OfActivity::Terminated)
        ) || matches!(
            of_operation,
            Some(OfOperation::Failed | OfOperation::TimedOut | OfOperation::Terminated)
        ) || self
            .function_run()
            .is_some_and(|it| it.work_state() == proto::steadfast::api::v1::WorkState::Undone)
    }

    pub fn function_run(&self) -> Option<&function_run::State> {
        if let Self::FunctionRun(state) = self { Some(state) } else { None }
    }

    pub fn workflow(&self) -> Option<&workflow::State> {
        if let Self::Workflow(state) = self { Some(state) } else { None }
    }

    pub fn schedule(&self) -> Option<&schedule::State> {
        if let Self::Schedule(state) = self { Some(state) } else { None }
    }

    pub fn activity(&self) -> Option<&activity::State> {
        if let Self::Activity(state) = self { Some(state) } else { None }
    }

    pub fn nexus_operation(&self) -> Option<&nexus_operation::State> {
        if let Self::NexusOperation(state) = self { Some(state) } else { None }
    }

    pub fn stream(&self) -> Option<&streams::State> {
        if let Self::Stream(state) = self { Some(state) } else { None }
    }

    pub fn batch_operation(&self) -> Option<&batch::State> {
        if let Self::BatchOperation(state) = self { Some(state) } else { None }
    }
}

/// An id leads only to executions of its own kind, so this error should never occur.
pub(super) fn of_another_kind() -> Rejection {
    Rejection::Internal("the execution is of another kind".to_owned())
}
