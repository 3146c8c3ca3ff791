//! The calls of a run: permits, offers, fences and retries (docs/reference/functions.md#calls).

use std::time::Duration;

use proto::steadfast::api::v1::FunctionRunStatus;
use text::cut;
use uuid::Uuid;

use super::answer::{Answer, Failure, Operation, Outcome};
use super::listed::ERROR_CHARS_MAX;
use super::sdk::Sdk;
use super::state::{CallPhase, ChangeKind, DISCOVERY, Running, Step};
use super::{attempts, close, request, steps, timeouts};
use crate::events::functions::json::{error_text, wrapped};
use crate::machine::{Effect, ExecutionState as _, FunctionCall, FunctionOffer};
use crate::values::formats::function_run::{Call, FailedAttempt};
use crate::values::formats::functions::request::Kind as Request;
use crate::values::formats::functions::{Acquire, Start};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

/// How long the server waits for the app.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(2 * 3600);
/// If the run has heard nothing by then, the server has lost the call.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(CALL_TIME_MAX.as_secs() + 60);
/// The seconds before each retry. The last one repeats.
const PAUSES: [u64; 10] = [1, 5, 30, 120, 300, 600, 1200, 2400, 3600, 7200];
/// The longest pause that the app can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(365 * 24 * 3600);
/// The grant of a throttle lasts for its period, but at least this long. A slow commit must not use it up.
const GRANT_TIME_MIN: Duration = Duration::from_secs(2);
/// A call that has lasted this long has reached its app, because an attempt to connect ends sooner.
const REACHED_AFTER: Duration = Duration::from_secs(7);
/// The shortest and the longest pause after a gateway error. In between, it is a quarter of the outage so far.
const GATEWAY_PAUSE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

fn stale() -> Rejection {
    Rejection::FailedPrecondition(
        "The call is stale: the run has ended, or the server has made the call again.".to_owned(),
    )
}

/// When the run looks at a call that has been running `since`, unless it gets an answer.
pub(super) fn looked_at_again(call: &Call, since: Timestamp) -> Timestamp {
    since.after(if call.unreachable_since > 0 { REACHED_AFTER } else { ANSWER_TIME_MAX })
}

/// The app is back, and works on a long step. So the run is no longer stuck.
fn note_reached(step: &mut Step<'_>) {
    let has_reached = |call: &&Call| {
        call.unreachable_since > 0
            && matches!(step.state.phase(call), CallPhase::Running(since) if since.after(REACHED_AFTER) <= step.time())
    };
    for call in Vec::from_iter(step.state.stored.calls.values().filter(has_reached).cloned()) {
        let is_own =
            |attempt: &&FailedAttempt| call.step_id == DISCOVERY || attempt.step_id == call.step_id;
        let last =
            step.state.stored.attempts.iter().rev().find(is_own).filter(|_| call.attempt > 0);
        let failure = last
            .map(|attempt| cut(&error_text(&attempt.error), ERROR_CHARS_MAX))
            .unwrap_or_default();
        step.change(ChangeKind::Call(Call { unreachable_since: 0, failure, ..call }));
    }
}

/// Notes that a call cannot reach its app, unless the run knows that.
pub(super) fn waits_for_app(step: &mut Step<'_>, step_id: &str, why: &str) {
    let state = &*step.state;
    let is_news = |call: &&Call| {
        call.unreachable_since == 0 && state.is_open() && !state.running.contains_key(step_id)
    };
    if let Some(call) = state.stored.calls.get(step_id).filter(is_news).cloned() {
        timeouts::credit_queue_time(step);
        let (unreachable_since, failure) = (step.time().0, cut(why, ERROR_CHARS_MAX));
        step.change(ChangeKind::Call(Call { unreachable_since, failure, ..call }));
    }
}

