use proto::temporal::api::common::v1::ActivityType;
use proto::temporal::api::history::v1::{
    ActivityTaskCompletedEventAttributes, ActivityTaskFailedEventAttributes,
    ActivityTaskStartedEventAttributes, MarkerRecordedEventAttributes,
    SignalExternalWorkflowExecutionFailedEventAttributes,
    SignalExternalWorkflowExecutionInitiatedEventAttributes, TimerFiredEventAttributes,
    TimerStartedEventAttributes, WorkflowExecutionSignaledEventAttributes,
    WorkflowTaskCompletedEventAttributes, WorkflowTaskScheduledEventAttributes,
};

use super::*;

/// An event that happened `event_id` seconds after the beginning.
fn event(event_id: i64, attributes: impl Into<Attributes>) -> HistoryEvent {
    HistoryEvent {
        event_id,
        event_time: Some(proto::Timestamp { seconds: 1_773_700_000 + event_id, nanos: 0 }),
        attributes: Some(attributes.into()),
        ..HistoryEvent::default()
    }
}

fn scheduled(event_id: i64, id: &str, name: &str) -> HistoryEvent {
    let attributes = ActivityTaskScheduledEventAttributes {
        activity_id: id.to_owned(),
        activity_type: Some(ActivityType { name: name.to_owned() }),
        workflow_task_completed_event_id: event_id - 1,
        ..Default::default()
    };
    event(event_id, attributes)
}

fn completed(event_id: i64, scheduled_event_id: i64) -> HistoryEvent {
    event(
        event_id,
        ActivityTaskCompletedEventAttributes { scheduled_event_id, ..Default::default() },
    )
}

fn pending(id: &str, attempt: i32, failure: Option<&str>) -> PendingActivityInfo {
    PendingActivityInfo {
        activity_id: id.to_owned(),
        activity_type: Some(ActivityType { name: "reserveStock".to_owned() }),
        state: PendingActivityState::Scheduled as i32,
        attempt,
        last_failure: failure
            .map(|message| Failure { message: message.to_owned(), ..Default::default() }),
        ..Default::default()
    }
}

fn now(pending_activities: Vec<PendingActivityInfo>) -> DescribeWorkflowExecutionResponse {
    DescribeWorkflowExecutionResponse { pending_activities, ..Default::default() }
}

#[test]
fn steps_begin_and_end_with_their_events() {
    let started = ActivityTaskStartedEventAttributes {
        scheduled_event_id: 5,
        attempt: 2,
        ..Default::default()
    };
    let timer = TimerStartedEventAttributes {
        timer_id: "1".to_owned(),
        start_to_fire_timeout: Some(proto::Duration { seconds: 60, nanos: 0 }),
        ..Default::default()
    };
    let events = [
        scheduled(5, "a", "checkFraud"),
        event(6, started),
        completed(7, 5),
        event(10, timer),
        event(70, TimerFiredEventAttributes { started_event_id: 10, ..Default::default() }),
        event(
            71,
            WorkflowExecutionSignaledEventAttributes {
                signal_name: "decide".to_owned(),
                ..Default::default()
            },
        ),
        scheduled(75, "b", "book"),
        event(
            76,
            ActivityTaskFailedEventAttributes { scheduled_event_id: 75, ..Default::default() },
        ),
    ];
    let steps = steps(&events, None).all;
    let found: Vec<_> =
        steps.iter().map(|step| (&*step.name, step.kind, step.condition, step.attempt)).collect();
    let expected = [
        ("checkFraud", Kind::Activity, Condition::Completed, 2),
        ("Timer", Kind::Timer, Condition::Completed, 0),
        ("decide", Kind::Signal, Condition::Completed, 0),
        ("book", Kind::Activity, Condition::Failed, 0),
    ];
    assert_eq!(found, expected);
    assert_eq!((steps[0].decided, steps[0].result_event_id), (4, 7));
    assert_eq!(steps[1].expires, steps[1].end);
}

#[test]
fn signals_to_other_workflows_are_steps() {
    let signal = SignalExternalWorkflowExecutionInitiatedEventAttributes {
        signal_name: "paid".to_owned(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: "order-7".to_owned(),
            run_id: String::new(),
        }),
        ..Default::default()
    };
    let failed = SignalExternalWorkflowExecutionFailedEventAttributes {
        initiated_event_id: 6,
        ..Default::default()
    };
    let events = [event(5, signal.clone()), event(6, signal), event(7, failed)];
    let steps = steps(&events, None).all;
    let found: Vec<_> = steps.iter().map(|step| (&*step.name, step.id, step.condition)).collect();
    let expected = [Condition::Running, Condition::Failed].map(|it| ("paid", "order-7", it));
    assert_eq!(found, expected);
}

