//! Tests of the state of an event's work across reruns
//! (docs/reference/bulk-actions.md#the-work-of-an-event), and of events without a listener
//! (docs/reference/events.md#events-that-nothing-listens-to).

use proto::steadfast::api::v1::{
    Cancellation, FunctionRun, FunctionRunStatus as Status, WorkState,
};
use serde_json::{Value, json};

use super::world::{DAY, World, story};
use crate::events::event_bus::kept_steps::Beginning;
use crate::events::event_bus::{Request, Rerun, read};
use crate::events::function_run::Input;

fn work(world: &World, id: &str) -> WorkState {
    let runs = [world.state(id).describe()];
    world.read(|found| read::lineages(&runs, found)).unwrap()[0].work(&runs[0]).state
}

fn start(world: &mut World, id: &str, beginning: Beginning<'_>, is_replay: bool) -> Option<String> {
    let mut rerun = Rerun::new(&world.state(id).describe(), beginning, String::new()).unwrap();
    rerun.only_if_latest = is_replay;
    world.ask(Request::Rerun(Box::new(rerun))).ids.pop()
}

fn replay(world: &mut World, id: &str) -> Option<String> {
    start(world, id, Beginning::Start, true)
}

fn cancel(world: &mut World, id: &str, until: u64) {
    world.give(id, Input::Cancel("by a test".to_owned())).unwrap();
    world.until(until);
}

fn cancel_all(world: &mut World) {
    world.ask(Request::Cancel(Cancellation { function_id: "f".to_owned(), ..Default::default() }));
}

fn napping() -> Value {
    json!([{"id": "nap", "op": "Sleep", "name": "10s"}, {"id": "a"}])
}

fn only_run(world: &World) -> FunctionRun {
    let [run] = world.runs("f").try_into().unwrap();
    run
}

#[test]
fn work_is_undone_again_after_a_canceled_replay_and_done_for_good_after_a_completed_one() {
    story(&json!({"id": "f", "program": napping()}), |world| {
        world.send("f", 1, "");
        let first = only_run(world).id;
        cancel(world, &first, 1);
        let second = replay(world, &first).unwrap();
        assert_eq!((work(world, &first), replay(world, &first)), (WorkState::Open, None));
        cancel(world, &second, 2);
        assert_eq!(work(world, &first), WorkState::Undone);
        replay(world, &first).unwrap();
        let forced = start(world, &first, Beginning::Start, false).unwrap();
        cancel(world, &forced, 20);
        for id in [&first, &second, &forced] {
            assert_eq!((work(world, id), replay(world, id)), (WorkState::Done, None));
        }
        world.until(80 * DAY);
        world.has_run(&["a(1) at 12"]);
        world.is_clean();
    });
}

#[test]
fn a_completed_run_still_counts_after_many_canceled_reruns() {
    story(&json!({"id": "f", "program": napping()}), |world| {
        world.send("f", 1, "");
        world.until(20);
        let mut last = only_run(world).id;
        for second in 21..45 {
            last = start(world, &last, Beginning::Start, false).unwrap();
            cancel(world, &last, second);
        }
        assert_eq!((work(world, &last), replay(world, &last)), (WorkState::Done, None));
    });
}

#[test]
fn what_the_rules_of_the_application_have_ended_is_withdrawn() {
    let singleton = json!({"key": "event.data.n", "mode": "cancel"});
    for (option, value, event) in
        [("cancel", json!([{"event": "stop"}]), "stop"), ("singleton", singleton, "f")]
    {
        story(&json!({"id": "f", option: value, "program": napping()}), |world| {
            world.send("f", 1, "");
            let first = only_run(world).id;
            world.until(1);
            world.send(event, 1, "");
            world.until(100);
            assert_eq!((work(world, &first), replay(world, &first)), (WorkState::Withdrawn, None));
        });
    }
}

#[test]
fn a_withdrawal_of_undone_work_outlasts_its_event() {
    story(&json!({"id": "f", "cancel": [{"event": "stop"}], "program": napping()}), |world| {
        world.send("f", 1, "");
        let first = only_run(world).id;
        cancel(world, &first, 2 * DAY);
        assert_eq!(work(world, &first), WorkState::Undone);
        world.send("stop", 1, "");
        world.crash_until(10 * DAY);
        assert_eq!((work(world, &first), replay(world, &first)), (WorkState::Withdrawn, None));
        world.until(80 * DAY);
        world.is_clean();
    });
}