/// Moves each call on as far as it can go.
pub(super) fn advance(step: &mut Step<'_>) {
    note_reached(step);
    let (now, is_open) = (step.time(), step.state.is_open());
    let moves = |call: &&Call| match step.state.phase(call) {
        CallPhase::Running(since) => since.after(ANSWER_TIME_MAX) <= now,
        CallPhase::Due(at) => at <= now || !is_open,
        CallPhase::Permit | CallPhase::Offered => !is_open,
    };
    for call in Vec::from_iter(step.state.stored.calls.values().filter(moves).cloned()) {
        let running = step.state.running.remove(&call.step_id);
        if !step.state.stored.calls.contains_key(&call.step_id) {
            continue;
        } else if !step.state.is_open() {
            end(step, &call);
        } else if let Some(running) = running {
            fail(step, call, running.began, Failure::of_server("the app has not answered in time"));
        } else {
            offer(step, call);
        }
    }
}

/// The first call of a run with `cancelOn` needs one, too. The bus gives none if an event has already canceled the run.
fn needs_grant(start: &Start, is_first: bool) -> bool {
    start.has_concurrency_limit
        || is_first && (start.first_call_needs_grant || !start.cancel_on.is_empty())
}

fn offer(step: &mut Step<'_>, call: Call) {
    let (start, last_reservation) = (step.state.start(), step.state.stored.last_reservation);
    let is_fetch = step.state.open_step(&call.step_id).is_some_and(|step| step.fetch.is_some());
    let is_first = last_reservation == 0;
    if call.reservation == 0 && !is_fetch && needs_grant(start, is_first) {
        return acquire(step, call, is_first);
    }
    let offer = FunctionOffer {
        function_id: start.function_id.clone(),
        app: start.app.clone(),
        step_id: call.step_id.clone(),
        is_fetch,
        size: step.state.weight(),
    };
    step.state.offered.insert(call.step_id);
    step.effect(Effect::OfferFunctionCall(Box::new(offer)));
}

/// Asks the bus for a grant. The new reservation replaces the one that the call has.
fn acquire(step: &mut Step<'_>, call: Call, is_first: bool) {
    let reservation = step.state.stored.last_reservation + 1;
    step.change(Request::Acquire(Acquire { reservation, is_first, replaces: call.reservation }));
    step.change(ChangeKind::Call(Call { reservation, is_granted: false, ..call }));
}

pub(super) fn granted(step: &mut Step<'_>, reservation: u64) {
    let waiting = step
        .state
        .stored
        .calls
        .values()
        .find(|call| call.reservation == reservation && !call.is_granted);
    if let Some(call) = waiting.cloned() {
        timeouts::credit_queue_time(step);
        let turn = step.state.start().throttle_turn;
        let is_first = call.attempt == 0 && step.state.stored.started == 0;
        let grant_expires = match turn > 0 && is_first {
            true => step.time().0.saturating_add(turn).max(step.time().after(GRANT_TIME_MIN).0),
            false => 0,
        };
        // What has happened while it was queued is no reply to its step.
        let due = step.time().0;
        step.change(ChangeKind::Call(Call { is_granted: true, grant_expires, due, ..call }));
    }
}

