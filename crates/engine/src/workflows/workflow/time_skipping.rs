//! Runs that skip time: when no worker and no other execution works for a run, its own time jumps to what it waits for
//! next. Off unless a namespace allows it and the run's options ask for it.

use proto::temporal::api::common::v1::{
    TimeSkippingConfig, TimeSkippingFastForwardInfo, TimeSkippingStatePropagation,
};
use proto::temporal::api::enums::v1::FastForwardPollingResult as Polled;
use proto::temporal::api::history::v1::WorkflowExecutionTimeSkippingTransitionedEventAttributes;

use super::state::activity::Activity;
use super::state::{FirstTask, State};
use super::step::{Extras, Step};
use crate::values::time::{Timestamp, wire};

/// A jump in a run's own time.
#[derive(Debug, PartialEq, Eq)]
struct Jump {
    /// `None`: the time stays as it is, but the fast-forward is over.
    to: Option<Timestamp>,
    /// The fast-forward ends with this jump.
    ends_fast_forward: bool,
}

/// Jumps at the end of a step after which the run is idle.
pub(crate) fn skip(step: &mut Step<'_>) {
    let now = step.time();
    if is_idle(step.state, now)
        && let Some(jump) = next(step.state, now)
    {
        record(step, &jump);
    }
}

/// Ends a fast-forward whose target the clock itself has reached, also while the run is not idle.
pub(crate) fn end_fast_forward(step: &mut Step<'_>) {
    if step.state.fast_forward_due().is_some_and(|target| target <= step.time()) {
        let jump = Jump { to: None, ends_fast_forward: true };
        record(step, &jump);
    }
}

fn record(step: &mut Step<'_>, jump: &Jump) {
    let wall_clock_time = Some(step.now.time.to_proto());
    let attributes = WorkflowExecutionTimeSkippingTransitionedEventAttributes {
        target_time: jump.to.map(Timestamp::to_proto),
        disabled_after_fast_forward: jump.ends_fast_forward,
        wall_clock_time,
    };
    step.external(attributes, Extras::default());
}

/// Whether the run may skip time and is idle: neither a worker nor another execution works for it.
fn is_idle(state: &State, now: Timestamp) -> bool {
    let enabled = state.core.time_skipping.as_ref();
    let enabled = enabled.is_some_and(|own| own.is_enabled());
    let at_work = |activity: &Activity| !(activity.backs_off() && activity.scheduled_time > now);
    enabled
        && state.is_open()
        && !state.is_paused()
        && state.core.workflow_task.is_none()
        && !state.activities.iter().any(|(_, a)| at_work(a))
        && state.nexus_operations.is_empty()
        && state.children.is_empty()
        && state.external_signals.is_empty()
        && state.external_cancels.is_empty()
}

/// The jump to the earliest timer, retry, start delay, timeout or fast-forward target of an idle
/// run. `None` if there is nothing to jump to.
fn next(state: &State, now: Timestamp) -> Option<Jump> {
    let core = &state.core;
    let timers = state.timers.first_due().map(|(at, _)| at);
    let retries = state.activities.iter().map(|(_, a)| a.scheduled_time);
    // Before its first workflow task, a run does not skip ahead to its own timeout.
    let (delay, ends) = match core.first_task {
        FirstTask::Scheduled => (None, [core.run_deadline, core.execution_deadline]),
        FirstTask::Delayed(at) => (Some(at), [None, None]),
        FirstTask::AwaitsParent => (None, [None, None]),
    };
    let all = retries.chain(timers).chain(delay);
    let first = all.chain(ends.into_iter().flatten()).min();
    let own = core.time_skipping.as_ref();
    let fast_forward = own.and_then(|own| own.pending_fast_forward());
    match (first, fast_forward) {
        (_, Some(end)) if end <= now => Some(Jump { to: None, ends_fast_forward: true }),
        (first, Some(end)) if first.is_none_or(|at| at >= end) => {
            Some(Jump { to: Some(end), ends_fast_forward: true })
        }
        // What is due already fires without a jump.
        (first, _) => {
            first.filter(|at| *at > now).map(|at| Jump { to: Some(at), ends_fast_forward: false })
        }
    }
}

/// What the next run of a chain inherits from this one: everything.
pub(crate) fn for_next_run(
    state: &State,
) -> (Option<TimeSkippingConfig>, Option<TimeSkippingStatePropagation>) {
    let Some(own) = &state.core.time_skipping else {
        return (None, None);
    };
    let inherited = TimeSkippingStatePropagation {
        initial_skipped_duration: Some(wire(own.ahead)),
        fast_forward_target_time: own.fast_forward.map(|it| it.target.to_proto()),
        initial_skip_count: own.skip_count,
    };
    (own.config.clone(), Some(inherited))
}

/// What a child inherits from its parent: its time, and the configuration unless propagation is disabled. A
/// fast-forward is not inherited.
pub(crate) fn for_child(
    state: &State,
) -> (Option<TimeSkippingConfig>, Option<TimeSkippingStatePropagation>) {
    let Some(own) = &state.core.time_skipping else {
        return (None, None);
    };
    let inherited = (!own.ahead.is_zero()).then(|| TimeSkippingStatePropagation {
        initial_skipped_duration: Some(wire(own.ahead)),
        ..TimeSkippingStatePropagation::default()
    });
    let config = own.config.clone();
    let config = config.filter(|config| !config.disable_propagation);
    let config = config.map(|config| TimeSkippingConfig { fast_forward_config: None, ..config });
    (config, inherited)
}

/// The state of a fast-forward, for a caller that waits for its end.
#[derive(Clone, Debug, PartialEq)]
pub struct FastForwardPoll {
    pub result: Polled,
    /// Why the fast-forward can no longer complete. Empty unless it has failed.
    pub failed_reason: &'static str,
    pub info: Option<TimeSkippingFastForwardInfo>,
    /// The chain continues with another run, which inherits the fast-forward.
    pub goes_on: bool,
}

/// The state of the fast-forward with this id. `since` is the target that it had when the wait began.
pub fn poll_fast_forward(state: &State, id: &str, since: Option<Timestamp>) -> FastForwardPoll {
    let own = state.core.time_skipping.as_ref();
    let info = own.and_then(|own| own.fast_forward_info());
    let stands = own.and_then(|own| own.fast_forward);
    let goes_on = !state.is_open() && state.successor_run_id().is_some();
    let failed = |reason| (Polled::FastForwardFailed, reason);
    let (result, failed_reason) = match (stands, &info) {
        (Some(stands), Some(info)) if info.fast_forward_id == id => {
            if since.is_some_and(|since| since != stands.target) {
                failed("the fast-forward was reset")
            } else if stands.completed {
                (Polled::FastForwardCompleted, "")
            } else if !state.is_open() && !goes_on {
                failed("the execution ended before the fast-forward completed")
            } else if !own.is_some_and(|own| own.is_enabled()) {
                failed("time skipping was disabled before the fast-forward completed")
            } else {
                (Polled::PollTimeout, "")
            }
        }
        _ => failed(
            "the requested fast_forward_id does not match the execution's current fast-forward",
        ),
    };
    FastForwardPoll { result, failed_reason, info, goes_on }
}
