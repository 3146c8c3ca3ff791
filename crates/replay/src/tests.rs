//! The pure parts. `tests/replay` has all that depends on an SDK.

use std::sync::Arc;

use proto::temporal::api::common::v1::{ActivityType, WorkflowExecution};
use proto::temporal::api::history::v1 as event;
use proto::temporal::api::history::v1::history_event::Attributes;

use crate::history::Run;
use crate::path::PathDigest;
use crate::probe::{Form, Probe};
use crate::sample::{Sample, Share};

/// A run with an event for each word. A number completes the activity of that event, and an unknown word schedules an activity of that name.
fn run(story: &str) -> Run {
    let story = format!("start {story}").replace("task", "scheduled started completed");
    let events =
        (1..).zip(story.split(' ').map(attributes)).map(|(event_id, it)| event::HistoryEvent {
            event_id,
            event_type: it.kind().into(),
            attributes: Some(it),
            ..Default::default()
        });
    Run::new(None, events.collect()).unwrap()
}

fn attributes(word: &str) -> Attributes {
    match word {
        "start" => event::WorkflowExecutionStartedEventAttributes::default().into(),
        "scheduled" => event::WorkflowTaskScheduledEventAttributes::default().into(),
        "started" => event::WorkflowTaskStartedEventAttributes::default().into(),
        "completed" => event::WorkflowTaskCompletedEventAttributes::default().into(),
        "timeout" => event::WorkflowTaskTimedOutEventAttributes::default().into(),
        "signal" => event::WorkflowExecutionSignaledEventAttributes::default().into(),
        "5" | "6" => event::ActivityTaskCompletedEventAttributes {
            scheduled_event_id: word.parse().unwrap(),
            ..Default::default()
        }
        .into(),
        "end" => event::WorkflowExecutionCompletedEventAttributes::default().into(),
        name => {
            let activity_type = Some(ActivityType { name: name.to_owned() });
            event::ActivityTaskScheduledEventAttributes { activity_type, ..Default::default() }
                .into()
        }
    }
}

#[test]
fn a_path_has_commands_and_signals_but_no_retries_of_tasks() {
    let path = |story| PathDigest::of(&run(story));
    assert_eq!(path("task reserve"), path("scheduled started timeout task reserve"));
    assert_ne!(path("task reserve"), path("task charge"));
    assert_ne!(path("task reserve"), path("task reserve signal task"));
    assert_ne!(path("task reserve charge 5 task"), path("task reserve charge 6 task"));
    assert_eq!(path("task reserve charge 5 task 6 task"), path("task reserve charge 6 5 task"));
    assert_ne!(path("task signal task"), path("task signal scheduled"));
}

#[test]
fn a_task_that_a_real_worker_has_is_started_again_in_the_probe() {
    let busy = Arc::new(run("task reserve signal scheduled signal started"));
    let (history, _) = Probe::new(&busy, busy.with_pending().unwrap(), Form::TraceQuery).page(0);
    let kinds = |events: &[event::HistoryEvent]| {
        Vec::from_iter(events.iter().map(|it| (it.event_id, it.event_type)))
    };
    assert_eq!(
        kinds(&history.events),
        kinds(&run("task reserve signal scheduled signal started completed").events)
    );
    assert_eq!(history.events[8].attributes.as_ref().unwrap().scheduled_event_id(), Some(7));
}

#[test]
fn a_run_that_closes_during_the_check_counts_as_it_was_before() {
    let mut closed = run("task reserve signal task end");
    closed.reopen();
    assert_eq!(closed.events, run("task reserve").events);
}

#[test]
fn a_sample_counts_for_its_group_only_if_it_agrees() {
    let (mut sample, run) = (Sample::default(), WorkflowExecution::default());
    let taken =
        Vec::from_iter((0..1000).filter_map(|_| sample.add(PathDigest([0; 12]), 0, &run, false)));
    assert_eq!((taken.len(), sample.take_oldest().len()), (7, 1));
    sample.record(taken[0], Some(0));
    assert_eq!(
        Vec::from_iter(sample.shares()),
        [Share { finding: 0, runs: 1000, is_lower_bound: false }]
    );
    sample.record(taken[1], None);
    assert_eq!(
        Vec::from_iter(sample.shares()),
        [Share { finding: 0, runs: 1, is_lower_bound: true }]
    );
}
