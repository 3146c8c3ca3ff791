//! The tasks in a queue: references to ready tasks of executions, and requests whose callers may disconnect.

use std::sync::{Arc, Weak};

use engine::routing::deployment::Directive;
use engine::workflows::nexus::answer::Answer;
use proto::temporal::api::nexus::v1::Request;
use proto::temporal::api::query::v1::{WorkflowQuery, WorkflowQueryResult};
use store::ExecutionKey;
use telemetry::traces::SpanContext;
use tokio::time::Instant;

use super::pending::Pending;

/// A reference to something for a worker to do.
#[derive(Debug, Clone)]
pub enum Task {
    /// A workflow task or an activity task, depending on the kind of the queue.
    Execution(TaskRef),
    /// A query, as long as its caller waits for the answer.
    Query(Weak<QueryTask>),
    /// A request to a Nexus handler, as long as its caller waits for the answer.
    Nexus(Weak<NexusTask>),
}

/// A reference to a ready task of an execution.
#[derive(Debug, Clone)]
pub struct TaskRef {
    pub key: ExecutionKey,
    pub scheduled_event_id: i64,
    pub attempt: i32,
    /// For activity tasks: which offer of this attempt it is.
    pub stamp: i32,
    /// For tasks on a sticky queue: the workflow's normal queue.
    pub normal_queue: Option<Arc<str>>,
    /// The worker version that the task needs. Without one, unversioned workers get it, unless the queue is routed to a
    /// version.
    pub directive: Option<Arc<Directive>>,
    /// The span of the call that has made the task ready, if that call is traced.
    pub span: Option<Arc<SpanContext>>,
}

/// A query that a worker gets as a task of its own, without a workflow task.
pub(crate) type QueryTask = Pending<Query, WorkflowQueryResult>;

pub struct Query {
    pub key: ExecutionKey,
    pub query: WorkflowQuery,
    pub directive: Directive,
    /// It is for the worker that has the run in its cache.
    pub is_sticky: bool,
}

/// A task for the workers that have a Nexus handler.
pub(crate) type NexusTask = Pending<NexusRequest, Answer>;

pub struct NexusRequest {
    /// The queue that these workers poll.
    pub task_queue: Arc<str>,
    pub request: Request,
    /// The answer must arrive before this time.
    pub deadline: Instant,
}