/// Takes a call for its app. Returns `None` if the run's turn at the throttle has expired: the run then waits for a new turn, so that
/// the runs do not start together when their app comes back.
///
/// # Errors
/// The call is not ready, or another claim has it.
pub(super) fn claim(
    step: &mut Step<'_>,
    step_id: &str,
    token: Uuid,
    sdk: Sdk,
) -> Result<Option<FunctionCall>, Rejection> {
    let state = &*step.state;
    let is_late = state.timeout().is_some_and(|at| at <= step.time());
    let call = state
        .stored
        .calls
        .get(step_id)
        .filter(|_| state.is_open() && !is_late)
        .ok_or_else(stale)?;
    let has_permits =
        call.is_granted || !needs_grant(state.start(), state.stored.last_reservation == 0);
    let is_ready = match state.phase(call) {
        CallPhase::Offered => true,
        CallPhase::Running(_) => {
            state.running.get(step_id).is_some_and(|running| running.token == token)
        }
        // The run has left memory since its offer. In any other case, it offers the call again.
        CallPhase::Due(at) => at <= step.time() && has_permits,
        CallPhase::Permit => false,
    };
    if !is_ready {
        return Err(stale());
    }
    if (1..step.time().0).contains(&call.grant_expires) && state.started().is_none() {
        let call = call.clone();
        step.state.offered.remove(step_id);
        acquire(step, call, true);
        return Ok(None);
    }
    let made = request::make(state, call, token, sdk, step.time());
    // Otherwise the first answer records the start, and the call need not wait for a commit.
    if state.stored.started == 0
        && state.start().start_timeout.max(state.start().finish_timeout) > 0
    {
        step.change(ChangeKind::Started(step.time().0));
    }
    timeouts::credit_queue_time(step);
    step.state.offered.remove(step_id);
    let running = Running { token, began: step.time(), has_checkpoint: false, is_outdated: false };
    step.state.running.insert(step_id.to_owned(), running);
    Ok(Some(made))
}

fn with_token(step: &Step<'_>, token: Uuid) -> Result<(Call, Running), Rejection> {
    let (id, running) =
        step.state.running.iter().find(|(_, running)| running.token == token).ok_or_else(stale)?;
    Ok((step.state.stored.calls.get(id).ok_or_else(stale)?.clone(), running.clone()))
}

fn record_start(step: &mut Step<'_>, running: &Running) {
    if step.state.stored.started == 0 {
        step.change(ChangeKind::Started(running.began.0));
    }
}

/// # Errors
/// The call is stale.
pub(super) fn checkpoint(
    step: &mut Step<'_>,
    token: Uuid,
    operations: Vec<Operation>,
) -> Result<(), Rejection> {
    let (mut call, running) = with_token(step, token)?;
    if !step.state.is_open() {
        return Err(stale());
    }
    record_start(step, &running);
    let had_failed = !call.failure.is_empty();
    let results = operations.into_iter().filter(Operation::is_for_checkpoint).collect();
    if !steps::carry_out(step, &mut call, running.began, results, &Failure::default())
        .ended
        .is_empty()
    {
        step.state
            .running
            .entry(call.step_id.clone())
            .and_modify(|running| running.has_checkpoint = true);
        if had_failed {
            step.change(ChangeKind::Call(call));
        }
    }
    // The call would go on with further steps.
    close::if_timed_out(step);
    Ok(())
}

/// # Errors
/// The call is stale.
pub(super) fn answered(
    step: &mut Step<'_>,
    token: Uuid,
    Answer { outcome, version }: Answer,
) -> Result<(), Rejection> {
    let (mut call, running) = with_token(step, token)?;
    step.state.running.remove(&call.step_id);
    if !step.state.is_open() {
        return Ok(());
    }
    let is_excused = match &outcome {
        Outcome::Unreachable(_) => true,
        Outcome::GatewayError(_) => is_in_gateway_grace(step, &call),
        _ => false,
    };
    if is_excused {
        if step.state.stored.started == running.began.0 {
            // Its claim has recorded a start, but the app is not known to have got the call.
            step.change(ChangeKind::Started(0));
        }
    } else {
        record_start(step, &running);
    }
    if !matches!(outcome, Outcome::GatewayError(_)) {
        call.gateway_errors_since = 0;
    }
    if let (None, Some(version)) = (step.state.stored.version, version) {
        step.change(ChangeKind::Version(version));
    }
    match outcome {
        Outcome::Returned(output) => close::close(step, FunctionRunStatus::Completed, output),
        Outcome::Failed(failure) => fail(step, call, running.began, failure),
        Outcome::Fetched(response) => {
            steps::end_by_call(step, &call, wrapped("data", &response).into(), false);
            end(step, &call);
            steps::go_on_after(step, &[call.step_id]);
        }
        Outcome::Operations(operations, failure) => {
            let done = steps::carry_out(step, &mut call, running.began, operations, &failure);
            if step.state.is_open() {
                after_operations(step, call, &running, done);
            }
        }
        // The app has not got the call, so this was no attempt. The server paces its tries.
        Outcome::Unreachable(why) => waits_for_app(step, &call.step_id, &why),
        Outcome::GatewayError(failure) if is_excused => try_again(step, call, &failure),
        Outcome::GatewayError(failure) => fail(step, call, running.began, failure),
    }
    Ok(())
}

