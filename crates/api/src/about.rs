//! The subject of a call within its namespace. These functions find it in a request; the table names them.

use std::fmt::{self, Display, Formatter};

use access::ALL;
use access::changes::{KEY, USER};
use engine::execution::Kind;
use engine::jobs::api::Batch;
use engine::streams;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::ExplainExecutionRequest;
use proto::temporal::api::operatorservice::v1::DeleteNamespaceRequest;
use proto::temporal::api::workflowservice::v1::execute_multi_operation_request::operation::Operation;
use proto::temporal::api::workflowservice::v1::{
    DescribeNamespaceRequest, ExecuteMultiOperationRequest,
};
use proto::{
    NamesActivity, NamesBatchOperation, NamesFunctionRun, NamesNexusOperation, NamesSchedule,
    NamesTaskQueue, NamesWorkflow,
};

/// The subject of a call.
pub enum About<'r> {
    Nothing,
    /// The namespace with this id, which the call gives instead of a name.
    NamespaceId(&'r str),
    Execution(Kind, &'r str),
    TaskQueue(&'r str),
    JobQueue(&'r str),
    Stream(&'r own::StreamAddress),
    Recurring(&'r own::RecurringKey),
    /// A principal, whose name is `kind` and `name` together. The call concerns its roles in `namespace`, or in all
    /// namespaces if that is empty.
    Principal {
        kind: &'static str,
        name: &'r str,
        namespace: &'r str,
    },
    Endpoint(&'r str),
}

impl Display for About<'_> {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => Ok(()),
            Self::NamespaceId(id) => write!(formatter, "namespace {id}"),
            Self::Execution(kind, id) => write!(formatter, "{kind:?} {id}"),
            Self::TaskQueue(name) => write!(formatter, "task queue {name}"),
            Self::JobQueue(name) => write!(formatter, "job queue {name}"),
            Self::Stream(address) => write!(formatter, "Stream {}", streams::path(address)),
            Self::Recurring(key) => write!(formatter, "{:?} {}", key.kind(), key.id),
            Self::Principal { kind, name, .. } => write!(formatter, "{kind}{name}"),
            Self::Endpoint(name) => write!(formatter, "Nexus endpoint {name}"),
        }
    }
}

pub(crate) fn nothing<R>(_: &R) -> About<'_> {
    About::Nothing
}

pub(crate) fn namespace_id(request: &DescribeNamespaceRequest) -> About<'_> {
    About::NamespaceId(&request.id)
}

pub(crate) fn deleted_namespace_id(request: &DeleteNamespaceRequest) -> About<'_> {
    About::NamespaceId(&request.namespace_id)
}

pub(crate) fn workflow_id<R: NamesWorkflow>(request: &R) -> About<'_> {
    About::Execution(Kind::Workflow, request.workflow_id())
}

pub(crate) fn function_run_id<R: NamesFunctionRun>(request: &R) -> About<'_> {
    About::Execution(Kind::FunctionRun, request.function_run_id())
}

pub(crate) fn activity_id<R: NamesActivity>(request: &R) -> About<'_> {
    About::Execution(Kind::Activity, request.activity_id())
}

/// An activity of a workflow, or a standalone one if the request names no workflow.
pub(crate) fn any_activity_id<R: NamesWorkflow + NamesActivity>(request: &R) -> About<'_> {
    match request.workflow_id() {
        "" => activity_id(request),
        _ => workflow_id(request),
    }
}

pub(crate) fn job_id<R: NamesBatchOperation>(request: &R) -> About<'_> {
    About::Execution(Kind::BatchOperation, request.job_id())
}

pub(crate) fn operation_id<R: NamesNexusOperation>(request: &R) -> About<'_> {
    About::Execution(Kind::NexusOperation, request.operation_id())
}

pub(crate) fn schedule_id<R: NamesSchedule>(request: &R) -> About<'_> {
    About::Execution(Kind::Schedule, request.schedule_id())
}

pub(crate) fn task_queue<R: NamesTaskQueue>(request: &R) -> About<'_> {
    About::TaskQueue(request.task_queue())
}

/// The queue of a batch's first operation.
pub(crate) fn job_queue<R: HasBatch>(request: &R) -> About<'_> {
    let first = request.batch().and_then(|batch| batch.operations.first());
    first.map_or(About::Nothing, |operation| About::JobQueue(&operation.queue))
}

/// A request with operations on job queues.
pub(crate) trait HasBatch {
    fn batch(&self) -> Option<&Batch>;
}

macro_rules! has_batch {
    ($($request:ty),*) => {$(
        impl HasBatch for $request {
            fn batch(&self) -> Option<&Batch> {
                self.batch.as_ref()
            }
        }
    )*};
}

has_batch!(
    own::ChangeJobsRequest,
    own::ProcessJobsRequest,
    own::PollJobsRequest,
    own::ReadJobsRequest
);

pub(crate) fn stream_address<R: HasStream>(request: &R) -> About<'_> {
    request.stream().map_or(About::Nothing, About::Stream)
}