#[test]
fn pending_activities_say_how_often_they_have_failed() {
    let events = [
        scheduled(5, "a", "reserveStock"),
        scheduled(6, "b", "reserveStock"),
        scheduled(7, "c", "reserveStock"),
    ];
    let now = now(vec![
        pending("a", 1, None),
        pending("b", 5, Some("503")),
        pending("c", 6, Some("503")),
    ]);
    let found: Vec<_> = steps(&events, Some(&now))
        .all
        .iter()
        .map(|step| (step.condition, step.failures()))
        .collect();
    assert_eq!(found, [(Condition::Waiting, 0), (Condition::Retrying, 4), (Condition::Stuck, 5)]);
}

#[test]
fn pending_activities_are_there_even_if_their_events_were_not_read() {
    let events = [completed(20_007, 3)];
    let now = now(vec![pending("old", 9, Some("503"))]);
    let steps = steps(&events, Some(&now)).all;
    assert_eq!((steps.len(), steps[0].id, steps[0].event_id), (1, "old", 0));
}

#[test]
fn many_steps_alike_are_one_row_and_those_that_failed_have_their_own() {
    let mut events = Vec::new();
    for index in 0..1000 {
        let id = 5 + 2 * index;
        events.push(scheduled(id, "x", "resize"));
        let failed =
            ActivityTaskFailedEventAttributes { scheduled_event_id: id, ..Default::default() };
        events.push(if index % 400 == 1 { event(id + 1, failed) } else { completed(id + 1, id) });
    }
    events.push(scheduled(5000, "y", "publish"));
    let rows = rows(steps(&events, None).all);
    let lengths: Vec<_> = rows.iter().map(|row| row.steps().len()).collect();
    assert_eq!(lengths, [1000, 1, 1, 1, 1]);
    assert!(rows[1].has_failed() && rows[4].is_pending());
}

#[test]
fn a_page_always_has_failed_and_pending_steps() {
    let names: Vec<String> = (0..500).map(|index| format!("step {index}")).collect();
    let mut events = Vec::new();
    for (id, name) in (5..).step_by(2).zip(&names) {
        events.push(scheduled(id, name, name));
        events.push(completed(id + 1, id));
    }
    events.remove(1);
    let all = rows(steps(&events, None).all);
    let (first, more) = page(all.clone(), 0, 100);
    assert_eq!((first.len(), more), (100, true));
    assert!(first[0].is_pending(), "the first step is still pending");
    assert_eq!(first[99].steps()[0].name, "step 499");
    let (last, more) = page(all, 5, 100);
    assert!(!more && last[0].is_pending() && last[1].steps()[0].name == "step 1");
}

#[test]
fn a_step_of_the_small_sdk_is_one_row_without_its_timers_and_heartbeats() {
    let marker = |event_id, facts: &str| {
        let payloads = vec![crate::kit::component::payload::json(format!("{{{facts}}}"))];
        let details = [("step".to_owned(), Payloads { payloads })].into();
        let marker_name = "steadfast-step".to_owned();
        event(
            event_id,
            MarkerRecordedEventAttributes { marker_name, details, ..Default::default() },
        )
    };
    let timer = |event_id, id: &str| {
        event(
            event_id,
            TimerStartedEventAttributes { timer_id: id.to_owned(), ..Default::default() },
        )
    };
    let events = [
        event(4, WorkflowTaskCompletedEventAttributes::default()),
        marker(
            5,
            r#""version": 1, "number": 1, "name": "charge", "attempt": 5, "state": "running""#,
        ),
        event(6, WorkflowTaskScheduledEventAttributes::default()),
        event(8, WorkflowTaskCompletedEventAttributes::default()),
        marker(
            9,
            r#""version": 1, "number": 1, "name": "charge", "attempt": 5, "state": "failed", "retryIn": 1"#,
        ),
        timer(10, "1-retry-5-charge"),
        marker(
            11,
            r#""version": 2, "number": 2, "name": "later", "attempt": 1, "state": "failed", "retryIn": 1"#,
        ),
        timer(12, "2-retry-1-later"),
        timer(13, "3-signal-approve"),
    ];
    let steps = steps(&events, None);
    let found: Vec<_> = steps.all.iter().map(|step| (&*step.name, step.condition)).collect();
    let waits = Condition::Waiting;
    assert_eq!(
        found,
        [("charge", Condition::Stuck), ("Timer", waits), ("Timeout for approve", waits)]
    );
    assert_eq!((steps.all[0].failures(), steps.code.completed.len()), (5, 1));
    assert_eq!(steps.all[0].next_attempt(), time(events[5].event_time.as_ref()));
}
