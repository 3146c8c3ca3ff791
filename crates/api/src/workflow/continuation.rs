//! PreviewContinuation and ContinueWorkflow (docs/guides/failed-workflows.md).

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Reset;
use engine::explain::Continuable;
use engine::values::time::Timestamp;
use engine::workflows::continuation::{Child, Plan, Risk, Steps, add_repeated};
use engine::workflows::workflow::{HAS_LATER_RUN, State};
use node::shard::HistoryRequest;
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::History;
use tonic::Code;
use uuid::Uuid;

use crate::{Call, Frontend, WireError, api, own_call, validate};

/// A workflow may be its own child without an end.
const DEPTH_MAX: u32 = 16;

/// A run of this node, and how it would be continued.
pub(crate) struct Planned {
    run_id: Uuid,
    has_later_run: bool,
    plan: Plan,
    /// The runs of its children that must be continued first.
    children: Vec<WorkflowExecution>,
}

impl Planned {
    /// `depth` is the number of its ancestors that are continued with it.
    ///
    /// # Errors
    /// FAILED_PRECONDITION if the run has not failed, timed out or been terminated. INVALID_ARGUMENT if it has no such step.
    pub(crate) async fn read(
        frontend: &Arc<Frontend>,
        namespace: &Arc<Namespace>,
        (id, run_id): (&str, Option<Uuid>),
        from_step: &str,
        depth: u32,
    ) -> Result<Self, WireError> {
        let shards = &frontend.node.shards;
        let seen = |state: &State| (state.run_id, state.close_time());
        let (run_id, closed) = shards.read(namespace, id, run_id, seen).await?;
        let has_later_run = match shards.read(namespace, id, None, seen).await {
            // A later run has expired before this failure.
            Err(error) if error.is_final() => true,
            current => current?.0 != run_id,
        };
        let mut steps = match closed {
            Some(_) => steps_of(frontend, namespace, id, run_id).await?,
            None => Steps::default(),
        };
        let plan = steps.plan(from_step)?;
        let mut planned = Self { run_id, has_later_run, plan, children: Vec::new() };
        if from_step.is_empty() && !planned.plan.restarted_children.is_empty() {
            planned.add_children(frontend, namespace, &mut steps, depth).await?;
        }
        let is_alone = depth == 0 && planned.plan.risk.is_none();
        if let Some((parent, closed)) = steps.parent.zip(closed).filter(|_| is_alone) {
            let risk = Risk::Parent(parent.1.workflow_id.clone());
            planned.plan.risk = was_open(frontend, parent, closed).await?.then_some(risk);
        }
        Ok(planned)
    }

    /// Plans again, so that the children go on from their own failed steps and do not start over.
    async fn add_children(
        &mut self,
        frontend: &Arc<Frontend>,
        namespace: &Namespace,
        steps: &mut Steps,
        depth: u32,
    ) -> Result<(), WireError> {
        let (mut continued, mut obstacle) = (Vec::new(), None);
        for child in std::mem::take(&mut self.plan.restarted_children) {
            let it = continuation_of(frontend, namespace, &child, depth + 1).await?;
            if it.risk.is_empty() {
                steps.continue_child(&child);
                continued.push((child, it));
            } else {
                obstacle.get_or_insert(Risk::Child(child.run.workflow_id, it.risk));
            }
        }
        self.plan = steps.plan("")?;
        for (child, it) in continued {
            if self.plan.restarted_children.contains(&child) {
                let why = "It began together with a step that only the code can begin again.";
                obstacle.get_or_insert(Risk::Child(child.run.workflow_id, why.to_owned()));
            } else if !it.run_id.is_empty() {
                it.repeated_steps
                    .into_iter()
                    .for_each(|it| add_repeated(&mut self.plan.repeated, it));
                self.children.push(WorkflowExecution { run_id: it.run_id, ..child.run });
            }
        }
        self.plan.risk = self.plan.risk.take().or(obstacle);
        Ok(())
    }

    pub(crate) fn continuable(self) -> Continuable {
        if self.has_later_run { Continuable::HasLaterRun } else { Continuable::By(self.plan) }
    }
}

/// Without a `run_id` and a `risk`, the child needs no continuation, because it is open or has ended in another way.
async fn continuation_of(
    frontend: &Arc<Frontend>,
    namespace: &Namespace,
    child: &Child,
    depth: u32,
) -> Result<own::Continuation, WireError> {
    let risky = |risk: &str| own::Continuation { risk: risk.to_owned(), ..Default::default() };
    if !child.namespace.is_empty() && *child.namespace != *namespace.name {
        return Ok(risky("It is in another namespace."));
    }
    if depth > DEPTH_MAX {
        return Ok(risky("It has too many ancestors."));
    }
    let request = own::PreviewContinuationRequest {
        namespace: namespace.name.to_string(),
        workflow_id: child.run.workflow_id.clone(),
        run_id: child.run.run_id.clone(),
        depth,
        ..Default::default()
    };
    match own_call::call(frontend, request).await {
        Ok(preview) => Ok(preview.continuation.unwrap_or_default()),
        Err(error) => match error.code {
            Code::NotFound => Ok(risky("It has expired.")),
            Code::AlreadyExists | Code::FailedPrecondition => Ok(own::Continuation::default()),
            _ => Err(error),
        },
    }
}

