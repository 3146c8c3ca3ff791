//! The progress of a schedule: times that are due are put into the buffer, backfills continue, and buffered starts are
//! taken as the overlap policies allow.

use std::time::Duration;

use super::policy;
use super::record::{Backfill, ChangeKind, Start, StartRequested, Stopped};
use super::spec::Next;
use super::state::{BACKFILL_BUFFER_MAX, BUFFER_MAX};
use super::step::Step;
use crate::machine::ExecutionState;
use crate::values::time::Timestamp;

/// How many actions of backfills one step buffers.
const BACKFILL_PORTION: usize = 10;

/// If the wall clock was set back by at most this, the schedule waits until it has caught up.
const CLOCK_WAIT_MAX: Duration = Duration::from_secs(600);

/// The server notices sooner than this that an action is due, or that the clock was set back, unless it was down.
const LATE_MIN: Duration = Duration::from_secs(60);

/// Does everything that is due.
pub(super) fn advance(step: &mut Step<'_>) {
    if !step.state.is_open() {
        return;
    }
    process_times(step);
    process_buffer(step);
    let expires = step.state.idle_until();
    if expires.is_some_and(|at| at <= step.time()) && step.state.due_at() == expires {
        step.change(ChangeKind::Ended(false));
    }
}

/// Continues backfills and takes buffered starts.
pub(super) fn process_buffer(step: &mut Step<'_>) {
    backfill(step);
    start_buffered(step);
}

/// Processes the times that have passed. Each one is buffered, or counted as missed. If there are more than the step's
/// budget allows, the next step continues.
pub(super) fn process_times(step: &mut Step<'_>) {
    let now = step.time();
    let core = &step.state.core;
    let (processed_to, repeated_to) = (Timestamp(core.processed_to), Timestamp(core.repeated_to));
    if processed_to > now {
        // The server may have noticed late that the clock was set back.
        let from = step.now.set_back_to.clamp(now.before(LATE_MIN), now);
        if !waits_for_clock(step, from) {
            step.change(ChangeKind::ProcessedTo(from.0));
        }
    } else if repeated_to <= now {
        // If the clock was wrong only after it was set back, it has jumped ahead over times that were processed before.
        let jumped_to = repeated_to.min(now.before(LATE_MIN));
        if processed_to < jumped_to {
            step.change(ChangeKind::ProcessedTo(jumped_to.0));
        }
    }
    step.state.find_next(&mut step.budget);
    if !step.state.may_act(false) {
        // Times during a pause do not count as missed.
        if now.0 > step.state.core.processed_to && step.state.is_due(now) {
            step.change(ChangeKind::ProcessedTo(now.0));
        }
        return;
    }
    let window = step.state.catchup_window();
    let mut processed = None;
    let (mut missed, mut overrun) = (0, 0);
    let mut next = step.state.next();
    loop {
        let at = match next {
            Next::NotUntil(searched) if searched <= now => searched,
            Next::At { actual, nominal } if actual <= now => {
                if actual.0 < step.state.core.update_time {
                    // This time lies before the update, so the new spec does not apply to it.
                } else if now.since(actual) > window {
                    missed += 1;
                } else if !buffer(step, nominal, actual, 0, false) {
                    overrun += 1;
                }
                actual
            }
            _ => break,
        };
        processed = Some(at);
        if step.budget.is_spent() {
            break;
        }
        next = step.state.next_after(at, &mut step.budget);
    }
    if missed > 0 {
        step.change(ChangeKind::Missed(missed));
    }
    if overrun > 0 {
        step.change(ChangeKind::Overrun(overrun));
    }
    if let Some(at) = processed {
        step.change(ChangeKind::ProcessedTo(at.0));
    }
}

/// The wall clock was set back, and is behind `processed_to`. Returns whether the schedule waits until the clock has caught
/// up, so that it repeats no action. It goes on at `from` if it has processed nothing that comes again, or if
/// it would stand still for long and leave out several actions.
fn waits_for_clock(step: &mut Step<'_>, from: Timestamp) -> bool {
    let now = step.time();
    let core = &step.state.core;
    let processed_to = Timestamp(core.processed_to);
    // The first time that the clock is set back, it may show a time before the schedule was created.
    let began = if core.repeated_to == 0 { Timestamp(core.create_time) } else { Timestamp::MIN };
    let mut processed_after = |at| match step.state.next_after(at, &mut step.budget) {
        // Jitter does not matter, because the search for the next time goes by nominal times.
        Next::At { nominal, .. } if nominal <= processed_to => Some(nominal),
        // The search takes too long, so the schedule waits.
        Next::NotUntil(searched) if searched < processed_to => Some(processed_to),
        _ => None,
    };
    processed_after(from.max(began)).is_some()
        && (processed_to.since(now) <= CLOCK_WAIT_MAX
            || processed_after(now).and_then(processed_after).is_none())
}

