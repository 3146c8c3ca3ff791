//! The attempts of an activity, or of a step of the small SDK: failures in a row that differ only in ids are one line.

use std::collections::HashMap;

use crate::kit::component::execution_failure::{stack_trace, title};
use crate::kit::component::{condition, count, icon};
use crate::kit::payloads::AnyMessage;
use crate::kit::view::View;
use crate::kit::words::{number, span_text, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{ActivityAttempt, Condition, ListActivityAttemptsRequest};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use sdk_failures::step::{Attempt, State};

use super::steps::{Kind, Row, Step};
use super::target::Target;

/// This many activities of a page are asked for their attempts. The others show their last one.
const ACTIVITIES_MAX: usize = 20;

/// A step shows its latest attempts: at most this many, and fewer once the failures on the page have this many bytes.
const OF_STEP_MAX: usize = 100;
const FAILURES_ROOM: usize = 30_000;
/// No failure takes more of a page.
const FAILURE_BYTES_MAX: usize = 5_000;

/// By [`key`].
pub(crate) type Attempts = HashMap<(i64, String), Vec<ActivityAttempt>>;

/// An activity that began before the events that were read has only its id, and a step only its event.
pub(super) fn key(step: &Step<'_>) -> (i64, String) {
    (step.event_id, step.id.to_owned())
}

/// Reads the attempts of the activities that did not succeed at once.
pub(crate) async fn read(view: &View, target: &Target, rows: &[Row<'_>]) -> Attempts {
    let steps = rows.iter().filter_map(Row::one);
    let retried = steps
        .filter(|step| step.kind == Kind::Activity && (step.attempt > 1 || step.failure.is_some()));
    let calls = retried.take(ACTIVITIES_MAX).map(|step| async move {
        (key(step), of_activity(view, target.execution(), step.id).await)
    });
    let mut attempts: Attempts = futures_util::future::join_all(calls).await.into_iter().collect();
    decode(view, attempts.values_mut()).await;
    attempts.extend(of_steps(rows));
    attempts
}

/// The attempts of the steps that did not succeed at once. Those that have not succeeded at all come first.
fn of_steps(rows: &[Row<'_>]) -> Attempts {
    let steps =
        rows.iter().filter_map(Row::one).filter(|step| step.attempt > 1 || step.failure.is_some());
    let mut steps: Vec<_> =
        steps.filter_map(|step| Some((step, step.recorded.as_ref()?))).collect();
    steps.sort_by_key(|(step, _)| step.condition == Condition::Completed);
    let mut room = FAILURES_ROOM;
    let steps = steps.into_iter().take(ACTIVITIES_MAX);
    steps.map(|(step, recorded)| (key(step), latest(&recorded.attempts, &mut room))).collect()
}

fn latest(attempts: &[Attempt<'_>], room: &mut usize) -> Vec<ActivityAttempt> {
    let mut shown: Vec<ActivityAttempt> = Vec::new();
    let mut later = None;
    // A step that is canceled between two attempts has a marker, but no attempt.
    let has_run = |it: &&Attempt<'_>| it.state != State::Canceled || it.started < it.ended;
    for attempt in attempts.iter().rev().filter(has_run).take(OF_STEP_MAX) {
        if let Some(failure) = attempt.failure.filter(|failure| Some(*failure) != later) {
            if *room == 0 && later.is_some() {
                break;
            }
            *room = room.saturating_sub(
                (failure.message.len() + failure.stack_trace.len()).min(FAILURE_BYTES_MAX),
            );
            later = Some(failure);
        }
        shown.push(of_marker(attempt));
    }
    shown.reverse();
    find_equal(&mut shown);
    shown
}

fn of_marker(attempt: &Attempt<'_>) -> ActivityAttempt {
    let wire = |millis: i64| proto::Timestamp {
        seconds: millis / 1000,
        nanos: (millis % 1000) as i32 * 1_000_000,
    };
    let failure = match attempt.state {
        State::Running | State::Completed => None,
        State::Retrying | State::Failed => Some(attempt.failure.cloned().unwrap_or_default()),
        State::Canceled => {
            let failure_info = Some(FailureInfo::CanceledFailureInfo(Default::default()));
            Some(Failure { failure_info, ..Failure::default() })
        }
    };
    ActivityAttempt {
        attempt: attempt.number,
        started_time: Some(wire(attempt.started)),
        ended_time: (attempt.state != State::Running).then(|| wire(attempt.ended)),
        failure,
        ..ActivityAttempt::default()
    }
}

/// Decodes the attempts of some activities.
pub(crate) async fn decode(
    view: &View,
    activities: impl Iterator<Item = &mut Vec<ActivityAttempt>>,
) {
    if !view.has_codec() {
        return;
    }
    let mut activities: Vec<_> = activities.collect();
    let attempts = activities.iter_mut().flat_map(|attempts| attempts.iter_mut());
    view.decode(attempts.map(|attempt| attempt as &mut dyn AnyMessage)).await;
    activities.into_iter().for_each(|attempts| find_equal(attempts));
}

/// Encryption makes equal failures different, so the server cannot see that they are equal.
fn find_equal(attempts: &mut [ActivityAttempt]) {
    let mut last = None;
    for attempt in attempts {
        attempt.same_failure |= attempt.failure.is_some() && attempt.failure == last;
        if !attempt.same_failure {
            last.clone_from(&attempt.failure);
        }
    }
}

/// The attempts of one activity. One without a workflow has only the run id of `execution`.
pub(crate) async fn of_activity(
    view: &View,
    execution: WorkflowExecution,
    activity_id: &str,
) -> Vec<ActivityAttempt> {
    let request = ListActivityAttemptsRequest {
        namespace: view.namespace.clone(),
        workflow_id: execution.workflow_id,
        run_id: execution.run_id,
        activity_id: activity_id.to_owned(),
        ..ListActivityAttemptsRequest::default()
    };
    view.call(request).await.map(|found| found.attempts).unwrap_or_default()
}

/// Attempts in a row that ended alike.
pub(crate) struct Alike<'a> {
    pub(crate) first: &'a ActivityAttempt,
    pub(crate) last: &'a ActivityAttempt,
    pub(crate) count: usize,
    /// That of the last one.
    failure: Option<&'a Failure>,
    /// The attempts count from 1 again here.
    follows_reset: bool,
    took: (std::time::Duration, std::time::Duration),
}

pub(crate) fn took(attempt: &ActivityAttempt) -> Option<std::time::Duration> {
    let (start, end) = (time(attempt.started_time.as_ref())?, time(attempt.ended_time.as_ref())?);
    std::time::Duration::try_from(end.duration_since(start)).ok()
}

pub(crate) fn fold(attempts: &[ActivityAttempt]) -> Vec<Alike<'_>> {
    let mut lines: Vec<Alike<'_>> = Vec::new();
    for attempt in attempts {
        let span = took(attempt).unwrap_or_default();
        let follows_reset = lines.last().is_some_and(|line| attempt.attempt <= line.last.attempt);
        // The server leaves out a failure that is the same as the one before.
        let same = lines.last().filter(|_| attempt.same_failure).and_then(|line| line.failure);
        let failure = same.or(attempt.failure.as_ref());
        let is_alike = |line: &&mut Alike<'_>| {
            attempt.same_failure || line.failure.zip(failure).is_some_and(has_one_form)
        };
        match lines.last_mut().filter(is_alike).filter(|_| !follows_reset) {
            Some(line) => {
                line.failure = failure;
                line.last = attempt;
                line.count += 1;
                line.took = (line.took.0.min(span), line.took.1.max(span));
            }
            None => lines.push(Alike {
                first: attempt,
                last: attempt,
                count: 1,
                failure,
                follows_reset,
                took: (span, span),
            }),
        }
    }
    lines
}

/// Whether two failures differ only in ids and addresses, by the rule that groups problems.
fn has_one_form((one, other): (&Failure, &Failure)) -> bool {
    sdk_failures::failure::group(one) == sdk_failures::failure::group(other)
}

/// The table of attempts. `next` is the number and the time of the one that comes next.
pub(crate) fn table(
    view: &View,
    attempts: &[ActivityAttempt],
    next: Option<(i32, Timestamp)>,
) -> Html {
    let when =
        |attempt: &ActivityAttempt| time(attempt.started_time.as_ref()).map(|time| view.when(time));
    html! {
        table.cards {
            thead { tr { th { "Attempt" } th { "When" } th { "Took" } th { "Outcome" } } }
            tbody {
                @for line in fold(attempts) {
                    @if line.follows_reset {
                        tr { td.all.soft colspan="4" { "Retried by hand: attempts count from 1 again." } }
                    }
                    tr {
                        td.nw data-l=(if line.count == 1 { "Attempt" } else { "Attempts" }) {
                            (line.first.attempt)
                            @if line.count > 1 { " to " (line.last.attempt) }
                        }
                        td.nw {
                            @if let Some(first) = when(line.first) { (first) }
                            @if line.count > 1 { @if let Some(last) = when(line.last) { " to " (last) } }
                        }
                        td.nw data-l="took" {
                            @if took(line.first).is_some() {
                                @let (least, most) = (span_text(line.took.0), span_text(line.took.1));
                                @if least == most { (least) } @else { (least) " to " (most) }
                            }
                        }
                        td.all { (outcome(&line)) }
                    }
                }
                @if let Some((attempt, next)) = next {
                    tr {
                        td data-l="Attempt" { (attempt) }
                        td.nw { (view.when(next)) }
                        td {}
                        td { span.st.is-warn { (icon("s-retry")) (count::until(view, next)) } }
                    }
                }
            }
        }
    }
}

fn outcome(line: &Alike<'_>) -> Html {
    let (attempt, count) = (line.first, line.count);
    match line.failure.map(sdk_failures::failure::origin) {
        Some(failure) => html! {
            (title(failure))
            @if count > 1 { " " span.soft { "same error " (number(count as i64)) " times" } }
            @if !attempt.worker_identity.is_empty() { " " span.soft { "on " (attempt.worker_identity) } }
            (stack_trace(failure))
        },
        None if attempt.ended_time.is_some() => condition::shown(Condition::Completed),
        None => html! {
            (condition::shown(Condition::Running))
            @if !attempt.worker_identity.is_empty() { " on " code { (attempt.worker_identity) } }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_that_are_equal_when_decoded_are_found() {
        let mut attempts = ["a", "a", "a", "b", "a"].map(|text| ActivityAttempt {
            failure: Some(Failure { message: text.to_owned(), ..Default::default() }),
            ..Default::default()
        });
        find_equal(&mut attempts);
        let same = attempts.map(|attempt| attempt.same_failure);
        assert_eq!(same, [false, true, true, false, false]);
    }

    #[test]
    fn a_step_shows_as_many_of_its_latest_attempts_as_fit() {
        let failure = |number: usize| Failure {
            message: "e".repeat(number % 7 + 1),
            stack_trace: "x".repeat(9000),
            ..Default::default()
        };
        let failures: Vec<_> = (0..200).map(failure).collect();
        let shown = |failure_of: fn(usize) -> usize| {
            let attempt = |index: usize| Attempt {
                number: index as i32 + 1,
                state: State::Retrying,
                started: 0,
                ended: 0,
                failure: Some(&failures[failure_of(index)]),
                result: &[],
                event_id: 0,
            };
            let mut room = FAILURES_ROOM;
            let shown = latest(&Vec::from_iter((0..200).map(attempt)), &mut room);
            (shown[0].attempt, fold(&shown).len())
        };
        assert_eq!((shown(|_| 0), shown(|index| index)), ((101, 1), (195, 6)));
    }

    #[test]
    fn equal_failures_in_a_row_are_one_line() {
        let attempt =
            |attempt, same_failure| ActivityAttempt { attempt, same_failure, ..Default::default() };
        let attempts = [
            attempt(1, false),
            attempt(2, false),
            attempt(3, true),
            attempt(4, true),
            attempt(5, false),
        ];
        let lines: Vec<_> = fold(&attempts)
            .iter()
            .map(|line| (line.first.attempt, line.last.attempt, line.count))
            .collect();
        assert_eq!(lines, [(1, 1, 1), (2, 4, 3), (5, 5, 1)]);
    }

    #[test]
    fn failures_that_differ_only_in_an_id_are_one_line() {
        let attempts =
            [(1, "request 48213907 failed"), (2, "request 77001234 failed"), (3, "timeout")].map(
                |(attempt, text)| {
                    let failure = Some(Failure { message: text.to_owned(), ..Default::default() });
                    ActivityAttempt { attempt, failure, ..Default::default() }
                },
            );
        assert_eq!(Vec::from_iter(fold(&attempts).iter().map(|line| line.count)), [2, 1]);
    }

    #[test]
    fn a_reset_begins_a_new_line_with_the_same_failure() {
        let mut attempts = [1, 2, 3, 1, 2].map(|attempt| ActivityAttempt {
            attempt,
            same_failure: true,
            ..Default::default()
        });
        (attempts[0].same_failure, attempts[0].failure) = (false, Some(Failure::default()));
        let lines: Vec<_> = fold(&attempts)
            .iter()
            .map(|line| (line.count, line.follows_reset, line.failure.is_some()))
            .collect();
        assert_eq!(lines, [(3, false, true), (2, true, true)]);
    }
}
