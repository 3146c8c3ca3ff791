//! CreateSchedule.

use std::sync::Arc;

use bytes::Bytes;
use proto::temporal::api::workflowservice::v1::CreateScheduleRequest;

use super::patch;
use crate::Env;
use crate::machine::{ExecutionState, OpenedRun, Reply, StartOutcome, StartedRun, Transition};
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::workflows::schedule::record::ChangeKind;
use crate::workflows::schedule::state::State;
use crate::workflows::schedule::step::Step;
use crate::workflows::schedule::{self, advance, record};

/// Creates a schedule. The request is validated, and its spec is canonical.
///
/// # Errors
/// The id is in use.
pub(crate) fn create(
    current: Option<&mut State>,
    request: CreateScheduleRequest,
    now: &mut Now,
    env: Env<'_>,
) -> Result<StartOutcome<State>, Rejection> {
    let schedule_id = request.schedule_id;
    if let Some(current) = current.filter(|current| current.is_open()) {
        if current.core.request_id == request.request_id {
            return Ok(StartOutcome::found(current.run_id));
        }
        return Err(Rejection::ScheduleExists { schedule_id });
    }
    let run_id = now.run_id();
    let id: Arc<str> = schedule::workflow_id(&schedule_id).into();
    let created = record::Created {
        namespace_id: Bytes::copy_from_slice(env.namespace.id.as_bytes()),
        run_id: Bytes::copy_from_slice(run_id.as_bytes()),
        request_id: request.request_id,
        namespace: env.namespace.name.to_string(),
        schedule: request.schedule,
        memo: request.memo,
        search_attributes: request.search_attributes,
        schedule_id,
        core: None,
    };
    let mut state = State::created(id, &created);
    let mut step = Step::begin(&mut state, now, env);
    step.change(ChangeKind::Created(Box::new(created)));
    if let Some(patch) = request.initial_patch {
        patch::apply(&mut step, patch);
    }
    advance::advance(&mut step);
    step.finish(0);
    let Transition { record, effects, .. } = step.done(Reply::Done);
    let record = record.unwrap_or_default();
    Ok(StartOutcome {
        current: None,
        new_run: Some(OpenedRun { state, record, effects }),
        reply: StartedRun { run_id, started: true },
    })
}
