//! The wall clock is set back. `World::time` is the server's time, so it is ahead from then on.

use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status,
};
use proto::temporal::api::schedule::v1::{CalendarSpec, Schedule, SchedulePatch, ScheduleSpec};

use super::world::{World, every};
use crate::workflows::schedule::Input;
use crate::workflows::schedule::spec::Spec;

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Every day at 18:00. The world begins at noon.
fn daily() -> Schedule {
    calendars(CalendarSpec { hour: "18".to_owned(), ..CalendarSpec::default() })
}

fn calendars(calendar: CalendarSpec) -> Schedule {
    let spec = ScheduleSpec { calendar: vec![calendar], ..ScheduleSpec::default() };
    let spec = Spec::compile(&spec).expect("fine");
    Schedule { spec: Some(spec.canonical().clone()), ..every(60, Overlap::AllowAll) }
}

/// The server notices at once that the clock is set back.
fn set_back(world: &mut World, seconds: i64) {
    world.set_clock(-seconds);
    notice(world);
}

fn notice(world: &mut World) {
    world.input(Input::Deadline).expect("taken");
    world.deliver();
}

#[test]
fn a_time_of_day_is_that_of_the_wall_clock() {
    for step in [5, HOUR, 5 * HOUR] {
        let mut world = World::new(daily());
        set_back(&mut world, step);
        world.pass(6 * HOUR + step - 1);
        assert!(world.take_log().is_empty(), "{step}");
        world.pass(1);
        assert_eq!(world.take_log(), ["start 18:00:00"], "{step}");
        world.pass(DAY - 1);
        assert!(world.take_log().is_empty(), "{step}");
        world.pass(1);
        assert_eq!(world.take_log(), ["start 18:00:00"], "{step}");
    }
}

#[test]
fn what_was_done_before_a_step_back_is_not_done_again() {
    let mut world = World::new(daily());
    world.pass(7 * HOUR);
    assert_eq!(world.take_log(), ["start 18:00:00"]);
    // It is 17:00 again.
    set_back(&mut world, 2 * HOUR);
    world.pass(DAY);
    assert!(world.take_log().is_empty());
    world.pass(HOUR);
    assert_eq!(world.take_log(), ["start 18:00:00"]);
}

#[test]
fn a_schedule_of_short_intervals_does_not_stand_still() {
    for step in [5, HOUR, DAY] {
        let mut world = World::new(every(MINUTE, Overlap::Skip));
        world.pass(MINUTE);
        world.finish(Status::Completed);
        set_back(&mut world, step);
        for _ in 0..5 {
            // Each pass is two intervals long.
            world.pass(2 * MINUTE);
            world.finish(Status::Completed);
        }
        let (actions, skipped, ..) = world.counts();
        // One action every minute. One may be missing where the clock repeats a minute.
        assert!((10..=11).contains(&(actions + skipped)), "{step}");
    }
}

#[test]
fn backfills_go_on_after_a_step_back() {
    let mut world = World::new(daily());
    world.patch(super::stories::backfill(-30 * DAY, 0, Overlap::AllowAll));
    let before = world.take_log().len();
    assert!(before < 30);
    set_back(&mut world, HOUR);
    world.pass(MINUTE);
    assert_eq!(before + world.take_log().len(), 30);
}

/// Passes the time second by second. Each action must start when the wall clock shows its time. Returns the log.
fn pass_in_time(world: &mut World, seconds: i64) -> Vec<String> {
    world.take_log();
    let mut all = Vec::new();
    for _ in 0..seconds {
        world.pass(1);
        let shown = jiff::Timestamp::from_nanosecond(world.wall().into()).expect("fine");
        let log = world.take_log();
        for line in log.iter().filter(|line| line.starts_with("start")) {
            let shown = shown.to_string();
            assert!(shown.ends_with(&format!("T{}Z", &line["start ".len()..])), "{shown}: {log:?}");
        }
        all.extend(log);
    }
    all
}

/// The server's time may be hours ahead because of an earlier correction. A schedule must never follow it.
#[test]
fn a_schedule_does_not_run_ahead_of_the_wall_clock() {
    let touches: [fn(&mut World); 5] = [
        |_| {},
        |world| {
            for (pause, unpause) in [("p", ""), ("", "u")] {
                let (pause, unpause) = (pause.to_owned(), unpause.to_owned());
                world.patch(SchedulePatch { pause, unpause, ..SchedulePatch::default() });
            }
        },
        |world| world.update(every(10, Overlap::AllowAll), None),
        |world| world.finish(Status::Completed),
        World::crash,
    ];
    for ahead in [0, 2 * HOUR, 8 * DAY] {
        for step in [1, 3, 30, HOUR, 3 * HOUR, 2 * DAY] {
            for (index, touch) in touches.iter().enumerate() {
                let schedule = every(10, Overlap::AllowAll);
                let mut world = World::with_clock_behind(schedule, None, ahead);
                world.pass(MINUTE + 1);
                set_back(&mut world, step);
                touch(&mut world);
                let context = format!("{ahead} {step} {index}");
                let starts = pass_in_time(&mut world, 61).len();
                let expected = if step > 600 { 6..=7 } else { 3..=6 };
                assert!(expected.contains(&starts), "{context}: {starts}");
            }
        }
    }
}

