//! The runs and the health of a schedule.

use prost::Message as _;
use proto::steadfast::api::v1::RecurringAction::{Pause, Resume, Run};
use proto::steadfast::api::v1::RecurringState::{Failing, Ok as Fine, Overdue, Paused};
use proto::steadfast::api::v1::RunOutcome::{Failed, Missed, Open, Skipped, Succeeded};
use proto::temporal::api::common::v1::Memo;
use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status,
};
use proto::temporal::api::schedule::v1::{SchedulePatch, ScheduleState};

use super::world::{World, every};
use crate::machine::{self, ActionClosed, ExecutionState, MessageAnswer};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::schedule::record::{Change, ChangeKind};
use crate::workflows::schedule::{Input, State, listed_work, recurring_work};

const HOUR: i64 = 3600;
const WEEK: i64 = 7 * 24 * HOUR;
const FIRST: &str = "w-2026-11-22T12:01:00Z";

fn tell(world: &mut World, closed: &ActionClosed) {
    world.input(Input::ActionClosed(Box::new(closed.clone()))).unwrap();
}

fn paused_on_failure() -> World {
    let mut schedule = every(60, Overlap::Skip);
    schedule.policies.as_mut().unwrap().pause_on_failure = true;
    let mut world = World::new(schedule);
    world.pass(60);
    world.finish(Status::Failed);
    world
}

#[test]
fn a_hung_run_is_overdue_under_each_policy() {
    use Overlap::*;
    for policy in [Skip, BufferOne, BufferAll, CancelOther, TerminateOther, AllowAll] {
        let mut world = World::new(every(60, policy));
        world.pass(119);
        assert_eq!(world.work().state(), Fine, "{policy:?}");
        world.pass(181);
        assert_eq!(world.work().state(), Overdue, "{policy:?}");
        assert_eq!(world.runs().iter().map(|(_, _, count)| count).sum::<u64>(), 5);
        world.finish(Status::Completed);
        assert_eq!(world.work().state(), Fine, "{policy:?}");
    }
}

#[test]
fn skipped_times_in_a_row_do_not_span_a_pause() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(180);
    world.change(Pause).unwrap();
    world.pass(120);
    world.change(Resume).unwrap();
    assert_eq!(world.work().state(), Fine);
    world.pass(180);
    assert_eq!(world.runs(), [(60, Open, 1), (120, Skipped, 2), (360, Skipped, 3)]);
    assert_eq!(world.work().state(), Overdue);
}

#[test]
fn a_missed_time_is_a_problem_until_a_success() {
    let mut schedule = every(HOUR, Overlap::Skip);
    schedule.policies.as_mut().unwrap().catchup_window = Some(proto::Duration::default());
    let mut world = World::new(schedule);
    world.sleep(HOUR + 60);
    world.pass(0);
    assert_eq!((world.work().state(), world.runs()), (Overdue, vec![(HOUR, Missed, 1)]));
    world.change(Run).unwrap();
    assert!(matches!(world.change(Run), Err(Rejection::FailedPrecondition(_))));
    assert_eq!(world.work().state(), Overdue);
    world.finish(Status::Completed);
    assert_eq!(world.work().state(), Fine);
}

#[test]
fn a_refused_start_is_a_failure() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.sleep(60);
    world.input(Input::Deadline).unwrap();
    let seq = world.sent.pop_front().unwrap().seq;
    world.input(Input::MessageAnswered(seq, MessageAnswer::OverrideRefused(()))).unwrap();
    assert_eq!((world.work().state(), world.runs()), (Failing, vec![(60, Failed, 1)]));
}

#[test]
fn a_job_whose_id_a_trigger_has_taken_is_skipped() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    world.sleep(59);
    (0..2).for_each(|_| world.change(Run).unwrap());
    world.sleep(1);
    world.input(Input::Deadline).unwrap();
    let seq = world.sent.pop_front().unwrap().seq;
    let refusal = MessageAnswer::JobRefused(format!("the queue has a job {FIRST} already"));
    world.input(Input::MessageAnswered(seq, refusal)).unwrap();
    assert_eq!(world.runs(), [(59, Open, 1), (60, Open, 1), (60, Skipped, 1)]);
}

#[test]
fn a_run_that_the_server_terminates_has_failed() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(60);
    let mut closed = world.end(FIRST, Status::Failed);
    closed.set_status(Status::Terminated);
    tell(&mut world, &closed);
    assert_eq!(world.work().state(), Failing);
    assert_eq!(world.state().core.continued_failure, None);
}

#[test]
fn the_oldest_of_many_open_runs_counts_once() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    world.pass(120 * 60);
    assert_eq!(world.runs()[0], (60, Open, 1));
    let closed = world.end(FIRST, Status::Failed);
    (0..2).for_each(|_| tell(&mut world, &closed));
    let health = world.work().health.unwrap();
    let failure = health.failure.unwrap();
    assert_eq!((&*failure.id, &*failure.error, health.failure_count), (FIRST, "boom", 1));
    assert_eq!(world.runs().len(), 100);
    assert!(world.row().memo.len() < 2048);
}