/// Whether a gateway error uses up no attempt. A step that outlasts the proxy's timeout gets one each time, so the grace has an end.
fn is_in_gateway_grace(step: &Step<'_>, call: &Call) -> bool {
    let since = Some(Timestamp(call.gateway_errors_since)).filter(|since| since.0 > 0);
    step.time().since(since.unwrap_or(step.time())) < step.env.limits.function_gateway_grace
}

/// The call has a pause of its own, because the other functions of the app may work.
fn try_again(step: &mut Step<'_>, call: Call, failure: &Failure) {
    let now = step.time();
    let or_now = |since: i64| if since > 0 { since } else { now.0 };
    let since = or_now(call.gateway_errors_since);
    let pause = (now.since(Timestamp(since)) / 4).clamp(GATEWAY_PAUSE.0, GATEWAY_PAUSE.1);
    let asked = failure.retry_after.map(|asked| asked.from(now).min(now.after(GATEWAY_PAUSE.1)));
    release(step, &call);
    step.change(ChangeKind::Call(Call {
        due: now.after(pause).max(asked.unwrap_or(now)).0,
        failure: cut(&error_text(&failure.error), ERROR_CHARS_MAX),
        unreachable_since: or_now(call.unreachable_since),
        gateway_errors_since: since,
        reservation: 0,
        is_granted: false,
        grant_expires: 0,
        ..call
    }));
}

/// Takes a checkpoint of a durable endpoint that still runs in the request of its client. At an operation that needs the server, the app
/// answers its client, and the server takes over.
///
/// # Errors
/// The run has ended, or the app was silent for so long that the server has taken over.
pub(super) fn inline_checkpoint(
    step: &mut Step<'_>,
    operations: Vec<Operation>,
) -> Result<(), Rejection> {
    // The app can only repeat its last checkpoint.
    if step.state.stored.has_request_ended {
        return Ok(());
    }
    let (now, state) = (step.time(), &*step.state);
    let is_inline = |call: &&Call| {
        call.is_inline && matches!(state.phase(call), CallPhase::Due(at) if at > now)
    };
    let call = state.stored.calls.get(DISCOVERY).filter(is_inline).filter(|_| state.is_open());
    // Its `due` is not when the app began to work.
    let mut call = Call { due: 0, ..call.ok_or_else(stale)?.clone() };
    let (began, goes_on) =
        (Timestamp(state.stored.started), operations.iter().all(|operation| operation.goes_on));
    let done = steps::carry_out(step, &mut call, began, operations, &Failure::default());
    if goes_on {
        step.change(ChangeKind::Call(inline(now)));
        return Ok(());
    }
    step.change(ChangeKind::RequestEnded(true));
    if step.state.is_open() {
        let running =
            Running { token: Uuid::nil(), began, has_checkpoint: true, is_outdated: false };
        after_operations(step, call, &running, done);
    }
    Ok(())
}

/// The call that goes on with a durable endpoint if its app reports nothing more after `now`.
pub(super) fn inline(now: Timestamp) -> Call {
    let due = now.after(CALL_TIME_MAX).0;
    Call { step_id: DISCOVERY.to_owned(), due, is_inline: true, ..Call::default() }
}

