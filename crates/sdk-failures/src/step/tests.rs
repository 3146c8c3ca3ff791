use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::history::v1::{
    MarkerRecordedEventAttributes, TimerCanceledEventAttributes, TimerFiredEventAttributes,
    TimerStartedEventAttributes, WorkflowExecutionSignaledEventAttributes,
    WorkflowTaskCompletedEventAttributes, WorkflowTaskScheduledEventAttributes,
    WorkflowTaskTimedOutEventAttributes,
};
use proto::temporal::api::sdk::v1::WorkflowTaskCompletedMetadata;
use serde_json::json;

use super::*;

/// Events with ids from 1. Event N happens after N seconds.
fn history<const N: usize>(all: [Attributes; N]) -> Vec<HistoryEvent> {
    let event = |(event_id, attributes)| HistoryEvent {
        event_id,
        event_time: Some(proto::Timestamp { seconds: event_id, nanos: 0 }),
        attributes: Some(attributes),
        ..Default::default()
    };
    (1..).zip(all).map(event).collect()
}

fn raw_marker(name: &str, text: &str) -> Attributes {
    let payloads = vec![Payload { data: text.to_owned().into(), ..Default::default() }];
    let details = [("step".to_owned(), Payloads { payloads })].into();
    MarkerRecordedEventAttributes { marker_name: name.to_owned(), details, ..Default::default() }
        .into()
}

/// A marker of the step "charge", with these fields changed.
fn marker(changes: &Value) -> Attributes {
    let mut json =
        json!({"version": 1, "number": 1, "name": "charge", "attempt": 1, "state": "completed"});
    json.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    raw_marker(MARKER, &json.to_string())
}

fn task(sdk: &str) -> Attributes {
    let sdk_metadata =
        Some(WorkflowTaskCompletedMetadata { sdk_name: sdk.to_owned(), ..Default::default() });
    WorkflowTaskCompletedEventAttributes { sdk_metadata, ..Default::default() }.into()
}

#[test]
fn the_markers_and_timers_of_a_call_are_one_step() {
    let timer_id = "1-retry-1-charge".to_owned();
    let pause = Some(proto::Duration { seconds: 30, nanos: 0 });
    let mut events = history([
        marker(&json!({"state": "running", "startedAt": 100})),
        marker(
            &json!({"state": "failed", "retryIn": 30_000, "attempts": 3, "startedAt": 100, "endedAt": 1900}),
        ),
        TimerStartedEventAttributes {
            timer_id: timer_id.clone(),
            start_to_fire_timeout: pause,
            ..Default::default()
        }
        .into(),
        TimerFiredEventAttributes { timer_id: timer_id.clone(), ..Default::default() }.into(),
        marker(&json!({"attempt": 2, "state": "running"})),
        marker(&json!({"attempt": 2})),
    ]);
    let after = |events: &[HistoryEvent]| {
        let steps = Steps::read(events);
        let [step] = &steps.all[..] else { panic!("{steps:?}") };
        assert_eq!((step.event_id, step.started), (1, 100));
        (step.state, step.last.number, step.earlier.len(), step.retry_at)
    };
    assert_eq!(after(&events[..1]), (State::Running, 1, 0, None));
    assert_eq!(after(&events[..3]), (State::Retrying, 1, 0, Some(33_000)));
    assert_eq!(after(&events[..4]), (State::Retrying, 1, 0, None));
    assert_eq!(after(&events[..5]), (State::Running, 2, 1, None));
    assert_eq!(after(&events), (State::Completed, 2, 1, None));
    events[3].attributes =
        Some(TimerCanceledEventAttributes { timer_id, ..Default::default() }.into());
    assert_eq!(after(&events[..4]), (State::Canceled, 1, 0, None));
}

#[test]
fn a_marker_that_is_foreign_later_or_malformed_is_no_step() {
    let good = r#"{"version": 1, "number": 1, "name": "a", "attempt": 1, "state": "completed"}"#;
    assert!(Marker::read(&history([raw_marker(MARKER, good)])[0]).is_some());
    let events = history([
        raw_marker("step", good),
        raw_marker(MARKER, ""),
        raw_marker(MARKER, "[1]"),
        raw_marker(MARKER, "null"),
        raw_marker(MARKER, &"[".repeat(100_000)),
        MarkerRecordedEventAttributes { marker_name: MARKER.to_owned(), ..Default::default() }
            .into(),
        marker(&json!({"version": 2})),
        marker(&json!({"version": null})),
        marker(&json!({"state": "paused"})),
        marker(&json!({"name": 7})),
        marker(&json!({"number": -1})),
        marker(&json!({"attempt": 0})),
        marker(&json!({"attempt": i32::MAX})),
    ]);
    assert_eq!(Steps::read(&events), Steps::default());
}

#[test]
fn no_attempt_ends_after_its_marker_or_before_it_starts() {
    let times = |started: Value, ended: Value| {
        let events = history([marker(&json!({"startedAt": started, "endedAt": ended}))]);
        Marker::read(&events[0]).map(|it| (it.attempt.started, it.attempt.ended)).unwrap()
    };
    assert_eq!(times(json!(200), json!(900)), (200, 900));
    assert_eq!(times(json!(60_000), json!(60_300)), (700, 1000), "the worker's clock is ahead");
    assert_eq!(times(json!(900), json!(200)), (200, 200));
    assert_eq!(times(json!(1), json!(i64::MAX)), (0, 1000));
    assert_eq!(times(json!(i64::MIN), json!("soon")), (1000, 1000));
}

#[test]
fn a_task_that_records_nothing_new_and_asks_for_the_next_is_a_heartbeat() {
    let next = || Attributes::from(WorkflowTaskScheduledEventAttributes::default());
    let events = history([
        task(""),
        next(),
        task(small::NAME),
        marker(&json!({"state": "running"})),
        next(),
        task(small::NAME),
        next(),
        task(small::NAME),
        marker(&json!({})),
        next(),
        task(small::NAME),
        WorkflowExecutionSignaledEventAttributes::default().into(),
        next(),
    ]);
    assert_eq!(Steps::read(&events).heartbeats, [1, 3, 6]);
    assert!(Steps::read(&history([task("temporal-go"), next()])).heartbeats.is_empty());
}

#[test]
fn a_lost_task_interrupts_the_steps_until_another_one_completes() {
    let timeout = |kind: TimeoutType| {
        Attributes::from(WorkflowTaskTimedOutEventAttributes {
            timeout_type: kind.into(),
            ..Default::default()
        })
    };
    let events = history([
        timeout(TimeoutType::ScheduleToStart),
        timeout(TimeoutType::StartToClose),
        task(small::NAME),
    ]);
    let found = [1, 2, 3].map(|count| Steps::read(&events[..count]).is_interrupted);
    assert_eq!((found, Steps::read(&events).timeouts), ([false, true, false], vec![2]));
}
