//! docs/guides/failed-workflows.md

use proto::temporal::api::common::v1::{ActivityType, WorkflowType};
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::history::v1::*;

use super::{Cut, Plan, Risk, Steps};

/// A history in words: `task` completes a workflow task, `+a` begins the activity `a` and `*a` a child, `a.` and `a!` complete and
/// fail it, and `fail` and `timeout` end the run.
fn history(words: &str) -> Steps {
    let (mut steps, mut begun) = (Steps::default(), Vec::<(i64, &str)>::new());
    for (event_id, word) in (2..).zip(words.split(' ')) {
        let (head, name) = (&word[..word.len() - 1], word[1..].to_owned());
        let (first, is_child) = begun
            .iter()
            .rfind(|(_, it)| it[1..] == *head)
            .map_or((0, false), |(id, it)| (*id, it.starts_with('*')));
        let attributes = match (word, word.chars().last().unwrap()) {
            ("task", _) => A::WorkflowTaskCompletedEventAttributes(Default::default()),
            ("fail", _) => A::WorkflowExecutionFailedEventAttributes(Default::default()),
            ("timeout", _) => A::WorkflowExecutionTimedOutEventAttributes(Default::default()),
            (_, '!') if is_child => A::ChildWorkflowExecutionFailedEventAttributes(
                ChildWorkflowExecutionFailedEventAttributes {
                    initiated_event_id: first,
                    ..Default::default()
                },
            ),
            (_, '!') => A::ActivityTaskFailedEventAttributes(ActivityTaskFailedEventAttributes {
                scheduled_event_id: first,
                ..Default::default()
            }),
            (_, '.') => {
                A::ActivityTaskCompletedEventAttributes(ActivityTaskCompletedEventAttributes {
                    scheduled_event_id: first,
                    ..Default::default()
                })
            }
            _ if word.starts_with('*') => A::StartChildWorkflowExecutionInitiatedEventAttributes(
                StartChildWorkflowExecutionInitiatedEventAttributes {
                    workflow_type: Some(WorkflowType { name }),
                    ..Default::default()
                },
            ),
            _ => A::ActivityTaskScheduledEventAttributes(ActivityTaskScheduledEventAttributes {
                activity_type: Some(ActivityType { name }),
                ..Default::default()
            }),
        };
        begun.extend(word.starts_with(['+', '*']).then_some((event_id, word)));
        steps.add(HistoryEvent { event_id, attributes: Some(attributes), ..Default::default() });
    }
    steps
}

fn repeated(plan: &Plan) -> String {
    Vec::from_iter(plan.repeated.iter().map(|step| &*step.name)).join(" ")
}

#[test]
fn only_what_has_not_succeeded_runs_again() {
    for (words, cut, again) in [
        ("task +a a. task +b b! task fail", Cut::BeforeTask(5), "b"),
        ("task +a a! task +a a! task fail", Cut::BeforeTask(5), "a"),
        ("task +a a! task +b b. task +c c! task fail", Cut::BeforeTask(8), "c"),
        ("task +a +b a! b! task fail", Cut::BeforeTask(2), "a b"),
        ("task +a +b b! a. task fail", Cut::AfterEvent(4), "b"),
        ("task +a +b a. task +c c. b! task fail", Cut::AfterEvent(7), "b"),
        ("task +a +b a. task *c c! b. task fail", Cut::BeforeTask(6), "c"),
        ("task +a a. task fail", Cut::BeforeTask(5), ""),
        ("task +a a. task +b task fail", Cut::BeforeTask(5), "b"),
        ("task +a +b a. task fail", Cut::BeforeTask(6), "b"),
        ("task +a +b a. timeout", Cut::AfterEvent(4), "b"),
        ("timeout", Cut::AfterEvent(1), ""),
    ] {
        let plan = history(words).plan("").unwrap();
        let found = (plan.cut, repeated(&plan), plan.risk);
        assert_eq!(found, (cut, again.to_owned(), None), "{words}");
    }
}

#[test]
fn work_after_the_failure_is_a_risk_from_any_step() {
    let saga = history("task +flight flight. task +car car! task +release release. task fail");
    for from_step in ["", "car", "flight"] {
        assert_eq!(
            saga.plan(from_step).unwrap().risk,
            Some(Risk::LaterWork(vec!["release".to_owned()]))
        );
    }
}

#[test]
fn work_after_a_step_that_the_code_has_given_up_is_a_risk() {
    let saga = history("task +reserve reserve. task +pay task +release release. task fail");
    assert_eq!(saga.plan("").unwrap().risk, Some(Risk::LaterWork(vec!["release".to_owned()])));
}

#[test]
fn a_step_that_has_succeeded_only_runs_again_if_somebody_asks_for_that() {
    let beside_child = history("task +a *b a. b! task fail").plan("").unwrap();
    assert_eq!(beside_child.risk, Some(Risk::Repeats(vec!["a".to_owned()])));
    let chosen = history("task +a a. task +b b. task +c c! task fail").plan("b").unwrap();
    assert_eq!((repeated(&chosen), chosen.risk), ("b c".to_owned(), None));
}

#[test]
fn an_open_run_and_an_unknown_step_are_refused() {
    assert!(
        history("task +a").plan("").unwrap_err().to_string().contains("Only a run that has failed")
    );
    assert!(
        history("task +a a! task fail")
            .plan("b")
            .unwrap_err()
            .to_string()
            .contains("Its steps are a.")
    );
}
