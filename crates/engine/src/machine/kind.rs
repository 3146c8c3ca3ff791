//! The kinds of executions.

use proto::steadfast::api::v1::stream_refusal::Reason;
use uuid::Uuid;

use crate::values::rejection::Rejection;

/// The numbers are stored, so they never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Kind {
    Workflow = 0,
    Activity = 1,
    Schedule = 2,
    NexusOperation = 3,
    BatchOperation = 4,
    QueueSet = 5,
    EventBus = 6,
    FunctionRun = 7,
    Stream = 8,
}

impl Kind {
    const ALL: [Self; 9] = [
        Self::Workflow,
        Self::Activity,
        Self::Schedule,
        Self::NexusOperation,
        Self::BatchOperation,
        Self::QueueSet,
        Self::EventBus,
        Self::FunctionRun,
        Self::Stream,
    ];

    /// The number in the store.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// The kind with this number. `None` if this version does not know it.
    pub fn of(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.number() == number)
    }

    /// Whether its state is [rows in the store](crate::owned_rows).
    pub const fn owns_rows(self) -> bool {
        matches!(self, Self::QueueSet | Self::EventBus)
    }

    /// The namespace division of its index rows. It keeps them out of lists of workflows.
    pub const fn division(self) -> Option<&'static str> {
        match self {
            Self::Workflow => None,
            Self::Activity => Some("TemporalActivity"),
            Self::Schedule => Some("TemporalScheduler"),
            Self::NexusOperation => Some("TemporalNexusOperation"),
            Self::BatchOperation => Some("TemporalBatcher"),
            Self::QueueSet => Some("SteadfastQueueSet"),
            Self::EventBus => Some("SteadfastEventBus"),
            Self::FunctionRun => Some("SteadfastFunctionRun"),
            Self::Stream => Some("SteadfastStream"),
        }
    }
}

/// The error for an id that has no run, or not this one (docs/reference/behaviour.md#errors).
pub fn missing(kind: u8, id: &str, run_id: Option<Uuid>) -> Rejection {
    let id = id.to_owned();
    match Kind::of(kind) {
        Some(Kind::Activity) => Rejection::StandaloneActivityNotFound { activity_id: id },
        Some(Kind::NexusOperation) => Rejection::NexusOperationNotFound { operation_id: id },
        Some(Kind::FunctionRun) => Rejection::NotFound(format!("There is no function run {id}.")),
        Some(Kind::Stream) => Rejection::of_stream(Reason::NoStream, "the stream was deleted"),
        Some(
            Kind::Workflow
            | Kind::Schedule
            | Kind::BatchOperation
            | Kind::QueueSet
            | Kind::EventBus,
        )
        | None => match run_id {
            Some(run_id) => Rejection::RunNotFound { workflow_id: id, run_id: run_id.to_string() },
            None => Rejection::WorkflowNotFound { workflow_id: id },
        },
    }
}