fn after_operations(step: &mut Step<'_>, call: Call, running: &Running, mut done: steps::Done) {
    let is_discovery = call.step_id == DISCOVERY;
    let has_moved =
        done.has_begun || !done.ended.is_empty() || running.has_checkpoint || running.is_outdated;
    let is_idle = step.state.open_steps().next().is_none();
    let failure = match done.failure.take() {
        None if step.state.open_step(&call.step_id).is_some() => {
            Some(Failure::of_server("the app has not run the step; its code may have changed"))
        }
        None if is_discovery && is_idle && !has_moved => {
            Some(Failure::of_server("the app has reported no new step, and no result"))
        }
        failure => failure,
    };
    if let Some(failure) = failure {
        return fail(step, call, running.began, failure);
    }
    end(step, &call);
    // Its step may have ended with a checkpoint.
    done.ended.extend((!is_discovery).then_some(call.step_id));
    if is_idle || running.is_outdated || done.wants_discovery && has_moved {
        steps::discover(step);
    } else {
        steps::go_on_after(step, &done.ended);
    }
}

/// An attempt has failed. Retries the call, or gives up.
fn fail(step: &mut Step<'_>, call: Call, began: Timestamp, failure: Failure) {
    let has_step = call.step_id != DISCOVERY;
    let is_last = failure.is_final || call.attempt + 1 >= step.state.start().attempts_max;
    let has_ended = has_step && step.state.open_step(&call.step_id).is_none();
    // The SDK throws the error of a step that has failed for good. That is no attempt of its own.
    let is_rethrown =
        is_last && call.attempt == 0 && !has_step && step.state.last_failed_step().is_some();
    if is_last && !has_ended && !is_rethrown {
        attempts::record(step, &call, began, &failure, 0);
    }
    if has_step && (is_last || has_ended) {
        steps::end_by_call(step, &call, wrapped("error", &failure.error).into(), true);
        // The function may never ask for this step again, and would then complete without its work.
        if failure.is_of_function && !has_ended {
            return close::close(step, FunctionRunStatus::Failed, failure.error);
        }
        end(step, &call);
        return steps::go_on_after(step, &[call.step_id]);
    }
    if is_last {
        return close::close(step, FunctionRunStatus::Failed, failure.error);
    }
    let due = retry_time(step, call.attempt, &failure).0;
    attempts::record(step, &call, began, &failure, due);
    release(step, &call);
    step.change(ChangeKind::Call(Call {
        step_id: call.step_id,
        attempt: call.attempt + 1,
        due,
        failure: cut(&error_text(&failure.error), ERROR_CHARS_MAX),
        failed_step: failure.step,
        gateway_errors_since: call.gateway_errors_since,
        ..Call::default()
    }));
}

fn retry_time(step: &mut Step<'_>, attempt: u32, failure: &Failure) -> Timestamp {
    let now = step.time();
    if let Some(asked) = failure.retry_after {
        return asked
            .from(now)
            .clamp(now.after(Duration::from_secs(PAUSES[0])), now.after(RETRY_AFTER_MAX));
    }
    let grown = Duration::from_secs(PAUSES[(attempt as usize).min(PAUSES.len() - 1)]);
    // Runs that have failed together should not all come back together.
    let jittered = grown.mul_f64(1.0 + step.now.fraction() / 10.0);
    now.after(step.env.limits.function_retry_interval.unwrap_or(jittered))
}

fn release(step: &mut Step<'_>, call: &Call) {
    if call.reservation > 0 {
        step.change(Request::Release(call.reservation));
    }
}

fn end(step: &mut Step<'_>, call: &Call) {
    release(step, call);
    step.state.offered.remove(&call.step_id);
    step.change(ChangeKind::CallEnded(call.step_id.clone()));
    // A call that is under way when its run closes keeps its permits until now, because the app still works on it.
    if !step.state.is_open() && step.state.stored.calls.is_empty() {
        step.change(Request::Closed(true));
    }
}