/// A crash after this loses nothing: the next continuation of the parent finds that they need none.
async fn continue_children(
    frontend: &Arc<Frontend>,
    children: Vec<WorkflowExecution>,
    of_parent: &own::ContinueWorkflowRequest,
) -> Result<(), WireError> {
    for WorkflowExecution { workflow_id, run_id } in children {
        let request = own::ContinueWorkflowRequest {
            workflow_id,
            run_id,
            // Its only risk is its parent.
            force: true,
            ..of_parent.clone()
        };
        match own_call::call(frontend, request).await {
            Err(error) if error.code != Code::AlreadyExists => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

async fn steps_of(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    run_id: Uuid,
) -> Result<Steps, WireError> {
    let mut read = HistoryRequest { run_id: Some(run_id), lean: true, ..Default::default() };
    let mut steps = Steps::default();
    loop {
        let page = frontend.node.shards.history(namespace, id, read.clone()).await?;
        for fragment in page.fragments {
            let history = History::decode(fragment).map_err(WireError::internal)?;
            history.events.into_iter().for_each(|event| steps.add(event));
        }
        if !page.more {
            return Ok(steps);
        }
        read.from = Some(page.next);
    }
}

/// Whether a workflow was open at this time.
async fn was_open(
    frontend: &Arc<Frontend>,
    (namespace, execution): (String, WorkflowExecution),
    time: Timestamp,
) -> Result<bool, WireError> {
    let request = api::DescribeWorkflowExecutionRequest { namespace, execution: Some(execution) };
    let described = match own_call::call(frontend, request).await {
        // It has expired, and nobody knows what it has done about the failure.
        Err(error) if error.code == Code::NotFound => return Ok(true),
        described => described?.workflow_execution_info.unwrap_or_default(),
    };
    Ok(described.close_time.is_none_or(|closed| Timestamp::from_proto(&closed) >= time))
}

fn later_run() -> WireError {
    WireError::new(Code::AlreadyExists, HAS_LATER_RUN)
}

pub(crate) async fn preview(
    Call { frontend, request, namespace, .. }: Call<own::PreviewContinuationRequest>,
) -> Result<own::PreviewContinuationResponse, WireError> {
    let run = (&*request.workflow_id, validate::run_id(&request.run_id, "Invalid RunId.")?);
    let Planned { run_id, has_later_run, plan, .. } =
        Planned::read(&frontend, &namespace, run, &request.from_step, request.depth).await?;
    if has_later_run {
        return Err(later_run());
    }
    let continuation = own::Continuation {
        run_id: run_id.to_string(),
        step: plan.step,
        repeated_steps: plan.repeated,
        risk: plan.risk.as_ref().map(Risk::text).unwrap_or_default(),
    };
    Ok(own::PreviewContinuationResponse { continuation: Some(continuation) })
}

pub(crate) async fn handle(
    Call { frontend, request, namespace, metadata }: Call<own::ContinueWorkflowRequest>,
) -> Result<own::ContinueWorkflowResponse, WireError> {
    validate::request_id(&request.request_id, &frontend.limits)?;
    validate::length(&request.reason, &frontend.limits, "The reason is too long.")?;
    let run = (&*request.workflow_id, validate::run_id(&request.run_id, "Invalid RunId.")?);
    let Planned { run_id, has_later_run, plan, children } =
        Planned::read(&frontend, &namespace, run, &request.from_step, 0).await?;
    if let Some(risk) = plan.risk.filter(|_| !request.force && !has_later_run) {
        let text = format!("{} Only a forced continuation takes this run.", risk.text());
        return Err(WireError::failed_precondition(text));
    }
    if !has_later_run {
        continue_children(&frontend, children, &request).await?;
    }
    let own::ContinueWorkflowRequest { workflow_id: id, request_id, reason, identity, .. } =
        request;
    let reset = api::ResetWorkflowExecutionRequest {
        workflow_task_finish_event_id: plan.cut.end(),
        request_id: if request_id.is_empty() { Uuid::new_v4().to_string() } else { request_id },
        reason,
        identity,
        ..Default::default()
    };
    let prepare = |reset: &mut Reset| {
        reset.continues();
        frontend.authorize_reset(&metadata, &namespace, &id, reset)
    };
    // If there is a later run, this still answers the repeat of the request that has opened it.
    match frontend.node.shards.reset(&namespace, &*id, Some(run_id), reset, prepare).await {
        Ok(new_run) => Ok(own::ContinueWorkflowResponse { run_id: new_run.to_string() }),
        Err(error) => Err(Some(WireError::from(error))
            .filter(|it| it.message != HAS_LATER_RUN)
            .unwrap_or_else(later_run)),
    }
}
