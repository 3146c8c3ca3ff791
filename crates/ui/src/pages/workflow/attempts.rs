//! The attempts of an activity: equal failures in a row are one line.

use std::collections::HashMap;

use jiff::Timestamp;
use maud::{Markup, html};
use proto::steadfast::api::v1::{ActivityAttempt, Condition, ListActivityAttemptsRequest};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::failure::v1::Failure;
use ui_kit::component::execution_failure::{stack_trace, title};
use ui_kit::component::{condition, count, icon};
use ui_kit::payloads::AnyMessage;
use ui_kit::view::View;
use ui_kit::words::{number, span_text, time};

use super::steps::{Kind, Row};
use super::target::Target;

/// So many activities of a page are asked for their attempts. The others show their last one.
const ACTIVITIES_MAX: usize = 20;

/// By the id of the activity.
pub(crate) type Attempts = HashMap<String, Vec<ActivityAttempt>>;

/// Reads the attempts of the activities that did not succeed at once.
pub(crate) async fn read(view: &View, target: &Target, rows: &[Row<'_>]) -> Attempts {
    let steps = rows.iter().filter_map(Row::one);
    let retried = steps
        .filter(|step| step.kind == Kind::Activity && (step.attempt > 1 || step.failure.is_some()));
    let calls = retried.take(ACTIVITIES_MAX).map(|step| async move {
        (step.id.to_owned(), of_activity(view, target.execution(), step.id).await)
    });
    let mut attempts: Attempts = futures_util::future::join_all(calls).await.into_iter().collect();
    decode(view, attempts.values_mut()).await;
    attempts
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
        match lines.last_mut().filter(|_| attempt.same_failure && !follows_reset) {
            Some(line) => {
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

/// The table of attempts. `next` is the number and the time of the one that comes next.
pub(crate) fn table(
    view: &View,
    attempts: &[ActivityAttempt],
    next: Option<(i32, Timestamp)>,
) -> Markup {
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

fn outcome(line: &Alike<'_>) -> Markup {
    let (attempt, count) = (line.first, line.count);
    match line.failure.map(sdks::failure::origin) {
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
