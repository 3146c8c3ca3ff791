//! The owners of streams. Only its scenario serves an owner, so each is open until the scenario ends it.

use client::parts;
use proto::steadfast::api::v1::{DeleteStreamRequest, StreamAddress};
use proto::steadfast::jobs::v1::operation::Kind as Operation;
use proto::steadfast::jobs::v1::{Complete, Json, NewJob, Remove, Take};
use proto::temporal::api::command::v1::ContinueAsNewWorkflowExecutionCommandAttributes;
use proto::temporal::api::common::v1::{ActivityType, RetryPolicy};
use proto::temporal::api::enums::v1::WorkflowIdReusePolicy;
use proto::temporal::api::workflowservice::v1::*;
use tonic::Code;

use crate::api;
use crate::scenarios::NAMESPACE;
use crate::scenarios::functions::Functions;
use crate::scenarios::jobs::Session;
use crate::world::{Caller, Millis};

pub(super) const TASK_TIME: Millis = 2_000;
pub(super) const DAY: Millis = 86_400_000;

/// Its id and its queue are the mark of its scenario.
pub(super) struct Owner<'s> {
    pub(super) caller: &'s Caller,
    pub(super) mark: &'s str,
    pub(super) kind: Kind<'s>,
}

pub(super) enum Kind<'s> {
    Workflow,
    Activity,
    Job(Session),
    /// With the ids of its event and its run.
    FunctionRun(&'s Functions, String, String),
    Nobody,
}

impl<'s> Owner<'s> {
    pub(super) async fn start(
        caller: &'s Caller,
        mark: &'s str,
        functions: Option<&'s Functions>,
    ) -> Option<Self> {
        let kind = match (caller.below(6), functions) {
            (0, _) => Kind::Nobody,
            (1, _) => start_activity(caller, mark).await?,
            (2, _) => add_job(caller, mark).await?,
            (3, Some(functions)) => {
                let (event_id, run_id) = functions.start_owner(mark).await?;
                Kind::FunctionRun(functions, event_id, run_id)
            }
            _ => start_workflow(caller, mark).await?,
        };
        caller.count(match kind {
            Kind::Workflow => "streams of workflows",
            Kind::Activity => "streams of activities",
            Kind::Job(_) => "streams of jobs",
            Kind::FunctionRun(..) => "streams of function runs",
            Kind::Nobody => "streams without an owner",
        });
        Some(Self { caller, mark, kind })
    }

    pub(super) fn exists(&self) -> bool {
        !matches!(self.kind, Kind::Nobody)
    }

    pub(super) fn address(&self) -> StreamAddress {
        let mark = self.mark.to_owned();
        let named = StreamAddress { name: mark.clone(), ..Default::default() };
        match &self.kind {
            Kind::Workflow => StreamAddress { workflow_id: mark, ..named },
            Kind::Activity => StreamAddress { activity_id: mark, ..named },
            Kind::Job(_) => StreamAddress { job_queue: mark.clone(), job_id: mark, ..named },
            Kind::FunctionRun(_, _, id) => StreamAddress { function_run_id: id.clone(), ..named },
            Kind::Nobody => named,
        }
    }