/// A request with the address of a stream.
pub(crate) trait HasStream {
    fn stream(&self) -> Option<&own::StreamAddress>;
}

macro_rules! has_stream {
    ($($request:ty),*) => {$(
        impl HasStream for $request {
            fn stream(&self) -> Option<&own::StreamAddress> {
                self.stream.as_ref()
            }
        }
    )*};
}

has_stream!(
    own::CreateStreamRequest,
    own::AppendStreamRequest,
    own::ReadStreamRequest,
    own::DescribeStreamRequest,
    own::DeleteStreamRequest,
    own::ListStreamsRequest,
    own::CreateStreamTokenRequest
);

impl HasStream for own::AppendLogRequest {
    fn stream(&self) -> Option<&own::StreamAddress> {
        self.owner.as_ref()
    }
}

impl HasStream for own::ReadLogRequest {
    fn stream(&self) -> Option<&own::StreamAddress> {
        self.owner.as_ref()
    }
}

/// A workflow or an activity of it, a standalone activity, or a schedule.
pub(crate) fn explained(request: &ExplainExecutionRequest) -> About<'_> {
    match request.schedule_id() {
        "" => any_activity_id(request),
        _ => schedule_id(request),
    }
}

pub(crate) fn changed_work(request: &own::ChangeRecurringWorkRequest) -> About<'_> {
    request.key.as_ref().map_or(About::Nothing, About::Recurring)
}

/// The workflow that the first of several operations starts.
pub(crate) fn started_workflow_id(request: &ExecuteMultiOperationRequest) -> About<'_> {
    match request.operations.first().and_then(|first| first.operation.as_ref()) {
        Some(Operation::StartWorkflow(start)) => workflow_id(start),
        _ => About::Nothing,
    }
}

pub(crate) fn new_user(request: &own::CreateUserRequest) -> About<'_> {
    About::Principal { kind: USER, name: &request.name, namespace: "" }
}

pub(crate) fn password_owner(request: &own::SetPasswordRequest) -> About<'_> {
    About::Principal { kind: USER, name: &request.name, namespace: "" }
}

pub(crate) fn new_key(request: &own::CreateApiKeyRequest) -> About<'_> {
    About::Principal { kind: KEY, name: &request.name, namespace: one_namespace(&request.grants) }
}

pub(crate) fn granted(request: &own::GrantRoleRequest) -> About<'_> {
    let namespace = one_namespace(request.grant.as_slice());
    About::Principal { kind: "", name: &request.principal, namespace }
}

pub(crate) fn revoked(request: &own::RevokeRoleRequest) -> About<'_> {
    let namespace = one_namespace(request.grant.as_slice());
    About::Principal { kind: "", name: &request.principal, namespace }
}

/// A key with the name `key:NAMESPACE/NAME` belongs to that namespace.
pub(crate) fn deleted_principal(request: &own::DeletePrincipalRequest) -> About<'_> {
    let owner = request.principal.strip_prefix(KEY).and_then(|name| name.rsplit_once('/'));
    let namespace = owner.map_or("", |(namespace, _)| namespace);
    About::Principal { kind: "", name: &request.principal, namespace }
}

pub(crate) fn signed_out(request: &own::EndSessionsRequest) -> About<'_> {
    About::Principal { kind: "", name: &request.principal, namespace: "" }
}

/// The namespace of these roles. Empty if they are in several or in all.
pub(crate) fn one_namespace(grants: &[own::Grant]) -> &str {
    let first = grants.first().map_or("", |grant| &grant.namespace);
    let is_one = first != ALL && grants.iter().all(|grant| grant.namespace == first);
    if is_one { first } else { "" }
}

pub(crate) fn opened_endpoint(request: &own::SetEndpointCallersRequest) -> About<'_> {
    About::Endpoint(&request.endpoint)
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::common::v1::WorkflowExecution;
    use proto::temporal::api::taskqueue::v1::TaskQueue;

    use super::*;
    use crate::api;

    #[test]
    fn requests_say_what_they_are_about() {
        let execution = WorkflowExecution { workflow_id: "w".into(), ..Default::default() };
        let signal = api::SignalWorkflowExecutionRequest {
            workflow_execution: Some(execution),
            ..Default::default()
        };
        assert_eq!(workflow_id(&signal).to_string(), "Workflow w");
        let queue = TaskQueue { name: "q".into(), ..Default::default() };
        let poll =
            api::PollWorkflowTaskQueueRequest { task_queue: Some(queue), ..Default::default() };
        assert_eq!(task_queue(&poll).to_string(), "task queue q");
        let mut pause =
            api::PauseActivityExecutionRequest { activity_id: "a".into(), ..Default::default() };
        assert_eq!(any_activity_id(&pause).to_string(), "Activity a");
        pause.workflow_id = "w".into();
        assert_eq!(any_activity_id(&pause).to_string(), "Workflow w");
    }
}
