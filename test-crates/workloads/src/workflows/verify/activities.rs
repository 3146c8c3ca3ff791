//! Checks the activities in a history.

use std::collections::BTreeMap;

use client::payload;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;

use super::status_after;
use crate::workflows::ledger::{Attempt, Ledger, Outcome};

/// An activity in the history.
#[derive(Debug, Default)]
struct Recorded {
    attempt: i32,
    nonce: Option<String>,
    timed_out: bool,
    maximum_attempts: i32,
    /// Whether the run was terminated.
    cut_off: bool,
}

/// Compares the activities in a history with the attempts and reports of the workers.
pub(super) fn check(ledger: &Ledger, run_id: &str, events: &[HistoryEvent]) -> Vec<String> {
    let cut_off = events.last().map(status_after) == Some(Status::Terminated);
    let mut ids = BTreeMap::new();
    let mut recorded: BTreeMap<String, Recorded> = BTreeMap::new();
    let mut record =
        |scheduled: i64, ids: &BTreeMap<i64, String>, change: &dyn Fn(&mut Recorded)| {
            if let Some(id) = ids.get(&scheduled) {
                change(recorded.entry(id.clone()).or_default());
            }
        };
    for event in events {
        match &event.attributes {
            Some(A::ActivityTaskScheduledEventAttributes(a)) => {
                ids.insert(event.event_id, a.activity_id.clone());
                let max = a.retry_policy.as_ref().map_or(0, |policy| policy.maximum_attempts);
                record(event.event_id, &ids, &|recorded| {
                    recorded.maximum_attempts = max;
                    recorded.cut_off = cut_off;
                });
            }
            Some(A::ActivityTaskStartedEventAttributes(a)) => {
                record(a.scheduled_event_id, &ids, &|recorded| recorded.attempt = a.attempt);
            }
            Some(A::ActivityTaskCompletedEventAttributes(a)) => {
                let nonce = payload::to_json::<String>(a.result.as_ref());
                record(a.scheduled_event_id, &ids, &|recorded| recorded.nonce.clone_from(&nonce));
            }
            Some(A::ActivityTaskTimedOutEventAttributes(a)) => {
                record(a.scheduled_event_id, &ids, &|recorded| recorded.timed_out = true);
            }
            _ => {}
        }
    }
    let mut problems = Vec::new();
    for (id, recorded) in &recorded {
        let attempts = ledger.activities.get(&(run_id.to_owned(), id.clone()));
        let found = check_activity(recorded, attempts.map_or(&[][..], Vec::as_slice));
        problems.extend(found.into_iter().map(|text| format!("activity {id}: {text}")));
    }
    problems
}

fn check_activity(recorded: &Recorded, attempts: &[Attempt]) -> Vec<String> {
    let mut problems = Vec::new();
    let with = |outcome| attempts.iter().filter(move |attempt| attempt.outcome == outcome);
    let completed: Vec<&Attempt> = with(Outcome::Completed).collect();
    if completed.len() > 1 {
        problems.push(format!("{} completions were acknowledged", completed.len()));
    }
    for attempt in &completed {
        if recorded.nonce.as_ref() != Some(&attempt.nonce) {
            problems.push(format!("the completion of attempt {} is lost", attempt.attempt));
        }
    }
    if let Some(nonce) = &recorded.nonce {
        match attempts.iter().find(|attempt| attempt.nonce == *nonce) {
            None => problems.push(String::from("its result is not from any worker")),
            Some(attempt) if attempt.attempt != recorded.attempt && !attempt.by_id => problems
                .push(format!(
                    "attempt {} gave the result, but the history says {}",
                    attempt.attempt, recorded.attempt
                )),
            Some(_) => {}
        }
    } else if recorded.cut_off && !recorded.timed_out {
        // The termination came before its end, and the history does not show its attempts.
        if recorded.maximum_attempts == 1 && attempts.len() > 1 {
            problems.push(format!("it was handed out {} times", attempts.len()));
        }
        return problems;
    } else if recorded.maximum_attempts != 1 {
        problems.push(String::from("it can be retried, but did not complete"));
    } else if !recorded.timed_out {
        problems.push(String::from("it neither completed nor timed out"));
    }
    for failed in with(Outcome::Failed).filter(|failed| failed.attempt >= recorded.attempt) {
        problems.push(format!("the failure of attempt {} is lost", failed.attempt));
    }
    if attempts.iter().any(|attempt| attempt.attempt > recorded.attempt) {
        problems.push(format!("the history has {} attempts", recorded.attempt));
    }
    if recorded.maximum_attempts == 1 && attempts.len() > 1 {
        problems.push(format!("it was handed out {} times", attempts.len()));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(number: i32, nonce: &str, outcome: Outcome) -> Attempt {
        Attempt {
            attempt: number,
            nonce: nonce.to_owned(),
            outcome,
            by_id: false,
            heartbeat: None,
            heartbeat_unknown: false,
        }
    }

    fn recorded(attempt: i32, nonce: Option<&str>) -> Recorded {
        Recorded { attempt, nonce: nonce.map(str::to_owned), ..Recorded::default() }
    }

    #[test]
    fn an_acknowledged_completion_is_the_result() {
        let attempts = [attempt(1, "x", Outcome::Failed), attempt(2, "y", Outcome::Completed)];
        assert_eq!(check_activity(&recorded(2, Some("y")), &attempts), Vec::<String>::new());
        assert_eq!(
            check_activity(&recorded(1, Some("x")), &attempts),
            [
                "the completion of attempt 2 is lost",
                "the failure of attempt 1 is lost",
                "the history has 1 attempts"
            ]
        );
        assert_eq!(
            check_activity(&recorded(2, Some("z")), &attempts),
            ["the completion of attempt 2 is lost", "its result is not from any worker"]
        );
    }

    #[test]
    fn maximum_attempts_1_means_at_most_once() {
        let once = Recorded { maximum_attempts: 1, timed_out: true, ..recorded(1, None) };
        assert_eq!(
            check_activity(&once, &[attempt(1, "x", Outcome::Unknown)]),
            Vec::<String>::new()
        );
        let twice = [attempt(1, "x", Outcome::Unknown), attempt(1, "y", Outcome::Unknown)];
        assert_eq!(check_activity(&once, &twice), ["it was handed out 2 times"]);
    }
}
