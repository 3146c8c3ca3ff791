//! StartNexusOperationExecution.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;
use proto::temporal::api::history::v1::NexusOperationScheduledEventAttributes;
use proto::temporal::api::workflowservice::v1::StartNexusOperationExecutionRequest;
use uuid::Uuid;

use super::record::{ChangeKind, Created};
use super::requests::start_request;
use super::state::State;
use super::step::Step;
use crate::Env;
use crate::machine::{
    Admission, Attached, CurrentRun, Effect, ExecutionState, OutsideCall, Reply, StartOutcome,
};
use crate::values::earlier_starts::EarlierStart;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;

#[derive(Clone, Debug)]
pub struct Start {
    pub request: StartNexusOperationExecutionRequest,
    /// The endpoint that the request names.
    pub endpoint_id: String,
}

/// Starts an operation, or uses the current one of the id.
///
/// # Errors
/// The id policies refuse the start. Nothing has changed.
pub(crate) fn start(
    current: Option<&mut State>,
    start: Start,
    now: &mut Now,
    env: Env<'_>,
) -> Result<StartOutcome<State>, Rejection> {
    let Some(state) = current else {
        return Ok(open(start, Vec::new(), now, env));
    };
    let request = &start.request;
    let first = &state.core.start;
    let current = CurrentRun {
        run_id: state.run_id,
        request_id: &first.request_id,
        attached: &state.core.attached,
        start_time: state.operation.scheduled_time,
        earlier_starts: &state.core.earlier_starts,
        is_open: state.is_open(),
        is_completed: state.status() == Status::Completed,
    };
    let policies = (request.id_reuse_policy, request.id_conflict_policy);
    match current.admit(&request.request_id, policies, now.time) {
        Admission::Replace(earlier) => return Ok(open(start, earlier, now, env)),
        Admission::Repeat(run_id) => return Ok(StartOutcome::found(run_id)),
        Admission::Use => {}
        Admission::Refuse => {
            return Err(Rejection::NexusOperationAlreadyStarted {
                start_request_id: first.request_id.clone(),
                run_id: state.run_id,
            });
        }
    }
    let found = StartOutcome::found(state.run_id);
    let options = request.on_conflict_options.unwrap_or_default();
    if !options.attach_links || request.links.is_empty() {
        return Ok(found);
    }
    let mut step = Step::begin(state, now, env);
    step.change(ChangeKind::Attached(Attached {
        request_id: start.request.request_id,
        links: start.request.links,
        callbacks: Vec::new(),
    }));
    Ok(StartOutcome { current: Some(step.done(Reply::Done)), ..found })
}

fn open(
    start: Start,
    earlier_starts: Vec<EarlierStart>,
    now: &mut Now,
    env: Env<'_>,
) -> StartOutcome<State> {
    let run_id = now.run_id();
    let time = now.time;
    let operation_id: Arc<str> = start.request.operation_id.as_str().into();
    let created = created(start, earlier_starts, now.uuid(), env);
    let state = State::created(operation_id, run_id, &created, time);
    let created = ChangeKind::Created(Box::new(created));
    StartOutcome::opened(state, created, time, |state| {
        // Without enough time for a request, the operation times out with its next deadline.
        let call = start_request(state, time).ok();
        call.map(|call| Effect::Call(OutsideCall::Nexus(Box::new(call)))).into_iter().collect()
    })
}

/// The first change. It has the operation as a workflow would schedule it, and the rest of the request.
fn created(
    start: Start,
    earlier_starts: Vec<EarlierStart>,
    request_id: Uuid,
    env: Env<'_>,
) -> Created {
    let mut request = start.request;
    let scheduled = NexusOperationScheduledEventAttributes {
        endpoint: std::mem::take(&mut request.endpoint),
        service: std::mem::take(&mut request.service),
        operation: std::mem::take(&mut request.operation),
        input: request.input.take(),
        schedule_to_close_timeout: request.schedule_to_close_timeout.take(),
        nexus_header: std::mem::take(&mut request.nexus_header),
        workflow_task_completed_event_id: 0,
        request_id: request_id.to_string(),
        endpoint_id: start.endpoint_id,
        schedule_to_start_timeout: request.schedule_to_start_timeout.take(),
        start_to_close_timeout: request.start_to_close_timeout.take(),
    };
    // These fields are stored elsewhere, or matter only for the start.
    request.operation_id.clear();
    request.namespace.clear();
    request.id_reuse_policy = 0;
    request.id_conflict_policy = 0;
    request.on_conflict_options = None;
    Created {
        namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()),
        namespace: env.namespace.name.to_string(),
        request,
        scheduled: Some(scheduled),
        earlier_starts,
    }
}
