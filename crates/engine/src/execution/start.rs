//! Starts of executions. The id may already have a run.

use std::borrow::Cow;
use std::sync::Arc;

use proto::temporal::api::workflowservice::v1::{
    CreateScheduleRequest, StartActivityExecutionRequest,
};
use uuid::Uuid;

use super::existing::of_another_kind;
use super::{Execution, Record, Transition};
use crate::events::function_run::endpoint::EndpointStart;
use crate::events::functions::BUS_ID;
use crate::events::{event_bus, function_run};
use crate::machine::{Effect, Kind, Message, MessageAnswer, UpdateStage, WorkflowTask};
use crate::values::formats::functions::Start;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::workflows::{activity, batch, nexus_operation, schedule, workflow};
use crate::{Env, jobs, machine, streams};

#[derive(Clone, Debug)]
pub enum StartInput {
    Workflow(workflow::StartInput),
    Activity(Box<StartActivityExecutionRequest>),
    Schedule(Box<CreateScheduleRequest>),
    NexusOperation(Box<nexus_operation::Start>),
    /// Validated. An older version may have stored the job with its progress.
    BatchOperation(Box<(batch::Job, batch::Progress)>),
    /// Its id and its run id. The id must have no run yet.
    QueueSet(Arc<str>, Uuid),
    /// Its run id. The namespace must have no bus yet.
    EventBus(Uuid),
    FunctionRun(Box<Start>),
    EndpointRun(Box<EndpointStart>),
    Stream(Box<streams::Create>),
}

/// A new execution with its first record applied.
#[derive(Debug)]
pub enum NewRun {
    Workflow(Box<workflow::transition::NewRun>),
    /// Of a kind without a history.
    Other(Box<machine::OpenedRun<Execution>>),
}

/// The result of a start. All of it is committed together.
#[derive(Debug)]
pub struct StartOutcome {
    /// The step of the current run.
    pub current: Option<Transition>,
    pub new_run: Option<NewRun>,
    pub reply: StartReply,
}

#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "an eager workflow task rides along; the answer is boxed where it waits"
)]
pub enum StartReply {
    Workflow(workflow::StartReply),
    Other(machine::StartedRun),
}

impl StartInput {
    pub fn kind(&self) -> Kind {
        match self {
            Self::Workflow(_) => Kind::Workflow,
            Self::Activity(_) => Kind::Activity,
            Self::Schedule(_) => Kind::Schedule,
            Self::NexusOperation(_) => Kind::NexusOperation,
            Self::BatchOperation(_) => Kind::BatchOperation,
            Self::QueueSet(..) => Kind::QueueSet,
            Self::EventBus(_) => Kind::EventBus,
            Self::FunctionRun(_) | Self::EndpointRun(_) => Kind::FunctionRun,
            Self::Stream(_) => Kind::Stream,
        }
    }

    /// The id that gets a run.
    pub fn id(&self) -> Cow<'_, str> {
        match self {
            Self::Workflow(input) => input.workflow_id().into(),
            Self::Activity(request) => request.activity_id.as_str().into(),
            Self::Schedule(request) => schedule::workflow_id(&request.schedule_id).into(),
            Self::NexusOperation(start) => start.request.operation_id.as_str().into(),
            Self::BatchOperation(start) => start.0.id().into(),
            Self::QueueSet(id, _) => (**id).into(),
            Self::EventBus(_) => BUS_ID.into(),
            Self::FunctionRun(start) => start.run_id.as_str().into(),
            Self::EndpointRun(start) => start.run_id().into(),
            Self::Stream(create) => create.id().into(),
        }
    }

    /// The id of an update that the start contains.
    pub fn update_id(&self) -> Option<&str> {
        match self {
            Self::Workflow(workflow::StartInput::UpdateWithStart(_, update)) => Some(update.id()),
            _ => None,
        }
    }
}

impl StartReply {
    /// The new run, or the one that the start uses.
    pub fn run_id(&self) -> Uuid {
        match self {
            Self::Workflow(reply) => reply.run_id,
            Self::Other(reply) => reply.run_id,
        }
    }

    /// Whether this request has started the run.
    pub fn started(&self) -> bool {
        match self {
            Self::Workflow(reply) => reply.started,
            Self::Other(reply) => reply.started,
        }
    }

    /// The stage of the update that the start contained.
    pub fn update(&self) -> Option<&UpdateStage> {
        match self {
            Self::Workflow(reply) => reply.update.as_ref(),
            _ => None,
        }
    }

    /// The workflow task for the caller, to which the server adds the history.
    pub fn workflow_task(&mut self) -> Option<&mut WorkflowTask> {
        match self {
            Self::Workflow(reply) => reply.eager_workflow_task.as_mut(),
            _ => None,
        }
    }
}

impl NewRun {
    pub fn run_id(&self) -> Uuid {
        match self {
            Self::Workflow(run) => run.state.run_id,
            Self::Other(run) => run.state.run_id(),
        }
    }

    /// Removes the records that it has copied from another run. They come before its own first record.
    pub fn take_copied(&mut self) -> Vec<Record> {
        match self {
            Self::Workflow(run) => {
                let copied = std::mem::take(&mut run.copied);
                copied.into_iter().map(Record::Workflow).collect()
            }
            Self::Other(_) => Vec::new(),
        }
    }

