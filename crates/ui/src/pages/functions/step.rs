//! The steps of a run as its timeline has them, and what one shows when it is opened.

use crate::kit::component::count::until;
use crate::kit::component::{icon, name};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{span_between, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::function_step::Kind;
use proto::steadfast::api::v1::{Condition, FunctionAttempt, FunctionRun, FunctionStep};

use super::data::{Data, unwrapped};

/// From this many failed attempts on, a step is stuck.
const STUCK_AFTER: u32 = 5;

/// The steps of a run. The attempts that belong to none of them make further ones: the step that still fails, and the code between the
/// steps, whose id is empty.
pub(super) fn all(run: &FunctionRun) -> Vec<FunctionStep> {
    let mut further: Vec<FunctionStep> = Vec::new();
    for attempt in &run.attempts {
        if further.last().is_none_or(|step| step.id != attempt.step_id) {
            let name =
                if attempt.step_id.is_empty() { "Function code" } else { &attempt.step_name };
            let (id, name) = (attempt.step_id.clone(), name.to_owned());
            further.push(FunctionStep {
                id,
                name,
                kind: Kind::Run.into(),
                begin_time: attempt.begin_time,
                ..FunctionStep::default()
            });
        }
        let Some(step) = further.last_mut() else { continue };
        // Its attempts are over if the run has got further since.
        let is_over = run
            .steps
            .iter()
            .any(|later| time(later.begin_time.as_ref()) >= time(attempt.end_time.as_ref()));
        step.has_failed = attempt.retry_time.is_none();
        step.end_time =
            attempt.end_time.filter(|_| step.has_failed || is_over || run.error.is_empty());
        step.failed_attempts = attempt.attempt;
        step.attempts.push(attempt.clone());
    }
    run.steps.iter().cloned().chain(further).collect()
}

pub(super) fn condition(run: &FunctionRun, step: &FunctionStep) -> Condition {
    match step.kind() {
        _ if step.has_failed => Condition::Failed,
        _ if step.end_time.is_some() => Condition::Completed,
        _ if run.close_time.is_some() => Condition::Canceled,
        _ if run.is_stuck
            && (step.failed_attempts >= STUCK_AFTER
                || step.id == run.awaited_step_id && !step.id.is_empty()) =>
        {
            Condition::Stuck
        }
        _ if step.failed_attempts > 0 => Condition::Retrying,
        Kind::Run | Kind::Fetch => Condition::Running,
        _ => Condition::Waiting,
    }
}

/// When the next attempt of a step that fails is due.
pub(super) fn next_attempt(run: &FunctionRun, step: &FunctionStep) -> Option<Timestamp> {
    time(step.attempts.last()?.retry_time.as_ref())
        .filter(|_| step.end_time.is_none() && run.close_time.is_none())
}

pub(super) fn anchor(step: &FunctionStep) -> String {
    format!("step-{}", step.id)
}

pub(super) fn detail(view: &View, data: &Data<'_>, run: &FunctionRun, step: &FunctionStep) -> Html {
    let is_open = step.end_time.is_none() && run.close_time.is_none();
    let rerun =
        Values::of([("step", &*step.id)]).after(&view.link(["function-runs", &run.id, "rerun"]));
    let result = unwrapped(&step.result_json);
    html! {
        p {
            @if step.is_kept {
                "Its result is that of " a href=(view.link(["function-runs", &run.rerun_of])) { "the earlier run" } ". "
            } @else if let Some(began) = time(step.begin_time.as_ref()) { "Began " (view.when(began)) ". " }
            (purpose(view, step))
            @if let Some(due) = time(step.due_time.as_ref()).filter(|_| is_open) {
                (if step.kind() == Kind::Sleep { "It ends " } else { "It times out " }) (until(view, due)) "."
            }
        }
        @if !step.attempts.is_empty() {
            (attempts(view, data, step, next_attempt(run, step)))
        } @else if step.has_failed {
            (data.error(result, true))
        }
        @if !result.is_empty() && !step.has_failed && step.kind() != Kind::Sleep { (data.figure("Result", &step.id, result)) }
        @if !run.is_endpoint && !step.id.is_empty() { p.row { a.btn href=(rerun) { "Rerun from this step…" } } }
    }
}

/// What a step waits for, with a link to what has ended the wait.
fn purpose(view: &View, step: &FunctionStep) -> Html {
    let (verb, link) = match step.kind() {
        Kind::Unspecified | Kind::Run | Kind::Sleep => return html! {},
        Kind::WaitForEvent if step.source_id.is_empty() => {
            ("Waits for", Values::of([("name", &*step.target)]).after(&view.link(["events"])))
        }
        Kind::WaitForEvent => ("Received", view.link(["events", &step.source_id])),
        Kind::WaitForSignal => ("Waits for the signal", String::new()),
        Kind::Invoke if !step.source_id.is_empty() => {
            ("Invokes", view.link(["function-runs", &step.source_id]))
        }
        Kind::Invoke if !step.event_id.is_empty() => {
            ("Invokes", view.link(["events", &step.event_id]))
        }
        Kind::Invoke => ("Invokes", view.link(["functions", &step.target])),
        Kind::Fetch => ("Fetches from", String::new()),
    };
    let target = name::shown(&step.target, 100);
    html! {
        (verb) " " @if link.is_empty() { (target) } @else { a href=(link) { (target) } }
        @if !step.condition.is_empty() { ", if " code { (text::cut(&step.condition, 300)) } } ". "
    }
}

/// Attempts in a row whose errors differ only in ids and addresses are one line. The latest comes first.
fn attempts(view: &View, data: &Data<'_>, step: &FunctionStep, next: Option<Timestamp>) -> Html {
    let form = |attempt: &FunctionAttempt| text::fingerprint(&attempt.error_json);
    let lines = Vec::from_iter(
        step.attempts.chunk_by(|one, next| form(one) == form(next) && one.attempt < next.attempt),
    );
    let began = |attempt: &FunctionAttempt| time(attempt.begin_time.as_ref());
    html! {
        table.cards {
            thead { tr { th { "Attempt" } th { "When" } th { "Took" } th { "Outcome" } } }
            tbody {
                @if let Some(next) = next {
                    tr {
                        td data-l="Attempt" { (step.attempts.last().map_or(1, |last| last.attempt + 1)) }
                        td.nw { (view.when(next)) }
                        td {}
                        td { span.st.is-warn { (icon("s-retry")) (until(view, next)) } }
                    }
                }
                @for (index, (first, last)) in lines.iter().rev().filter_map(|line| line.first().zip(line.last())).enumerate() {
                    @let is_one = first.attempt == last.attempt;
                    tr {
                        td.nw data-l=(if is_one { "Attempt" } else { "Attempts" }) { (first.attempt) @if !is_one { " to " (last.attempt) } }
                        td.nw {
                            @if let Some(at) = began(first) { (view.when(at)) }
                            @if let Some(at) = began(last).filter(|_| !is_one) { " to " (view.when(at)) }
                        }
                        td.nw data-l="took" { @if let Some((from, to)) = began(last).zip(time(last.end_time.as_ref())) { (span_between(from, to)) } }
                        td.all { (data.error(&last.error_json, index == 0)) }
                    }
                }
            }
        }
    }
}
