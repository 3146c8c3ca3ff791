//! Tests of pausing and resuming a function (docs/guides/functions.md#pause-and-resume-a-function).

use proto::steadfast::api::v1::FunctionRunStatus::{Canceled, Completed, Running};
use serde_json::{Value, json};

use super::world::{DAY, World, story};
use crate::events::event_bus::kept_steps::Beginning;
use crate::events::event_bus::{Request, Rerun};
use crate::tests::random::Random;

pub(super) fn pause(world: &mut World) {
    world.ask(Request::Pause {
        function_id: "f".to_owned(),
        reason: String::new(),
        allows_queues: true,
    });
}

pub(super) fn resume(world: &mut World) {
    world.ask(Request::Resume { function_id: "f".to_owned() });
}

/// Advances the clock to each of these seconds, and sends an event `f` with that second as
/// `data.n`.
pub(super) fn send_at(world: &mut World, seconds: &[u32]) {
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

#[test]
fn the_events_for_cancellations_and_waits_outlast_their_retention() {
    let same = "async.data.n == event.data.n";
    let wait = json!({"id": "w", "op": "WaitForEvent", "name": "reply", "opts": {"if": same}});
    let debounce = json!({"period": "10s", "key": "event.data.n"});
    let function = json!({"id": "f", "debounce": debounce, "cancel": [{"event": "stop", "if": same}], "program": [wait]});
    story(&function, |world| {
        world.send("f", 1, "");
        world.send("stop", 1, "");
        pause(world);
        send_at(world, &[20, 30]);
        world.send("stop", 20, "");
        world.send("reply", 30, "");
        world.until(10 * DAY);
        resume(world);
        world.until(15 * DAY);
        assert_eq!(world.statuses("f"), [Canceled, Canceled, Completed]);
        world.is_clean();
    });
}

#[test]
fn a_pause_for_which_nothing_waits_keeps_no_events() {
    story(&json!({"id": "f"}), |world| {
        pause(world);
        world.send("other", 0, "");
        world.until(2 * DAY);
        resume(world);
        world.is_clean();
    });
}

#[test]
fn a_late_run_gives_a_reply_its_whole_timeout() {
    let wait =
        json!({"id": "w", "op": "WaitForEvent", "name": "reply", "opts": {"timeout": "10s"}});
    story(&json!({"id": "f", "program": [{"id": "ask"}, wait]}), |world| {
        pause(world);
        world.send("f", 0, "");
        world.until(50);
        world.send("reply", 50, "");
        world.until(100);
        resume(world);
        world.until(109);
        world.send("reply", 109, "");
        assert_eq!(world.output("f")["w"]["data"]["n"], 109);
    });
}

fn singleton(mode: &str) -> Value {
    json!({"id": "f", "singleton": {"mode": mode, "key": "event.data.key"}, "program": [{"id": "a", "takes": 5}]})
}

/// Asks for a rerun of the first run of `f`, and returns whether the bus has started it.
fn rerun_first(world: &mut World) -> bool {
    let rerun = Rerun::new(&world.runs("f")[0], Beginning::Start, String::new()).unwrap();
    !world.ask(Request::Rerun(Box::new(rerun))).ids.is_empty()
}

/// Builds a backlog: pauses `f`, sends one event for each key at intervals of 10 seconds, and
/// advances the clock to second 100.
fn backlog_of(world: &mut World, keys: &[&str]) {
    pause(world);
    for (n, key) in (0..).zip(keys) {
        world.until(u64::from(n) * 10);
        world.send("f", n, key);
    }
    world.until(100);
}

#[test]
fn each_key_of_a_singleton_works_its_backlog_off_run_by_run() {
    for mode in ["skip", "cancel"] {
        story(&singleton(mode), |world| {
            backlog_of(world, &["x", "x", "y"]);
            resume(world);
            world.send("f", 3, "x");
            world.until(5 * DAY);
            world.has_run(&["a(0) at 100", "a(1) at 105", "a(2) at 100", "a(3) at 110"]);
            world.is_clean();
        });
    }
}

#[test]
fn the_queue_of_a_singleton_waits_for_a_second_pause_and_for_a_rerun() {
    story(&singleton("skip"), |world| {
        backlog_of(world, &["x", "x"]);
        resume(world);
        pause(world);
        world.until(200);
        world.crash_until(200);
        assert!(rerun_first(world));
        resume(world);
        world.until(40 * DAY);
        world.has_run(&["a(0) at 100", "a(0) at 200", "a(1) at 205"]);
        world.is_clean();
    });
}

#[test]
fn an_event_during_the_pause_is_skipped_although_the_clock_was_set_back_after_the_start() {
    story(&singleton("skip"), |world| {
        world.until(10);
        world.set_bus_behind(2);
        let first = world.events(&json!({"name": "f", "data": {"n": 0, "key": "x"}}));
        world.ask_without_settling(Request::Send(first)).unwrap();
        // Only the dispatch of the first event sees the later clock.
        world.set_bus_behind(0);
        world.settle();
        world.set_bus_behind(2);
        pause(world);
        world.send("f", 1, "x");
        world.set_bus_behind(0);
        world.until(100);
        resume(world);
        world.until(5 * DAY);
        assert_eq!(world.statuses("f"), [Completed]);
    });
}

#[test]
fn an_event_during_the_pause_cancels_the_open_run_of_its_singleton() {
    story(&singleton("cancel"), |world| {
        world.send("f", 0, "x");
        pause(world);
        world.send("f", 1, "x");
        world.send("f", 2, "");
        world.until(100);
        assert_eq!(world.statuses("f"), [Canceled]);
        resume(world);
        world.until(5 * DAY);
        assert_eq!(world.statuses("f"), [Canceled, Completed, Completed]);
        world.is_clean();
    });
}

#[test]
fn the_keys_of_a_singleton_start_in_the_order_of_their_events() {
    let mut function = singleton("cancel");
    function["concurrency"] = json!(1);
    story(&function, |world| {
        backlog_of(world, &["a", "b", "", "c", "", "d", "e", "f"]);
        resume(world);
        world.until(200);
        assert_eq!(world.log, Vec::from_iter((0..8).map(|n| format!("a({n}) at {}", 100 + 5 * n))));
    });
}

#[test]
fn neither_a_new_event_nor_a_rerun_cancels_a_late_run_that_would_have_ended() {
    for pauses_again in [false, true] {
        story(&singleton("cancel"), |world| {
            backlog_of(world, &["x"]);
            resume(world);
            world.until(102);
            assert!(!rerun_first(world));
            if pauses_again {
                pause(world);
            }
            world.send("f", 1, "x");
            resume(world);
            world.until(5 * DAY);
            world.has_run(&["a(0) at 100", "a(1) at 105"]);
            assert_eq!(world.statuses("f"), [Completed; 2]);
            world.is_clean();
        });
    }
}

#[test]
fn a_new_event_does_not_wait_for_a_late_run_that_would_only_have_waited() {
    let mut function = singleton("cancel");
    function["program"] =
        json!([{"id": "a", "takes": 5}, {"id": "w", "op": "WaitForEvent", "name": "reply"}]);
    for (sent, next) in [(102, "a(1) at 105"), (110, "a(1) at 110")] {
        story(&function, |world| {
            backlog_of(world, &["x"]);
            resume(world);
            world.until(sent);
            world.send("f", 1, "x");
            world.until(DAY);
            world.has_run(&["a(0) at 100", next]);
            assert_eq!(world.statuses("f"), [Canceled, Running]);
        });
    }
}

#[test]
fn each_run_during_a_pause_skips_the_events_of_its_own_time() {
    story(&singleton("skip"), |world| {
        world.send("f", 0, "x");
        pause(world);
        for second in [2_u32, 10, 20, 22, 30, 40, 42] {
            world.until(second.into());
            match second {
                20 | 40 => assert!(rerun_first(world)),
                _ => world.send("f", second, "x"),
            }
        }
        world.until(100);
        resume(world);
        world.until(40 * DAY);
        world.has_run(&["a(0) at 0", "a(0) at 20", "a(0) at 40", "a(10) at 100", "a(30) at 105"]);
        world.is_clean();
    });
}

#[test]
fn only_an_event_after_a_rerun_cancels_it() {
    for has_later_event in [false, true] {
        story(&singleton("cancel"), |world| {
            world.send("f", 0, "x");
            pause(world);
            world.until(10);
            world.send("f", 1, "x");
            world.until(100);
            assert!(rerun_first(world));
            resume(world);
            world.until(102);
            if has_later_event {
                world.send("f", 2, "x");
            }
            world.until(40 * DAY);
            for run in world.runs("f") {
                let is_canceled = has_later_event && !run.rerun_of.is_empty();
                assert_eq!(run.status(), if is_canceled { Canceled } else { Completed });
            }
            world.is_clean();
        });
    }
}

/// Sends a random sequence of events, with or without a pause that begins partway through. Returns
/// a line for each completed run, with the `n` of its triggering events and of the events that its
/// waits received.
fn work_done(function: &Value, seed: u64, has_pause: bool) -> Vec<String> {
    const EVENTS: usize = 14;
    let (mut world, mut random) = (World::new(function, seed), Random(seed));
    let (paused_before, mut time) = (random.below(EVENTS / 2), 0);
    for n in 0..EVENTS {
        // Events are multiples of 100 seconds apart, and no period or timeout of the functions is
        // such a multiple. So a timer never ties with an event.
        time += [100, 100, 100, 200, 500, 50_000][random.below(6)];
        world.until(time);
        if has_pause && n == paused_before {
            pause(&mut world);
        }
        let name = ["f", "f", "reply"][random.below(3)];
        let key = random.below(2);
        let id = random.percent(40).then(|| key.to_string());
        world.send_all(&json!({"name": name, "id": id, "data": {"n": n, "key": key}}));
    }
    world.until(time + 3 * DAY);
    resume(&mut world);
    world.until(time + 20 * DAY);
    world.is_clean();
    let runs = world.runs("f").into_iter().filter(|run| run.status() == Completed);
    let numbers = |json: &str| {
        let after_n = json.split(r#""n":"#).skip(1);
        Vec::from_iter(after_n.map(|rest| rest.split(['}', ',']).next().unwrap().to_owned()))
    };
    runs.map(|run| format!("{:?} {:?}", numbers(&run.events_json), numbers(&run.output_json)))
        .collect()
}

#[test]
fn the_same_work_runs_with_a_pause_and_without() {
    let key = "event.data.key";
    let wait =
        |id| json!({"id": id, "op": "WaitForEvent", "name": "reply", "opts": {"timeout": "211s"}});
    let nap = json!({"id": "nap", "op": "Sleep", "name": "113s"});
    let options = [
        json!({}),
        json!({"idempotency": key}),
        json!({"rateLimit": {"limit": 2, "period": "450s"}}),
        json!({"batchEvents": {"maxSize": 3, "timeout": "17s"}}),
        json!({"debounce": {"period": "117s", "key": key}}),
        json!({"singleton": {"mode": "skip", "key": key}}),
        json!({"singleton": {"mode": "cancel", "key": key}}),
        json!({"singleton": {"mode": "cancel", "key": "1"}, "debounce": {"period": "17s"}}),
        json!({"singleton": {"mode": "cancel", "key": "1"}, "idempotency": key}),
        json!({"singleton": {"mode": "cancel", "key": "event.data.missing"}}),
        json!({"singleton": {"mode": "skip", "key": "1"}, "debounce": {"period": "17s"}}),
    ];
    let programs =
        [json!([nap]), json!([wait("w")]), json!([{"id": "a"}, wait("v"), nap, wait("w")])];
    for (options, program) in options.iter().flat_map(|it| programs.iter().map(move |p| (it, p))) {
        let mut function = options.clone();
        (function["id"], function["program"]) = (json!("f"), program.clone());
        for seed in 0..4 {
            let expected = work_done(&function, seed, false);
            assert!(!expected.is_empty());
            assert_eq!(work_done(&function, seed, true), expected, "seed {seed} of {function}");
        }
    }
}

#[test]
fn a_singleton_cancels_a_late_run_that_takes_longer_than_the_time_to_the_next_event() {
    let mut function = singleton("cancel");
    function["program"] = json!([{"id": "a"}, {"id": "nap", "op": "Sleep", "name": "15s"}]);
    story(&function, |world| {
        backlog_of(world, &["x", "x", "y", "x"]);
        resume(world);
        world.until(5 * DAY);
        world.has_run(&["a(0) at 100", "a(1) at 100", "a(2) at 100", "a(3) at 115"]);
        assert_eq!(world.statuses("f"), [Canceled, Completed, Completed, Completed]);
        world.is_clean();
    });
}

#[test]
fn a_late_run_of_a_singleton_passes_no_date_that_comes_after_its_successor() {
    let mut function = singleton("cancel");
    for (date, last) in
        [("2026-01-01T00:00:50Z", "a(1) at 100"), ("2026-01-01T00:02:30Z", "a(2) at 150")]
    {
        function["program"] = json!([{"id": "nap", "op": "Sleep", "name": date}, {"id": "a"}]);
        story(&function, |world| {
            backlog_of(world, &["x", "x"]);
            resume(world);
            world.until(140);
            if world.log.is_empty() {
                world.send("f", 2, "x");
            }
            world.until(DAY);
            world.has_run(&[last]);
        });
    }
}

#[test]
fn a_late_run_gets_its_event_after_a_sleep_that_is_longer_than_the_retention() {
    let wait = json!({"id": "w", "op": "WaitForEvent", "name": "reply"});
    story(
        &json!({"id": "f", "program": [{"id": "nap", "op": "Sleep", "name": "5d"}, wait]}),
        |world| {
            pause(world);
            world.send("f", 0, "");
            world.until(4 * DAY);
            resume(world);
            world.until(6 * DAY);
            world.send("reply", 1, "");
            world.until(15 * DAY);
            assert_eq!(world.statuses("f"), [Completed]);
            world.is_clean();
        },
    );
}
