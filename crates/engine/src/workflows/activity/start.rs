//! StartActivityExecution (docs/reference/behaviour.md#standalone-activities).

use bytes::Bytes;
use proto::temporal::api::workflowservice::v1::StartActivityExecutionRequest;

use super::record::{ChangeKind, Created};
use super::state::{State, Status};
use super::step::{Step, ready};
use super::{callback, observe};
use crate::Env;
use crate::machine::{Admission, Attached, CurrentRun, ExecutionState, Reply, StartOutcome};
use crate::values::earlier_starts::EarlierStart;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// Starts an activity, or uses the current one of the id.
///
/// # Errors
/// The id policies refuse the start. Nothing has changed.
pub(crate) fn start(
    current: Option<&mut State>,
    request: StartActivityExecutionRequest,
    now: &mut Now,
    env: Env<'_>,
) -> Result<StartOutcome<State>, Rejection> {
    let Some(state) = current else {
        return Ok(open(request, Vec::new(), now, env));
    };
    let start = &state.core.start;
    let current = CurrentRun {
        run_id: state.run_id,
        request_id: &start.request_id,
        attached: &state.core.attached,
        start_time: Timestamp(state.core.schedule_time),
        earlier_starts: &state.core.earlier_starts,
        is_open: state.is_open(),
        is_completed: state.status() == Status::Completed,
    };
    let policies = (request.id_reuse_policy, request.id_conflict_policy);
    match current.admit(&request.request_id, policies, now.time) {
        Admission::Replace(earlier) => return Ok(open(request, earlier, now, env)),
        Admission::Repeat(run_id) => return Ok(StartOutcome::found(run_id)),
        Admission::Use => {}
        Admission::Refuse => {
            return Err(Rejection::ActivityAlreadyStarted {
                start_request_id: start.request_id.clone(),
                run_id: state.run_id,
            });
        }
    }
    let options = request.on_conflict_options.unwrap_or_default();
    let callbacks =
        if options.attach_completion_callbacks { request.completion_callbacks } else { Vec::new() };
    let links = if options.attach_links { request.links } else { Vec::new() };
    if callbacks.is_empty() && links.is_empty() {
        return Ok(StartOutcome::found(state.run_id));
    }
    callback::check_room(state, callbacks.len(), env.limits.callbacks_max)?;
    let outcome = StartOutcome::found(state.run_id);
    let mut step = Step::begin(state, now, env);
    step.change(ChangeKind::Attached(Attached {
        request_id: request.request_id,
        links,
        callbacks,
    }));
    Ok(StartOutcome { current: Some(step.done(Reply::Done)), ..outcome })
}

fn open(
    mut request: StartActivityExecutionRequest,
    earlier_starts: Vec<EarlierStart>,
    now: &mut Now,
    env: Env<'_>,
) -> StartOutcome<State> {
    let run_id = now.run_id();
    let activity_id: std::sync::Arc<str> = request.activity_id.as_str().into();
    // These fields are stored elsewhere, or matter only for the start.
    request.activity_id.clear();
    request.namespace.clear();
    request.id_reuse_policy = 0;
    request.id_conflict_policy = 0;
    request.on_conflict_options = None;
    let created = Created {
        namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()),
        namespace: env.namespace.name.to_string(),
        request,
        earlier_starts,
    };
    let time = now.time;
    let state = State::created(activity_id, run_id, &created, time.0);
    let created = ChangeKind::Created(Box::new(created));
    StartOutcome::opened(state, created, time, |state| {
        let mut effects = ready(state, time);
        effects.push(observe::scheduled(state));
        effects
    })
}