#[test]
fn only_the_pause_of_a_person_ends_a_failure() {
    let mut world = paused_on_failure();
    for (paused, expected) in [(true, Failing), (false, Failing), (true, Paused), (false, Fine)] {
        let mut schedule = world.describe().schedule.unwrap();
        schedule.state.as_mut().unwrap().paused = paused;
        world.update(schedule, None);
        assert_eq!(world.work().state(), expected);
    }
    for (action, expected) in [(Resume, Failing), (Pause, Paused)] {
        let mut world = paused_on_failure();
        world.change(action).unwrap();
        assert_eq!(world.work().state(), expected);
    }
}

#[test]
fn a_schedule_that_nobody_resumes_after_its_repair_becomes_overdue() {
    let mut world = paused_on_failure();
    world.change(Run).unwrap();
    world.finish(Status::Completed);
    assert_eq!(world.work().state(), Fine);
    world.pass(120);
    assert_eq!(world.work().state(), Overdue);
}

#[test]
fn a_retry_that_succeeds_ends_the_failure_even_if_that_is_reported_again() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(60);
    let failed = world.end(FIRST, Status::Failed);
    tell(&mut world, &failed);
    world.pass(10);
    let retried = ActionClosed {
        status: Status::Completed.into(),
        failure: None,
        end_time: Some(world.time()),
        is_retry: true,
        ..failed.clone()
    };
    for closed in [&retried, &failed] {
        tell(&mut world, closed);
        assert_eq!((world.work().state(), world.runs()), (Fine, vec![(60, Succeeded, 1)]));
    }
}

#[test]
fn the_grace_period_follows_a_new_spec_but_no_update_ends_a_problem() {
    let mut world = World::new(every(HOUR, Overlap::Skip));
    world.update(every(WEEK, Overlap::Skip), None);
    // The weekly run has been open for some days then.
    world.pass(WEEK + 1);
    world.update(every(HOUR, Overlap::Skip), None);
    world.pass(2 * HOUR - 2);
    assert_eq!((world.work().state(), world.running.len()), (Fine, 1));
    world.pass(1);
    assert_eq!(world.work().state(), Overdue);
    world.update(every(WEEK, Overlap::Skip), None);
    world.pass(WEEK);
    assert_eq!(world.work().state(), Overdue);
}

#[test]
fn a_schedule_whose_last_run_has_failed_does_not_expire() {
    let mut schedule = every(60, Overlap::Skip);
    schedule.state =
        Some(ScheduleState { limited_actions: true, remaining_actions: 1, ..Default::default() });
    let mut world = World::new(schedule);
    world.pass(60);
    world.finish(Status::Failed);
    world.pass(2 * WEEK);
    assert_eq!(world.work().state(), Failing);
    world.change(Run).unwrap();
    world.finish(Status::Completed);
    world.pass(WEEK);
    assert!(!world.state().is_open());
}

#[test]
fn the_snapshots_journals_and_rows_of_earlier_versions_give_the_same_state() {
    let after = |end: Option<Status>, seconds| {
        let mut world = World::new(every(60, Overlap::Skip));
        world.pass(60);
        end.into_iter().for_each(|status| world.finish(status));
        world.pass(seconds);
        world
    };
    let mut paused = after(Some(Status::Failed), 0);
    paused.change(Pause).unwrap();
    for (world, expected) in [
        (after(Some(Status::Completed), 90), Fine),
        (after(Some(Status::Failed), 90), Failing),
        (after(None, 90), Overdue),
        (paused_on_failure(), Failing),
        (paused, Paused),
    ] {
        let (mut earlier, now) = (world.state().clone(), Timestamp(world.wall()));
        earlier.core.history.clear();
        let (snapshot, record) = (machine::snapshot(&earlier), earlier.restart_journal());
        for (snapshot, record) in [(snapshot, None), (None, Some(record))] {
            let loaded: State =
                machine::load(earlier.id.clone(), earlier.run_id, snapshot, record).unwrap();
            assert_eq!(recurring_work(&loaded, now).unwrap().state(), expected);
        }
        let memo = Memo::decode(world.row().memo).unwrap().encode_to_vec().into();
        assert_eq!(listed_work("s", &memo, now).state(), expected);
    }
}

#[test]
fn the_reason_of_a_person_may_begin_like_that_of_the_server() {
    let mut world = paused_on_failure();
    let pause = "paused due to workflow migration".to_owned();
    world.patch(SchedulePatch { pause, ..SchedulePatch::default() });
    assert_eq!(world.work().state(), Paused);
}

#[test]
fn a_run_whose_end_an_earlier_version_ignores_does_not_stay_open() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    let (mut folded, before) = (world.state().clone(), world.changes.len());
    world.pass(13 * 60);
    for mut change in world.changes.split_off(before) {
        if let ChangeKind::Started(started) = &mut change {
            started.records_all_ends = false;
        }
        machine::Journaled::apply(&mut folded, &Change::from(change), Timestamp(world.wall()));
    }
    let history = &folded.core.history;
    assert_eq!((world.runs().len(), history.runs.len(), history.forgotten_to), (13, 10, 3));
}
