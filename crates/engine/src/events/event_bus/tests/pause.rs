//! docs/guides/functions.md#pause

use proto::steadfast::api::v1::FunctionRunStatus::{Canceled, Completed, Running};
use serde_json::json;

use super::world::{DAY, World, story};
use crate::events::event_bus::Request;

fn pause(world: &mut World) {
    world.ask(Request::Pause { function_id: "f".to_owned(), reason: String::new() });
}

fn resume(world: &mut World) {
    world.ask(Request::Resume { function_id: "f".to_owned() });
}

/// Sends an event at each of these seconds. Its `n` is that second.
fn send_at(world: &mut World, seconds: &[u32]) {
    for second in seconds {
        world.until((*second).into());
        world.send("f", *second, "");
    }
}

#[test]
fn events_outlast_a_crash_a_registration_and_their_retention_and_keep_their_order() {
    let functions = json!([
        {"id": "f", "concurrency": 1, "program": [{"id": "a", "takes": 1}]},
        {"id": "other", "triggers": [{"event": "f", "expression": "event.data.n == 0"}], "program": [{"id": "other"}]},
    ]);
    story(&functions, |world| {
        pause(world);
        pause(world);
        (0..20).for_each(|n| world.send("f", n, ""));
        world.crash_until(5);
        world.register(&functions);
        world.until(10 * DAY);
        world.has_run(&["other(0) at 0"]);
        resume(world);
        world.send("f", 20, "");
        world.until(20 * DAY);
        let expected = (0..=20).map(|n| format!("a({n}) at {}", 10 * DAY + n));
        assert_eq!(world.log[1..], Vec::from_iter(expected));
        world.is_clean();
    });
}

#[test]
fn flow_control_counts_from_the_times_of_the_events_that_have_waited() {
    for (option, value, expected) in [
        (
            "rateLimit",
            json!({"limit": 1, "period": "10s"}),
            &["a(0) at 100", "a(12) at 100", "a(40) at 100", "a(95) at 100"][..],
        ),
        ("debounce", json!({"period": "10s"}), &["a(12) at 100", "a(40) at 100", "a(95) at 105"]),
        (
            "batchEvents",
            json!({"maxSize": 9, "timeout": "10s"}),
            &["a(0 3 6) at 100", "a(12) at 100", "a(40) at 100", "a(95) at 105"],
        ),
    ] {
        story(&json!({"id": "f", option: value}), |world| {
            pause(world);
            send_at(world, &[0, 3, 6, 12, 40, 95]);
            world.until(100);
            resume(world);
            world.until(5 * DAY);
            world.has_run(expected);
            world.is_clean();
        });
    }
}

#[test]
fn a_debounce_that_ends_during_the_pause_waits_too() {
    story(&json!({"id": "f", "debounce": {"period": "10s"}}), |world| {
        send_at(world, &[0]);
        pause(world);
        send_at(world, &[5, 30]);
        world.until(100);
        resume(world);
        world.until(5 * DAY);
        world.has_run(&["a(5) at 100", "a(30) at 100"]);
        world.is_clean();
    });
}

#[test]
fn only_the_first_time_of_a_cron_waits() {
    story(&json!({"id": "f", "triggers": [{"cron": "* * * * *"}]}), |world| {
        pause(world);
        world.until(630);
        resume(world);
        world.until(670);
        world.has_run(&["a() at 630", "a() at 660"]);
    });
}

#[test]
fn open_runs_go_on_and_invocations_wait() {
    let invoke = json!({"id": "i", "op": "InvokeFunction", "opts": {"function_id": "f", "payload": {"data": {"n": 2}}}});
    let functions = json!([{"id": "f", "program": [{"id": "nap", "op": "Sleep", "name": "5s"}, {"id": "a"}]}, {"id": "parent", "program": [invoke]}]);
    story(&functions, |world| {
        world.send("f", 1, "");
        pause(world);
        world.send("parent", 0, "");
        world.until(50);
        assert_eq!([world.statuses("f"), world.statuses("parent")], [[Completed], [Running]]);
        resume(world);
        world.until(5 * DAY);
        world.has_run(&["a(1) at 5", "a(2) at 55"]);
        assert_eq!(world.statuses("parent"), [Completed]);
    });
}

#[test]
fn an_event_during_the_pause_cancels_the_run_of_an_earlier_one() {
    story(&json!({"id": "f", "cancel": [{"event": "stop"}]}), |world| {
        pause(world);
        world.send("f", 1, "");
        world.send("stop", 0, "");
        world.send("f", 2, "");
        resume(world);
        world.until(5);
        assert_eq!(world.statuses("f"), [Canceled, Completed]);
    });
}
