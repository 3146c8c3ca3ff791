//! What cancels the runs of a backlog, and what must not (docs/guides/flow-control.md#after-a-pause).

use proto::steadfast::api::v1::Cancellation;
use proto::steadfast::api::v1::FunctionRunStatus::{Canceled, Completed};
use serde_json::json;

use super::pause::{pause, resume, send_at};
use super::world::{DAY, story};
use crate::events::event_bus::Request;

#[test]
fn a_cancellation_reaches_the_events_that_wait_also_after_its_retention() {
    for (option, value) in [
        ("name", json!("plain")),
        ("concurrency", json!(1)),
        ("singleton", json!({"key": "event.data.n", "mode": "cancel"})),
    ] {
        story(&json!({"id": "f", option: value}), |world| {
            pause(world);
            send_at(world, &[1, 2, 3]);
            for (function_id, condition) in [("f", "event.data.n != 2"), ("other", "")] {
                world.ask(Request::Cancel(Cancellation {
                    function_id: function_id.to_owned(),
                    condition: condition.to_owned(),
                    ..Cancellation::default()
                }));
            }
            send_at(world, &[4]);
            world.crash_until(10 * DAY);
            resume(world);
            world.until(50 * DAY);
            world.has_run(&["a(2) at 864000", "a(4) at 864000"]);
            assert_eq!(world.statuses("f"), [Canceled, Completed, Canceled, Completed]);
            world.is_clean();
        });
    }
}

#[test]
fn the_line_after_a_resume_does_not_count_against_the_timeout_to_start() {
    for (option, value) in
        [("concurrency", json!(1)), ("throttle", json!({"limit": 1, "period": "8s"}))]
    {
        let (timeouts, program) = (json!({"start": "5s"}), json!([{"id": "a", "takes": 8}]));
        let function = json!({"id": "f", option: value, "timeouts": timeouts, "program": program});
        for is_paused in [false, true] {
            story(&function, |world| {
                if is_paused {
                    pause(world);
                }
                send_at(world, &[0, 1, 10, 20, 30, 40]);
                world.until(45);
                resume(world);
                send_at(world, &[50, 60, 200, 201]);
                world.until(5 * DAY);
                let expected = [&[Completed, Canceled][..], &[Completed; 7], &[Canceled]];
                assert_eq!(world.statuses("f"), expected.concat());
                world.is_clean();
            });
        }
    }
}

#[test]
fn a_line_that_never_catches_up_gets_its_timeout_back() {
    let (timeouts, program) = (json!({"start": "5s"}), json!([{"id": "a", "takes": 150}]));
    story(
        &json!({"id": "f", "concurrency": 1, "timeouts": timeouts, "program": program}),
        |world| {
            pause(world);
            send_at(world, &[0]);
            world.until(10);
            resume(world);
            send_at(world, &[150]);
            world.until(DAY);
            assert_eq!(world.statuses("f"), [Completed, Canceled]);
        },
    );
}
