//! Why a function run does not progress, or how it ended.

use prose::counted;
use proto::steadfast::api::v1::function_step::Kind as StepKind;
use proto::steadfast::api::v1::{Condition, Explanation, FunctionRunStatus, Level, Reason};

use super::around::Surroundings;
use super::words::{Words, say};
use super::{Finding, explanation, whole};
use crate::events::event_bus::read::Line;
use crate::events::function_run::{CallPhase, DISCOVERY, State};
use crate::events::functions::json::error_text;
use crate::machine::STUCK_AFTER;
use crate::values::formats::function_run::{Call, Closed, FunctionStep};
use crate::values::time::Timestamp;

/// So many calls and steps are looked at.
const SHOWN_MAX: usize = 5;

/// What the rules read of a run.
#[derive(Clone, Debug)]
pub struct FunctionRun {
    pub function_id: String,
    pub app: String,
    attempts_max: u32,
    closed: Option<Closed>,
    /// Each with the name of its step, if that is known. Those that have failed come first.
    calls: Vec<(Call, CallPhase, String)>,
    waits: Vec<FunctionStep>,
    open_count: usize,
    has_started: bool,
    is_endpoint: bool,
    timeout: Option<Timestamp>,
    cancel_on: Vec<String>,
}

impl FunctionRun {
    pub fn of(state: &State) -> Self {
        let (stored, start) = (&state.stored, state.start());
        let mut calls = Vec::from_iter(stored.calls.values());
        calls.sort_by_key(|call| call.failure.is_empty());
        let name = |call: &Call| {
            stored.steps.get(&call.step_id).map_or(&call.failed_step, |step| &step.name).clone()
        };
        let waits = state.open_steps().filter(|step| !stored.calls.contains_key(&step.id));
        Self {
            function_id: start.function_id.clone(),
            app: start.app.clone(),
            attempts_max: start.attempts_max,
            closed: stored.closed.clone(),
            calls: calls
                .into_iter()
                .take(SHOWN_MAX)
                .map(|call| (call.clone(), state.phase(call), name(call)))
                .collect(),
            waits: waits.take(SHOWN_MAX).cloned().collect(),
            open_count: state.open_steps().count(),
            has_started: state.started().is_some(),
            is_endpoint: stored.created.endpoint.is_some(),
            timeout: state.timeout(),
            cancel_on: start.cancel_on.iter().map(|on| on.event.clone()).collect(),
        }
    }

    /// The number of a claim that waits for a slot.
    pub fn waiting_claim(&self) -> Option<u64> {
        self.calls
            .iter()
            .find(|(_, phase, _)| *phase == CallPhase::Permit)
            .map(|(call, ..)| call.claim)
    }
}

/// `line` is where its waiting claim stands. `unreachable` is why the server cannot reach its app, if it cannot.
pub fn function_run(
    run: &FunctionRun,
    line: Option<&Line>,
    unreachable: Option<&str>,
    around: &Surroundings,
) -> Explanation {
    let end = run.closed.as_ref().map(|closed| ended(closed, run.is_endpoint));
    if let Some(found) = end.or_else(|| whole::refuses_writes(around)) {
        return explanation(vec![found]);
    }
    let calls = run
        .calls
        .iter()
        .map(|(call, phase, name)| of_call(run, (call, *phase, name), line, unreachable));
    let mut findings = Vec::from_iter(calls.chain(run.waits.iter().map(waiting)));
    findings.sort_by_key(super::urgency);
    if let Some(first) = findings.first_mut() {
        let parallel = (run.open_count > 1).then(|| {
            say(&format!("It has {} open at the same time.", counted(run.open_count, "step")))
        });
        let what = if run.has_started { "finished" } else { "started" };
        let timeout = run
            .timeout
            .map(|at| say(&format!("It is canceled unless it has {what} by ")).time(at).text("."));
        let cancels = run
            .cancel_on
            .iter()
            .take(SHOWN_MAX)
            .map(|event| say("An event ").code(event).text(" can cancel it."));
        first.evidence.extend(
            parallel.into_iter().chain(timeout).chain(cancels).map(|words| (Level::Info, words)),
        );
    }
    explanation(findings)
}

fn ended(closed: &Closed, is_endpoint: bool) -> Finding {
    let (at, error) = (Timestamp(closed.time), || error_text(&closed.output));
    let finding = match closed.status() {
        FunctionRunStatus::Failed => Finding::new(
            Condition::Failed,
            Reason::Failed,
            say("It has failed with ").code(error()).text(".").strong(),
        )
        .todo(say(match is_endpoint {
            true => "Fix the cause, and send the request again. Every step then runs again.",
            false => "Fix the cause, and run the function again with the same event. Every step then runs again.",
        })),
        FunctionRunStatus::Canceled => {
            let error = error();
            let reason = error.split_once("canceled: ").map_or(&*error, |(_, reason)| reason);
            Finding::new(
                Condition::Canceled,
                Reason::Canceled,
                say("It was canceled: ").strong().code(reason).text("."),
            )
        }
        _ => {
            Finding::new(Condition::Completed, Reason::Completed, say("It has completed.").strong())
        }
    };
    finding.since(at)
}