/// Buffers a start. Returns false if the buffer is full.
pub(super) fn buffer(
    step: &mut Step<'_>,
    nominal: Timestamp,
    actual: Timestamp,
    overlap_policy: i32,
    manual: bool,
) -> bool {
    if step.state.core.buffer.len() >= BUFFER_MAX {
        return false;
    }
    let start = Start {
        number: step.next_number(),
        nominal_time: nominal.0,
        actual_time: actual.0,
        overlap_policy,
        manual,
    };
    step.change(ChangeKind::Buffered(start));
    true
}

/// Buffers the next actions of the backfills, as far as there is room. At least one backfill makes progress, even
/// without any budget left.
fn backfill(step: &mut Step<'_>) {
    if !step.state.may_backfill(step.time()) {
        return;
    }
    let mut portion = BACKFILL_PORTION;
    for ongoing in step.state.core.backfills.clone() {
        let mut at = Timestamp(ongoing.after);
        let until = Timestamp(ongoing.until);
        while portion > 0 && at < until && step.state.core.buffer.len() < BACKFILL_BUFFER_MAX {
            at = match step.state.next_after(at, &mut step.budget) {
                Next::At { actual, nominal } if actual <= until => {
                    buffer(step, nominal, actual, ongoing.overlap_policy, true);
                    portion -= 1;
                    actual
                }
                Next::NotUntil(searched) => searched.min(until),
                Next::At { .. } | Next::Never => until,
            };
            if step.budget.is_spent() {
                portion = 0;
            }
        }
        if at.0 != ongoing.after {
            step.change(ChangeKind::Backfill(Backfill { after: at.0, ..ongoing }));
        }
    }
}

/// Takes buffered starts, as the overlap policies allow.
fn start_buffered(step: &mut Step<'_>) {
    if step.state.action().is_none() {
        let numbers = step.state.core.buffer.iter().map(|start| start.number);
        for number in numbers.collect::<Vec<_>>() {
            step.change(ChangeKind::Dropped(number));
        }
        return;
    }
    // A start that is dropped makes room for the next one.
    while start_once(step) {}
}

/// Decides on the buffered starts once. Returns true if another decision may take more of them.
fn start_once(step: &mut Step<'_>) -> bool {
    if step.state.core.buffer.is_empty() {
        return false;
    }
    let state = &*step.state;
    let waiting = state.core.buffer.iter();
    let waiting = waiting.map(|start| (start.number, state.overlap_policy(start.overlap_policy)));
    let in_the_way = state.core.requested.iter().any(|requested| !requested.allow_all);
    let decision = policy::decide(waiting, in_the_way || !state.core.running.is_empty());
    for number in decision.skipped {
        step.change(ChangeKind::Skipped(number));
    }
    let mut again = false;
    for number in decision.beside {
        again |= !request_start(step, number, true);
    }
    if let Some(number) = decision.alone {
        again |= !request_start(step, number, false);
    }
    if decision.cancel || decision.terminate {
        stop_running(step, decision.terminate);
    }
    again
}

/// Requests the start of a workflow. Returns false if the schedule may not start any more.
fn request_start(step: &mut Step<'_>, number: u64, allow_all: bool) -> bool {
    let mut waiting = step.state.core.buffer.iter();
    let Some(start) = waiting.find(|start| start.number == number).copied() else {
        return false;
    };
    if !step.state.may_act(start.manual) {
        step.change(ChangeKind::Dropped(number));
        return false;
    }
    let state = step.state.schedule_state();
    let limited = state.is_some_and(|state| state.limited_actions);
    step.change(ChangeKind::StartRequested(StartRequested {
        number,
        allow_all,
        counts: limited && !start.manual,
    }));
    true
}

/// Cancels or terminates the running actions, unless that was requested before. An action whose start is not answered
/// yet is stopped after the answer.
fn stop_running(step: &mut Step<'_>, terminate: bool) {
    let running = step.state.core.running.iter();
    let requested = running.filter(|running| match terminate {
        true => !running.terminated,
        false => !running.cancelled,
    });
    let numbers: Vec<u64> = requested.map(|running| running.number).collect();
    for number in numbers {
        step.change(ChangeKind::Stopped(Stopped { number, terminate }));
    }
}