    /// Some workflows continue as new, which must not end their streams.
    pub(super) async fn go_on(&self) -> Option<()> {
        let Self { caller, mark, .. } = *self;
        if !matches!(self.kind, Kind::Workflow) || caller.percent(50) {
            return Some(());
        }
        let poll = PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_workflow(parts::queue(mark), "worker")
        };
        let first = self.run_id().await?;
        while self.run_id().await? == first {
            let token = caller.must(mark, &poll).await?.task_token;
            if !token.is_empty() {
                let next = ContinueAsNewWorkflowExecutionCommandAttributes::default();
                let request = RespondWorkflowTaskCompletedRequest {
                    namespace: NAMESPACE.to_owned(),
                    ..api::completion(token, vec![parts::command(next)])
                };
                caller.may(mark, &request, Code::NotFound).await?;
            }
        }
        caller.count("owners that have continued as new");
        Some(())
    }

    pub(super) async fn end(&mut self) -> Option<()> {
        let Self { caller, mark, .. } = *self;
        let namespace = NAMESPACE.to_owned();
        match &mut self.kind {
            Kind::Workflow => {
                let request = TerminateWorkflowExecutionRequest {
                    namespace,
                    workflow_execution: parts::execution(mark, ""),
                    ..Default::default()
                };
                caller.once(mark, &request, Code::NotFound).await
            }
            Kind::Activity => {
                let request = TerminateActivityExecutionRequest {
                    namespace,
                    activity_id: mark.to_owned(),
                    request_id: parts::request_id(),
                    ..Default::default()
                };
                caller.must(mark, &request).await.map(drop)
            }
            Kind::Job(session) => {
                let take = Take { token: mark.to_owned(), lock_ms: DAY, ..Take::default() };
                session.must(mark, Operation::Take(take)).await?;
                let (id, token) = (mark.to_owned(), Some(mark.to_owned()));
                let complete = Complete { id, token, result: null(), ..Complete::default() };
                session.must(mark, Operation::Complete(complete)).await.map(drop)
            }
            Kind::FunctionRun(functions, event_id, run_id) => {
                functions.end_owner(mark, event_id, run_id).await
            }
            Kind::Nobody => Some(()),
        }
    }

    /// Deletes the owner, or a stream that has none. False for a kind that no call deletes.
    pub(super) async fn delete(&mut self, address: &StreamAddress) -> Option<bool> {
        let Self { caller, mark, .. } = *self;
        let namespace = NAMESPACE.to_owned();
        match &mut self.kind {
            Kind::Workflow => {
                let query = format!("WorkflowId = '{mark}'");
                let list = ListWorkflowExecutionsRequest { namespace, query, ..Default::default() };
                for run in caller.must(mark, &list).await?.executions {
                    let (namespace, workflow_execution) = (NAMESPACE.to_owned(), run.execution);
                    let request = DeleteWorkflowExecutionRequest { namespace, workflow_execution };
                    caller.once(mark, &request, Code::NotFound).await?;
                }
            }
            Kind::Activity => {
                let (activity_id, run_id) = (mark.to_owned(), String::new());
                let request = DeleteActivityExecutionRequest { namespace, activity_id, run_id };
                caller.once(mark, &request, Code::NotFound).await?;
            }
            Kind::Job(session) => {
                let remove = Remove { id: mark.to_owned(), ..Remove::default() };
                session.must(mark, Operation::Remove(remove)).await?;
            }
            Kind::FunctionRun(..) => return Some(false),
            Kind::Nobody => {
                let request = DeleteStreamRequest { namespace, stream: Some(address.clone()) };
                caller.once(mark, &request, Code::NotFound).await?;
            }
        }
        Some(true)
    }

    pub(super) async fn run_id(&self) -> Option<String> {
        let request = DescribeWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            execution: parts::execution(self.mark, ""),
        };
        let described = self.caller.must(self.mark, &request).await?;
        Some(described.workflow_execution_info?.execution?.run_id)
    }
}

async fn start_workflow<'s>(caller: &Caller, mark: &str) -> Option<Kind<'s>> {
    let request = StartWorkflowExecutionRequest {
        namespace: NAMESPACE.to_owned(),
        workflow_task_timeout: parts::millis_of(TASK_TIME),
        workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
        ..api::start(mark, mark, None)
    };
    caller.must(mark, &request).await.map(|_| Kind::Workflow)
}

async fn start_activity<'s>(caller: &Caller, mark: &str) -> Option<Kind<'s>> {
    let request = StartActivityExecutionRequest {
        namespace: NAMESPACE.to_owned(),
        request_id: parts::request_id(),
        activity_id: mark.to_owned(),
        activity_type: Some(ActivityType { name: String::from("Owner") }),
        task_queue: parts::queue(mark),
        start_to_close_timeout: parts::millis_of(TASK_TIME),
        retry_policy: Some(quick_retries()),
        ..Default::default()
    };
    caller.must(mark, &request).await.map(|_| Kind::Activity)
}

async fn add_job<'s>(caller: &Caller, mark: &str) -> Option<Kind<'s>> {
    let mut session = Session::new(caller, mark);
    let (name, id) = (String::from("owner"), Some(mark.to_owned()));
    session
        .must(mark, Operation::Add(NewJob { name, id, data: null(), ..NewJob::default() }))
        .await?;
    Some(Kind::Job(session))
}

pub(super) fn quick_retries() -> RetryPolicy {
    let initial_interval = parts::millis_of(100);
    RetryPolicy { initial_interval, backoff_coefficient: 1.0, ..Default::default() }
}

fn null() -> Option<Json> {
    Some(Json { text: String::from("null") })
}
