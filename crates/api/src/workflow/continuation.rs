//! PreviewContinuation and ContinueWorkflow (docs/guides/failed-workflows.md).

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Reset;
use engine::explain::Continuable;
use engine::values::time::Timestamp;
use engine::workflows::continuation::{Plan, Risk, Steps};
use engine::workflows::workflow::{HAS_LATER_RUN, State};
use node::shard::HistoryRequest;
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::History;
use tonic::Code;
use uuid::Uuid;

use crate::{Call, Frontend, WireError, api, own_call, validate};

/// A run of this node, and how it would be continued.
pub(crate) struct Planned {
    run_id: Uuid,
    has_later_run: bool,
    plan: Plan,
}

impl Planned {
    /// # Errors
    /// FAILED_PRECONDITION if the run has not failed, timed out or been terminated. INVALID_ARGUMENT if it has no such step.
    pub(crate) async fn read(
        frontend: &Arc<Frontend>,
        namespace: &Arc<Namespace>,
        (id, run_id): (&str, Option<Uuid>),
        from_step: &str,
    ) -> Result<Self, WireError> {
        let shards = &frontend.node.shards;
        let seen = |state: &State| (state.run_id, state.close_time());
        let (run_id, closed) = shards.read(namespace, id, run_id, seen).await?;
        let current = match shards.read(namespace, id, None, seen).await {
            Err(error) if error.is_final() => run_id,
            current => current?.0,
        };
        let steps = match closed {
            Some(_) => steps_of(frontend, namespace, id, run_id).await?,
            None => Steps::default(),
        };
        let mut plan = steps.plan(from_step)?;
        if let Some((parent, closed)) = steps.parent.zip(closed).filter(|_| plan.risk.is_none()) {
            let risk = Risk::Parent(parent.1.workflow_id.clone());
            plan.risk = was_open(frontend, parent, closed).await?.then_some(risk);
        }
        Ok(Self { run_id, has_later_run: current != run_id, plan })
    }

    pub(crate) fn continuable(self) -> Continuable {
        if self.has_later_run { Continuable::HasLaterRun } else { Continuable::By(self.plan) }
    }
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
    let Planned { run_id, has_later_run, plan } =
        Planned::read(&frontend, &namespace, run, &request.from_step).await?;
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
    let own::ContinueWorkflowRequest { workflow_id: id, request_id, reason, identity, .. } =
        request;
    validate::request_id(&request_id, &frontend.limits)?;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    let run = (&*id, validate::run_id(&request.run_id, "Invalid RunId.")?);
    let Planned { run_id, has_later_run, plan } =
        Planned::read(&frontend, &namespace, run, &request.from_step).await?;
    if let Some(risk) = plan.risk.filter(|_| !request.force && !has_later_run) {
        let text = format!("{} Start the workflow again, or force the continuation.", risk.text());
        return Err(WireError::failed_precondition(text));
    }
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
