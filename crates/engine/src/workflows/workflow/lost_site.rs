//! After the take-over of a site, a worker may have a run in its cache with events that the database has lost
//! (docs/operate/second-site.md#workers).
//!
//! The SDKs for Go and Java drop such a run when they get a whole history. The others skip the events whose ids they know, and go on
//! with their wrong state. They only drop the run when the server refuses their completion. So the server does both, once for each run.
//! That task still prefers the sticky queue, where it finds the worker that has the run.

use proto::temporal::api::enums::v1::WorkflowTaskFailedCause as Cause;
use proto::temporal::api::history::v1::WorkflowTaskFailedEventAttributes;

use super::started_task;
use super::state::State;
use super::step::Step;
use crate::machine::Reply;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// Tells a run that was just loaded when its site last took over. That time must not be in the future.
pub(crate) fn site_took_over(state: &mut State, at: Timestamp) {
    let known_until = state.core.start.time.max(state.core.failover_time);
    state.volatile.cache_may_be_ahead = known_until < state.own_time(at);
}

/// Fails the started task instead of completing it. The next one has the whole history.
pub(super) fn refuse_completion(step: &mut Step<'_>, identity: &str) -> Result<Reply, Rejection> {
    // Also a transient task gets its events: they keep the next load from refusing another completion.
    let recorded = started_task::record(step).ok_or(Rejection::WorkflowTaskNotFound)?;
    step.write(WorkflowTaskFailedEventAttributes {
        scheduled_event_id: recorded.scheduled_event_id,
        started_event_id: recorded.started_event_id,
        cause: Cause::FailoverCloseCommand as i32,
        identity: identity.to_owned(),
        ..WorkflowTaskFailedEventAttributes::default()
    });
    step.state.volatile.cache_may_be_ahead = false;
    step.flush_buffer();
    step.follow_ended_task(1);
    step.refuse(Rejection::WorkflowTaskNotFound)
}