#[test]
fn a_withdrawal_counts_that_overtakes_the_end_of_a_canceled_replay() {
    story(&json!({"id": "f", "cancel": [{"event": "stop"}], "program": napping()}), |world| {
        world.send("f", 1, "");
        let first = only_run(world).id;
        cancel(world, &first, 1);
        let second = replay(world, &first).unwrap();
        world.until(2);
        world.give(&second, Input::Cancel("by a test".to_owned())).unwrap();
        world.deliver_until_end();
        world.send("stop", 1, "");
        for id in [&first, &second] {
            assert_eq!((work(world, id), replay(world, id)), (WorkState::Withdrawn, None));
        }
    });
}

#[test]
fn a_cancellation_reaches_the_events_of_a_debounce_and_a_batch_and_spares_later_ones() {
    let options = [
        ("debounce", json!({"period": "3d"})),
        ("batchEvents", json!({"maxSize": 9, "timeout": "20s"})),
    ];
    for ((option, value), is_paused) in options.iter().flat_map(|it| [(it, false), (it, true)]) {
        story(&json!({"id": "f", *option: value}), |world| {
            let function_id = "f".to_owned();
            if is_paused {
                world.ask(Request::Pause {
                    function_id: function_id.clone(),
                    reason: String::new(),
                    allows_queues: true,
                });
            }
            world.send("f", 1, "");
            world.until(1);
            cancel_all(world);
            world.send("f", 2, "");
            world.until(2);
            world.ask(Request::Resume { function_id });
            world.until(80 * DAY);
            let mut ends = Vec::from_iter(
                world.runs("f").iter().map(|run| (run.status(), run.event_ids.len())),
            );
            ends.sort();
            assert_eq!(ends, [(Status::Completed, 1), (Status::Canceled, 1)]);
            assert!(world.log.len() == 1 && world.log[0].starts_with("a(2)"), "{:?}", world.log);
            world.is_clean();
        });
    }
}

#[test]
fn a_canceled_event_of_a_backlog_leaves_its_idempotency_key_to_its_correction() {
    story(&json!({"id": "f", "idempotency": "event.name"}), |world| {
        let function_id = "f".to_owned();
        world.ask(Request::Pause {
            function_id: function_id.clone(),
            reason: String::new(),
            allows_queues: true,
        });
        world.send("f", 1, "");
        world.send("f", 2, "");
        cancel_all(world);
        world.send("f", 3, "");
        world.send("f", 4, "");
        world.ask(Request::Resume { function_id });
        world.until(10);
        world.has_run(&["a(3) at 0"]);
        assert_eq!(world.runs("f").len(), 2);
    });
}

#[test]
fn the_events_of_a_removed_debounce_run_before_later_ones() {
    story(&json!({"id": "f", "debounce": {"period": "60s", "key": "event.data.n"}}), |world| {
        (1..=5).for_each(|n| world.send("f", n, ""));
        world.until(5);
        world.register(&json!({"id": "f"}));
        world.until(6);
        world.send("f", 6, "");
        world.until(40 * DAY);
        world.has_run(&[
            "a(1) at 5",
            "a(2) at 5",
            "a(3) at 5",
            "a(4) at 5",
            "a(5) at 5",
            "a(6) at 6",
        ]);
        world.is_clean();
    });
}

#[test]
fn the_wait_of_a_replay_gets_an_approval_that_came_after_the_cancellation() {
    let wait =
        json!({"id": "w", "op": "WaitForEvent", "name": "approved", "opts": {"timeout": "1h"}});
    story(&json!({"id": "f", "program": [wait, {"id": "a"}]}), |world| {
        world.send("approved", 0, "");
        world.until(1);
        world.send("f", 1, "");
        let first = only_run(world).id;
        cancel(world, &first, 5);
        world.send("approved", 7, "");
        world.until(10);
        let second = replay(world, &first).unwrap();
        world.until(20);
        world.has_run(&["a(1) at 10"]);
        assert!(world.state(&second).describe().steps[0].result_json.contains(r#""n":7"#));
    });
}

#[test]
fn only_the_events_of_names_without_any_listener_are_counted_until_they_expire() {
    let wait =
        json!({"id": "w", "op": "WaitForEvent", "name": "approved", "opts": {"timeout": "1s"}});
    story(&json!({"id": "f", "cancel": [{"event": "stop"}], "program": [wait]}), |world| {
        let unheard = |world: &World| {
            let all = world.read(|found| read::unheard(None, found)).unwrap();
            Vec::from_iter(all.into_iter().map(|it| (it.name, it.count)))
        };
        ["approved", "stop", "typo", "f"].into_iter().for_each(|name| world.send(name, 1, ""));
        world.until(3600);
        ["approved", "typo"].into_iter().for_each(|name| world.send(name, 2, ""));
        world.until(DAY + 60);
        assert_eq!(unheard(world), [("typo".to_owned(), 2)]);
        world.until(2 * DAY);
        assert_eq!(unheard(world), []);
    });
}