#[test]
fn after_a_correction_actions_come_at_their_times_of_day() {
    for (wrong, policy) in [
        (HOUR, Overlap::AllowAll),
        (HOUR, Overlap::Skip),
        (3 * HOUR + 30, Overlap::Skip),
        (8 * DAY + 5, Overlap::Skip),
    ] {
        let mut world = World::new(every(MINUTE, policy));
        world.pass(5);
        world.set_clock(wrong);
        world.pass(30);
        while !world.running.is_empty() {
            world.finish(Status::Completed);
        }
        set_back(&mut world, wrong);
        let log = pass_in_time(&mut world, MINUTE);
        assert_eq!(log, ["start 12:01:00"], "{wrong}");
    }
}

#[test]
fn a_time_that_passes_before_the_server_notices_a_correction_is_not_lost() {
    let mut world = World::new(every(MINUTE, Overlap::Skip));
    world.pass(50);
    world.set_clock(HOUR);
    world.pass(5);
    world.finish(Status::Completed);
    world.take_log();
    world.set_clock(-HOUR);
    world.sleep(20);
    notice(&mut world);
    assert_eq!(world.take_log(), ["start 12:01:00"]);
}

#[test]
fn a_step_back_that_is_noticed_within_the_jitter_repeats_no_action() {
    let mut schedule = daily();
    schedule.spec.as_mut().unwrap().jitter = Some(proto::Duration { seconds: 300, nanos: 0 });
    let mut world = World::new(schedule);
    world.pass(6 * HOUR + 5 * MINUTE);
    assert_eq!(world.take_log(), ["start 18:00:00"]);
    world.set_clock(-5 * MINUTE - 1);
    world.sleep(1);
    assert!(world.wall() < world.state().core.processed_to, "the action had no jitter");
    notice(&mut world);
    world.pass(HOUR);
    assert_eq!(world.take_log(), [""; 0]);
}

/// A schedule that is due only within one minute. The clock is ahead for a moment, and shows this minute.
#[test]
fn a_short_correction_repeats_nothing_and_loses_nothing() {
    let calendar = CalendarSpec {
        hour: "12".to_owned(),
        minute: "3".to_owned(),
        second: "*/10".to_owned(),
        ..CalendarSpec::default()
    };
    let mut world = World::new(calendars(calendar));
    world.pass(5);
    world.set_clock(3 * MINUTE);
    world.pass(12);
    assert_eq!(world.take_log(), ["start 12:03:00", "start 12:03:10"]);
    set_back(&mut world, 3 * MINUTE);
    let log = pass_in_time(&mut world, HOUR);
    assert_eq!(log, ["start 12:03:20", "start 12:03:30", "start 12:03:40", "start 12:03:50"]);
}

#[test]
fn a_spec_that_began_while_the_clock_was_ahead_is_not_taken_for_processed() {
    let at = |hour: &str, minute: &str| {
        let (hour, minute) = (hour.to_owned(), minute.to_owned());
        calendars(CalendarSpec { hour, minute, ..CalendarSpec::default() })
    };
    let mut world = World::new(at("11", "30"));
    set_back(&mut world, HOUR);
    assert_eq!(pass_in_time(&mut world, HOUR), ["start 11:30:00"]);

    let mut world = World::new(daily());
    world.pass(6 * HOUR + 30 * MINUTE);
    set_back(&mut world, HOUR);
    world.update(at("17", "45"), None);
    assert_eq!(pass_in_time(&mut world, HOUR), ["start 17:45:00"]);
}

/// A machine boots with a clock that is behind, and then the clock is corrected.
#[test]
fn a_clock_that_is_behind_for_a_while_repeats_no_backlog() {
    for behind in [5 * MINUTE, 5 * HOUR, 30 * DAY] {
        let mut world = World::new(every(MINUTE, Overlap::AllowAll));
        world.pass(6 * HOUR);
        set_back(&mut world, behind);
        let meanwhile = pass_in_time(&mut world, 2 * MINUTE).len();
        assert!(meanwhile <= 2);
        world.set_clock(behind);
        world.pass(MINUTE);
        let starts = ["start 18:01:00", "start 18:02:00", "start 18:03:00"];
        assert_eq!(world.take_log(), starts, "{behind}");
    }
}
