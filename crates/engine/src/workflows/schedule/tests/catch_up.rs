//! The option `catch-up=once`.

use proto::steadfast::api::v1::RunOutcome::{Failed, Open, Skipped};
use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status,
};

use super::world::{World, catch_up_once, every};

const SIX_DAYS: i64 = 6 * 24 * 3600;

fn each_minute(policy: Overlap) -> World {
    let mut schedule = every(60, policy);
    catch_up_once(&mut schedule);
    World::new(schedule)
}

#[test]
fn only_the_latest_time_of_an_outage_runs() {
    for policy in [Overlap::Skip, Overlap::BufferAll, Overlap::TerminateOther, Overlap::AllowAll] {
        let mut world = each_minute(policy);
        world.sleep(SIX_DAYS);
        world.pass(0);
        assert_eq!(world.runs(), [(60, Skipped, 8639), (SIX_DAYS, Open, 1)], "{policy:?}");
        assert_eq!(world.counts(), (1, 8639, 0, 0, 0));
    }
}

#[test]
fn it_waits_for_the_run_from_before_the_outage() {
    let mut world = each_minute(Overlap::Skip);
    world.pass(60);
    world.sleep(90);
    world.pass(0);
    assert_eq!(world.runs(), [(60, Open, 1), (120, Open, 1)]);
    world.pass(30);
    world.finish(Status::Failed);
    assert_eq!(world.take_log(), ["start 12:01:00", "end 12:01:00", "start 12:03:00"]);
    // Without an outage, the overlap policy applies again.
    world.pass(60);
    assert_eq!(
        world.runs(),
        [(60, Failed, 1), (120, Skipped, 1), (180, Open, 1), (240, Skipped, 1)]
    );
}

#[test]
fn an_update_right_after_the_outage_loses_no_time() {
    let mut world = each_minute(Overlap::Skip);
    world.sleep(SIX_DAYS + 30);
    world.update(every(3600, Overlap::Skip), None);
    assert_eq!(world.runs(), [(60, Skipped, 8639), (SIX_DAYS, Open, 1)]);
}