    /// Its state, its first record, and the effects to carry out once that record is durable.
    pub fn into_parts(self) -> (Execution, Record, Vec<Effect>) {
        match self {
            Self::Workflow(run) => {
                let run = *run;
                (Execution::Workflow(run.state), Record::Workflow(run.record), run.effects)
            }
            Self::Other(run) => (run.state, Record::Encoded(run.record), run.effects),
        }
    }
}

impl StartOutcome {
    fn of<S>(outcome: machine::StartOutcome<S>, execution: impl FnOnce(S) -> Execution) -> Self {
        let new_run = outcome.new_run.map(|run| {
            let machine::OpenedRun { state, record, effects } = run;
            NewRun::Other(Box::new(machine::OpenedRun { state: execution(state), record, effects }))
        });
        Self {
            current: outcome.current.map(Transition::from),
            new_run,
            reply: StartReply::Other(outcome.reply),
        }
    }
}

/// Starts an execution, or uses the current one of the id.
///
/// # Errors
/// The id policies refuse the start, or the current execution is of another kind. Nothing has changed.
pub fn start(
    current: Option<&mut Execution>,
    input: StartInput,
    now: &mut Now,
    env: Env<'_>,
) -> Result<StartOutcome, Rejection> {
    if current.as_ref().is_some_and(|current| current.kind() != input.kind()) {
        return Err(of_another_kind());
    }
    // A stub has all that a start reads.
    let current = match current {
        Some(Execution::Stub(stub)) => Some(&mut stub.0),
        whole => whole,
    };
    match input {
        StartInput::Workflow(input) => {
            let current = match current {
                Some(Execution::Workflow(state)) => Some(state),
                _ => None,
            };
            let outcome = workflow::start(current, input, now, env)?;
            Ok(StartOutcome {
                current: outcome.current.map(Transition::from),
                new_run: outcome.new_run.map(NewRun::Workflow),
                reply: StartReply::Workflow(outcome.reply),
            })
        }
        StartInput::Activity(request) => {
            let current = match current {
                Some(Execution::Activity(state)) => Some(state),
                _ => None,
            };
            let outcome = activity::start(current, *request, now, env)?;
            Ok(StartOutcome::of(outcome, Execution::Activity))
        }
        StartInput::Schedule(request) => {
            let current = match current {
                Some(Execution::Schedule(state)) => Some(&mut **state),
                _ => None,
            };
            let outcome = schedule::create(current, *request, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::Schedule(Box::new(state))))
        }
        StartInput::NexusOperation(request) => {
            let current = match current {
                Some(Execution::NexusOperation(state)) => Some(&mut **state),
                _ => None,
            };
            let outcome = nexus_operation::start(current, *request, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::NexusOperation(Box::new(state))))
        }
        StartInput::BatchOperation(job) => {
            let current = match current {
                Some(Execution::BatchOperation(state)) => Some(&mut **state),
                _ => None,
            };
            let outcome = batch::start(current, *job, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::BatchOperation(Box::new(state))))
        }
        StartInput::FunctionRun(start) => {
            let outcome = function_run::start(current.map(|run| run.run_id()), *start, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::FunctionRun(Box::new(state))))
        }
        StartInput::EndpointRun(start) => {
            let current = current.map(|run| run.run_id());
            let outcome = function_run::start_endpoint(current, *start, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::FunctionRun(Box::new(state))))
        }
        StartInput::Stream(create) => {
            let current = match current {
                Some(Execution::Stream(state)) => Some(&mut **state),
                _ => None,
            };
            let outcome = streams::create(current, *create, now, env)?;
            Ok(StartOutcome::of(outcome, |state| Execution::Stream(Box::new(state))))
        }
        StartInput::EventBus(run_id) => {
            Ok(StartOutcome::of(event_bus::start(run_id, now, env), |state| {
                Execution::EventBus(Box::new(state))
            }))
        }
        StartInput::QueueSet(id, run_id) => {
            Ok(StartOutcome::of(jobs::start((id, run_id), now, env), |state| {
                Execution::QueueSet(Box::new(state))
            }))
        }
    }
}

/// Converts a message that starts its receiver.
///
/// # Errors
/// Returns any other message, which is for an existing execution.
pub fn start_message(message: Message) -> Result<StartInput, Message> {
    match message {
        Message::StartChild(child) => Ok(StartInput::Workflow(workflow::StartInput::Child(child))),
        Message::StartScheduled(action) => {
            Ok(StartInput::Workflow(workflow::StartInput::Scheduled(action)))
        }
        Message::StartWorkflow(request) => {
            Ok(StartInput::Workflow(workflow::StartInput::Start(request)))
        }
        Message::SignalWithStartWorkflow(request) => {
            Ok(StartInput::Workflow(workflow::StartInput::SignalWithStart(request)))
        }
        Message::StartFunctionRun(start) => Ok(StartInput::FunctionRun(start)),
        message => Err(message),
    }
}

/// The answer to a message that starts its receiver. `None` if nothing was decided, so that the sender repeats it.
pub fn start_answer(outcome: Result<Uuid, &Rejection>) -> Option<MessageAnswer> {
    match outcome {
        Ok(run_id) => Some(MessageAnswer::Started(run_id.to_string())),
        Err(rejection) if rejection.is_transient() => None,
        Err(Rejection::AlreadyStarted { .. }) => Some(MessageAnswer::AlreadyExists(())),
        Err(Rejection::InvalidArgument(_) | Rejection::FailedPrecondition(_)) => {
            Some(MessageAnswer::OverrideRefused(()))
        }
        Err(_) => Some(MessageAnswer::NotFound(())),
    }
}