fn of_call(
    run: &FunctionRun,
    (call, phase, name): (&Call, CallPhase, &str),
    line: Option<&Line>,
    unreachable: Option<&str>,
) -> Finding {
    let subject = if name.is_empty() { say("The function") } else { say("The step ").code(name) };
    let own_try = (call.unreachable_since > 0).then_some(call.failure.as_str());
    match (phase, unreachable) {
        // The server tries with one call at a time, so this one may not have failed itself.
        (CallPhase::Offered, Some(why)) => cannot_reach(run, call, why),
        (CallPhase::Running(_), Some(why)) if own_try.is_some() => cannot_reach(run, call, why),
        _ if call.attempt > 0 && own_try.is_none() => fails(run, call, phase, subject),
        // The calls that hold the slots wait for the app, so a higher limit would not help.
        (CallPhase::Permit, Some(why)) => cannot_reach(run, call, why),
        (CallPhase::Permit, None) => held_back(line).since(Timestamp(call.due)),
        (CallPhase::Running(since), _) => {
            let what =
                if call.step_id == DISCOVERY { say("the function") } else { subject.inside() };
            let sentence = say("Nothing is wrong. ")
                .strong()
                .text("The app ")
                .code(&run.app)
                .text(" runs ")
                .words(what)
                .text(".");
            Finding::new(Condition::Running, Reason::FunctionRuns, sentence).since(since)
        }
        (CallPhase::Due(at), _) if call.is_inline => {
            let sentence = say("Nothing is wrong. ")
                .strong()
                .text("The app ")
                .code(&run.app)
                .text(" runs the endpoint in the request of its client.");
            let takeover = say("If the app reports nothing until ")
                .time(at)
                .text(", the server calls it to go on.");
            Finding::new(Condition::Running, Reason::FunctionRuns, sentence)
                .know(Level::Info, takeover)
        }
        (CallPhase::Due(at), _) if !run.has_started && own_try.is_none() => {
            let sentence = say("It starts at ").time(at).text(", the time of its event.").strong();
            Finding::new(Condition::Waiting, Reason::NotStartedYet, sentence)
        }
        (CallPhase::Due(_) | CallPhase::Offered, _) => {
            let sentence = say("It waits for its turn: ")
                .strong()
                .text("the server already makes as many calls to this function as it can.");
            Finding::new(Condition::Waiting, Reason::WaitsForTurn, sentence)
                .since(Timestamp(call.due))
        }
    }
}

fn cannot_reach(run: &FunctionRun, call: &Call, why: &str) -> Finding {
    let sentence = say("The server cannot reach the app ")
        .code(&run.app)
        .strong()
        .text(": ")
        .code(why)
        .text(".");
    Finding::new(Condition::Stuck, Reason::AppUnreachable, sentence)
        .know(
            Level::Info,
            say("The server tries again each second. These tries do not count as attempts."),
        )
        .todo(say("Start the app. If its address has changed, let it register again."))
        .since(Timestamp(call.due))
}

fn fails(run: &FunctionRun, call: &Call, phase: CallPhase, subject: Words) -> Finding {
    let condition = if call.attempt >= STUCK_AFTER.unsigned_abs() {
        Condition::Stuck
    } else {
        Condition::Retrying
    };
    let sentence = subject
        .text(format!(" has failed {}", counted(call.attempt as usize, "time")))
        .strong()
        .text(": ")
        .code(&call.failure)
        .text(".");
    let attempt = say(&format!("Attempt {} of {} ", call.attempt + 1, run.attempts_max));
    let next = match phase {
        CallPhase::Due(at) => attempt.text("begins at ").time(at).text("."),
        CallPhase::Running(_) => attempt.text("runs now."),
        CallPhase::Permit | CallPhase::Offered => attempt.text("waits for its turn."),
    };
    Finding::new(condition, Reason::FunctionFails, sentence)
        .know(Level::Info, next)
        .todo(say("Fix the cause and deploy the app. The next attempt uses the new code, and steps that have ended do not run again."))
}

fn held_back(line: Option<&Line>) -> Finding {
    let Some(Line { limit, is_rate, key, held, waiting, .. }) = line else {
        return Finding::new(
            Condition::Waiting,
            Reason::WaitsForTurn,
            say("It asks for a slot of its flow control.").strong(),
        );
    };
    let mut sentence = say("Its flow control holds it back: ").strong().code(limit);
    if !key.is_empty() {
        sentence = sentence.text(", for the key ").code(key);
    }
    let holders = (!is_rate).then(|| say(&format!("Slots in use: {held}.")));
    Finding::new(
        Condition::Waiting,
        if *is_rate { Reason::RateLimit } else { Reason::ConcurrencyLimit },
        sentence.text("."),
    )
    .know(Level::Info, holders)
    .know(Level::Info, say(&format!("Calls in this line: {waiting}.")))
    .todo(say("If this takes too long, raise the limit and let the app register again."))
}

fn waiting(step: &FunctionStep) -> Finding {
    let (subject, due) = (
        say("Nothing is wrong. ").strong().text("The step ").code(&step.name),
        Timestamp(step.due),
    );
    let (reason, sentence) = match step.kind() {
        StepKind::Sleep => (Reason::Sleeps, subject.text(" sleeps until ").time(due)),
        StepKind::WaitForSignal => {
            (Reason::WaitsForSignal, subject.text(" waits for the signal ").code(&step.target))
        }
        StepKind::Invoke => {
            (Reason::WaitsForChild, subject.text(" waits for a run of ").code(&step.target))
        }
        _ => (Reason::WaitsForEvent, subject.text(" waits for an event ").code(&step.target)),
    };
    let condition = (!step.condition.is_empty())
        .then(|| say("The event must match ").code(&step.condition).text("."));
    let timeout = (step.due > 0 && reason != Reason::Sleeps)
        .then(|| say("It waits no longer than until ").time(due).text("."));
    Finding::new(Condition::Waiting, reason, sentence.text("."))
        .know(Level::Info, condition)
        .know(Level::Info, timeout)
        .todo(say("Nothing, unless this takes longer than you expect."))
        .since(Timestamp(step.begin_time))
}
