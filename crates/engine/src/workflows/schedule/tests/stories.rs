//! Stories of schedules (docs/reference/behaviour.md#schedules).

use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status,
};
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    BackfillRequest, CalendarSpec, Schedule, SchedulePatch, ScheduleState,
    TriggerImmediatelyRequest,
};

use super::world::{NOON, SECOND, World, every};
use crate::machine;
use crate::machine::{ExecutionState, Journaled, MessageAnswer};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
use crate::workflows::schedule::Input;
use crate::workflows::schedule::spec::Spec;

fn trigger(policy: Overlap) -> SchedulePatch {
    SchedulePatch {
        trigger_immediately: Some(TriggerImmediatelyRequest {
            overlap_policy: policy as i32,
            scheduled_time: None,
        }),
        ..SchedulePatch::default()
    }
}

pub(super) fn backfill(from: i64, to: i64, policy: Overlap) -> SchedulePatch {
    let time = |seconds: i64| Some(Timestamp(NOON + seconds * SECOND).to_proto());
    SchedulePatch {
        backfill_request: vec![BackfillRequest {
            start_time: time(from),
            end_time: time(to),
            overlap_policy: policy as i32,
        }],
        ..SchedulePatch::default()
    }
}

fn pause(notes: &str) -> SchedulePatch {
    SchedulePatch { pause: notes.to_owned(), ..SchedulePatch::default() }
}

fn unpause(notes: &str) -> SchedulePatch {
    SchedulePatch { unpause: notes.to_owned(), ..SchedulePatch::default() }
}

/// A schedule without any times.
fn idle() -> Schedule {
    let mut schedule = every(60, Overlap::Skip);
    schedule.spec = None;
    schedule
}

#[test]
fn actions_one_after_another() {
    let mut world = World::new(every(60, Overlap::Skip));
    for minute in 1..=3 {
        world.pass(60);
        world.finish(Status::Completed);
        let expected = [format!("start 12:0{minute}:00"), format!("end 12:0{minute}:00")];
        assert_eq!(world.take_log(), expected);
    }
    assert_eq!(world.counts(), (3, 0, 0, 0, 0));
    let info = world.describe().info.expect("info");
    let statuses = info.recent_actions.iter().map(|a| a.start_workflow_status);
    assert!(statuses.eq([Status::Completed as i32; 3]));
    let next = info.future_action_times.iter().map(|t| t.seconds * SECOND - NOON);
    assert!(next.eq((4..14).map(|minute| minute * 60 * SECOND)));
}

#[test]
fn skip() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(150);
    assert_eq!(world.counts(), (1, 1, 0, 0, 0));
    world.finish(Status::Completed);
    world.pass(60);
    let expected = ["start 12:01:00", "end 12:01:00", "start 12:03:00"];
    assert_eq!(world.take_log(), expected);
}

#[test]
fn buffer_one() {
    let mut world = World::new(every(60, Overlap::BufferOne));
    world.pass(240);
    assert_eq!(world.counts(), (1, 2, 0, 0, 1));
    world.finish(Status::Completed);
    // The buffer keeps the first start that had to wait.
    assert_eq!(world.take_log(), ["start 12:01:00", "end 12:01:00", "start 12:02:00"]);
}

#[test]
fn buffer_all() {
    let mut world = World::new(every(60, Overlap::BufferAll));
    world.pass(240);
    assert_eq!(world.counts(), (1, 0, 0, 0, 3));
    for _ in 0..3 {
        world.finish(Status::Completed);
    }
    assert_eq!(world.counts(), (4, 0, 0, 0, 0));
}

#[test]
fn a_full_buffer_drops_and_counts() {
    let mut world = World::new(every(1, Overlap::BufferAll));
    world.pass(1005);
    assert_eq!(world.counts(), (1, 0, 4, 0, 1000));
}

#[test]
fn cancel_other() {
    let mut world = World::new(every(60, Overlap::CancelOther));
    world.pass(180);
    // Each due time asks the action to cancel, and the buffered start waits for its end.
    assert_eq!(world.take_log(), ["start 12:01:00", "cancel 12:01:00", "cancel 12:01:00"]);
    world.finish(Status::Canceled);
    assert_eq!(world.take_log(), ["end 12:01:00", "start 12:03:00"]);
    assert_eq!(world.counts(), (2, 1, 0, 0, 0));
}

#[test]
fn terminate_other() {
    let mut world = World::new(every(60, Overlap::TerminateOther));
    world.pass(120);
    assert_eq!(world.take_log(), ["start 12:01:00", "terminate 12:01:00"]);
    world.finish(Status::Terminated);
    assert_eq!(world.take_log(), ["end 12:01:00", "start 12:02:00"]);
}

#[test]
fn allow_all() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    world.pass(180);
    assert_eq!(world.counts(), (3, 0, 0, 0, 0));
    assert!(world.describe().info.expect("info").running_workflows.is_empty());
    world.finish(Status::Failed);
    let recent = world.describe().info.expect("info").recent_actions;
    let statuses: Vec<_> = recent.iter().map(|a| a.start_workflow_status).collect();
    let running = Status::Running as i32;
    assert_eq!(statuses, [Status::Failed as i32, running, running]);
}

#[test]
fn a_trigger_during_an_action_is_skipped_and_counted() {
    let mut world = World::new(idle());
    world.patch(trigger(Overlap::Unspecified));
    world.pass(1);
    world.patch(trigger(Overlap::Unspecified));
    assert_eq!(world.counts(), (1, 1, 0, 0, 0));
    // The trigger's policy replaces the schedule's.
    world.pass(1);
    world.patch(trigger(Overlap::AllowAll));
    assert_eq!(world.counts(), (2, 1, 0, 0, 0));
}

#[test]
fn triggers_of_one_second_run_beside_each_other() {
    let mut world = World::new(idle());
    for _ in 0..20 {
        world.patch(trigger(Overlap::AllowAll));
    }
    assert_eq!(world.counts(), (20, 0, 0, 0, 0));
}

#[test]
fn an_initial_patch_acts_at_once() {
    let mut world = World::with_patch(idle(), Some(trigger(Overlap::Unspecified)));
    world.deliver();
    assert_eq!(world.take_log(), ["start 12:00:00"]);
    let running = world.describe().info.expect("info").running_workflows;
    assert_eq!(running[0].workflow_id, "w-2026-11-22T12:00:00Z");
}

#[test]
fn a_backfill_includes_both_ends() {
    let mut world = World::new(every(3600, Overlap::Skip));
    world.patch(backfill(-7200, 0, Overlap::AllowAll));
    assert_eq!(world.take_log(), ["start 10:00:00", "start 11:00:00", "start 12:00:00"]);
    // A closed workflow can be started again, but a running one cannot.
    world.finish(Status::Completed);
    world.take_log();
    world.pass(1);
    world.patch(backfill(-7200, -3600, Overlap::AllowAll));
    assert_eq!(world.take_log(), ["start 10:00:00", "refused 11:00:00"]);
}

#[test]
fn a_long_backfill_goes_on_by_itself() {
    let mut world = World::new(idle());
    let mut schedule = every(60, Overlap::Skip);
    schedule.state = Some(ScheduleState { paused: true, ..ScheduleState::default() });
    world.update(schedule, None);
    world.patch(backfill(-60 * 60, -60, Overlap::AllowAll));
    assert_eq!(world.counts().0, 10);
    world.pass(10);
    assert_eq!(world.counts(), (60, 0, 0, 0, 0));
    world.patch(backfill(-120 * 60, -61 * 60, Overlap::BufferAll));
    world.pass(10);
    assert_eq!(world.counts(), (61, 0, 0, 0, 59));
}

#[test]
fn paused_times_are_not_made_up_for() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    world.patch(pause("lunch"));
    assert_eq!(world.state().next_deadline(), None);
    let state = world.describe().schedule.expect("a schedule").state;
    let state = state.expect("state");
    assert_eq!((state.paused, state.notes.as_str()), (true, "lunch"));
    world.pass(3600);
    world.patch(unpause("back"));
    world.pass(60);
    assert_eq!(world.take_log(), ["start 13:01:00"]);
    assert_eq!(world.counts(), (1, 0, 0, 0, 0));
    assert_eq!(world.describe().conflict_token[..], 3_i64.to_be_bytes());
}

#[test]
fn what_was_due_before_a_pause_is_done() {
    let mut world = World::new(every(60, Overlap::AllowAll));
    world.sleep(60);
    world.patch(pause("late"));
    assert_eq!(world.take_log(), ["start 12:01:00"]);
}

#[test]
fn catchup_window() {
    let mut schedule = every(60, Overlap::AllowAll);
    let seconds = 1; // becomes 10
    let window = proto::Duration { seconds, nanos: 0 };
    schedule.policies.as_mut().expect("there").catchup_window = Some(window);
    let mut world = World::new(schedule);
    // The schedule is not processed for ten minutes, so nine times are outside the window.
    world.sleep(605);
    world.pass(0);
    assert_eq!(world.take_log(), ["start 12:10:00"]);
    assert_eq!(world.counts(), (1, 0, 0, 9, 0));
    world.pass(0);
    assert_eq!(world.counts(), (1, 0, 0, 9, 0));
}

#[test]
fn a_long_absence_is_caught_up_with() {
    let mut world = World::new(every(1, Overlap::Skip));
    world.sleep(25_000);
    world.pass(0);
    let (actions, skipped, dropped, missed, waiting) = world.counts();
    assert_eq!(actions + skipped + dropped + missed + waiting, 25_000);
    assert_eq!((actions, missed, waiting), (1, 0, 0));
}

#[test]
fn limited_actions_count_down_with_automatic_ones() {
    let mut schedule = every(60, Overlap::AllowAll);
    schedule.state = Some(ScheduleState {
        limited_actions: true,
        remaining_actions: 2,
        ..ScheduleState::default()
    });
    let mut world = World::new(schedule);
    assert_eq!(world.describe().info.expect("info").future_action_times.len(), 2);
    world.patch(trigger(Overlap::Unspecified));
    world.pass(300);
    let expected = ["start 12:00:00", "start 12:01:00", "start 12:02:00"];
    assert_eq!(world.take_log(), expected);
    let state = world.describe().schedule.expect("a schedule").state;
    assert_eq!(state.expect("state").remaining_actions, 0);
    assert_eq!(world.describe().conflict_token[..], 3_i64.to_be_bytes());
}

#[test]
fn pause_on_failure() {
    for (status, notes) in [
        (Status::Failed, "paused due to workflow failure: w-2026-11-22T12:01:00Z: boom"),
        (Status::TimedOut, "paused due to workflow timeout: w-2026-11-22T12:01:00Z"),
        (Status::Canceled, ""),
        (Status::Terminated, ""),
        (Status::Completed, ""),
    ] {
        let mut schedule = every(60, Overlap::Skip);
        schedule.policies.as_mut().expect("there").pause_on_failure = true;
        let mut world = World::new(schedule);
        world.pass(60);
        world.finish(status);
        let state = world.describe().schedule.expect("a schedule").state;
        let state = state.expect("state");
        assert_eq!((state.notes.as_str(), state.paused), (notes, !notes.is_empty()));
    }
}

#[test]
fn results_are_passed_on() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(60);
    world.finish(Status::Completed);
    assert!(world.state().core.last_completion_result.is_some());
    world.pass(60);
    world.finish(Status::Failed);
    // A failure does not replace the last result.
    assert!(world.state().core.last_completion_result.is_some());
    assert!(world.state().core.continued_failure.is_some());
    world.pass(60);
    world.finish(Status::Completed);
    assert!(world.state().core.continued_failure.is_none());
}

#[test]
fn an_update_with_an_old_token_is_refused() {
    let mut world = World::new(every(60, Overlap::Skip));
    let refused = world.try_update(every(3600, Overlap::Skip), Some(5));
    assert!(matches!(refused, Err(Rejection::FailedPrecondition(_))));
    assert_eq!(world.describe().info.expect("info").update_time, None);
    world.update(every(3600, Overlap::Skip), Some(1));
    assert_eq!(world.describe().conflict_token[..], 2_i64.to_be_bytes());
    world.update(every(30, Overlap::Skip), None);
    assert_eq!(world.describe().conflict_token[..], 3_i64.to_be_bytes());
    world.pass(30);
    assert_eq!(world.take_log(), ["start 12:00:30"]);
}

#[test]
fn an_update_acts_on_its_own_times_only() {
    let mut world = World::new(every(3600, Overlap::AllowAll));
    world.pass(1801);
    // The new spec does not apply to times before the update.
    world.update(every(60, Overlap::AllowAll), None);
    world.pass(59);
    assert_eq!(world.take_log(), ["start 12:31:00"]);
}

#[test]
fn an_end_that_overtakes_the_answer_to_the_start() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.sleep(60);
    world.input(Input::Deadline).expect("taken");
    let sent = world.sent.pop_front().expect("a start");
    let seq = sent.seq;
    let answer = world.take(sent);
    let id = "w-2026-11-22T12:01:00Z";
    let closed = world.end(id, Status::Completed);
    let closed = || Input::ActionClosed(Box::new(closed.clone()));
    world.input(closed()).expect("taken");
    world.input(Input::MessageAnswered(seq, answer)).expect("taken");
    world.input(closed()).expect("taken");
    assert_eq!(world.counts(), (1, 0, 0, 0, 0));
    let info = world.describe().info.expect("info");
    assert_eq!(info.recent_actions[0].start_workflow_status, Status::Completed as i32);
    assert!(info.running_workflows.is_empty());
}

#[test]
fn an_update_does_not_change_the_workflow_id_of_a_requested_start() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.sleep(60);
    world.input(Input::Deadline).expect("taken");
    // The start arrives, but its answer does not.
    let sent = world.sent.pop_front().expect("a start");
    world.take(sent);
    let state = world.state();
    let mut earlier = state.clone();
    earlier.core.requested[0].workflow_id.clear();
    let snapshot = machine::snapshot(&earlier);
    let loaded = machine::load(state.id.clone(), state.run_id, snapshot, []);
    assert!(state.same_durable(&loaded.expect("a snapshot of an earlier version")));

    let mut schedule = every(60, Overlap::Skip);
    let action = schedule.action.as_mut().and_then(|action| action.action.as_mut());
    let Action::StartWorkflow(start) = action.expect("an action");
    start.workflow_id = "other".to_owned();
    world.update(schedule, None);
    world.crash();
    world.deliver();
    let running = world.describe().info.expect("info").running_workflows;
    assert_eq!(running[0].workflow_id, "w-2026-11-22T12:01:00Z");
}

#[test]
fn after_a_crash_nothing_starts_twice() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.sleep(60);
    world.input(Input::Deadline).expect("taken");
    // The start arrives, but the crash loses its answer.
    let sent = world.sent.pop_front().expect("a start");
    world.take(sent);
    world.crash();
    world.deliver();
    assert_eq!(world.take_log(), ["start 12:01:00"]);
    assert_eq!(world.counts(), (1, 0, 0, 0, 0));
}

#[test]
fn deleted() {
    let mut world = World::new(every(60, Overlap::Skip));
    world.pass(60);
    world.input(Input::Delete).expect("taken");
    assert_eq!(world.state().next_deadline(), None);
    assert_eq!(world.input(Input::Delete), Err(Rejection::AlreadyCompleted));
    let described = crate::workflows::schedule::describe(world.state(), Timestamp(world.time()));
    let expected = Rejection::NotFound("schedule not found".to_owned());
    assert_eq!(described.expect_err("gone"), expected);
    // The running workflow continues, and the schedule records its end.
    world.finish(Status::Completed);
    assert_eq!(world.take_log(), ["start 12:01:00", "end 12:01:00"]);
}

#[test]
fn a_schedule_without_more_to_do_ends_after_a_week() {
    let mut world = World::new(idle());
    let week = 7 * 24 * 3600;
    world.pass(week - 1);
    assert!(world.state().is_open());
    world.pass(1);
    assert!(!world.state().is_open());
    let mut paused = idle();
    paused.state = Some(ScheduleState { paused: true, ..ScheduleState::default() });
    let mut world = World::new(paused);
    world.pass(2 * week);
    assert!(world.state().is_open());
}

/// Each change starts the week again.
#[test]
fn every_change_begins_the_week_anew() {
    let day = 24 * 3600;
    let update = |world: &mut World| world.update(idle(), None);
    let unpause_late = |world: &mut World| {
        world.patch(pause("for long"));
        world.pass(30 * day);
        world.patch(unpause("to be given more"));
    };
    let unpause_again = |world: &mut World| world.patch(unpause("again"));
    let act = |world: &mut World| {
        world.patch(trigger(Overlap::Skip));
        world.pass(30 * day);
        world.finish(Status::Completed);
    };
    let act_beside = |world: &mut World| {
        world.patch(trigger(Overlap::AllowAll));
        world.finish(Status::Completed);
    };
    let make_up = |world: &mut World| world.patch(backfill(-60, 0, Overlap::Skip));
    let changes: [&dyn Fn(&mut World); 6] =
        [&update, &unpause_late, &unpause_again, &act, &act_beside, &make_up];
    for (case, change) in changes.into_iter().enumerate() {
        let mut world = World::new(idle());
        world.pass(6 * day);
        change(&mut world);
        world.pass(7 * day - 2);
        assert!(world.state().is_open(), "case {case}");
        world.pass(4);
        assert!(!world.state().is_open(), "case {case}");
    }
}

/// A spec that matches every second, but excludes them all one by one.
fn all_excluded() -> Schedule {
    let mut schedule = every(1, Overlap::AllowAll);
    let mut spec = schedule.spec.take().expect("a spec");
    let excluded = ["0-57", "58,59"].map(|second| CalendarSpec {
        hour: "*".to_owned(),
        minute: "*".to_owned(),
        second: second.to_owned(),
        ..CalendarSpec::default()
    });
    spec.exclude_calendar = excluded.to_vec();
    let spec = Spec::compile(&spec).expect("fine");
    schedule.spec = Some(spec.canonical().clone());
    schedule
}

/// All backfills of a schedule share the budget of a step, and each step makes progress.
#[test]
fn backfills_that_find_nothing_go_on_in_small_steps() {
    let mut world = World::new(all_excluded());
    let century = 100 * 365 * 24 * 3600;
    for _ in 0..20 {
        world.patch(backfill(-century, century, Overlap::AllowAll));
    }
    let begins = NOON - century * SECOND;
    let searched = |world: &World| {
        let backfills = world.state().core.backfills.iter();
        backfills.map(|backfill| (backfill.after - begins) / SECOND).sum::<i64>()
    };
    let mut before = searched(&world);
    for _ in 0..20 {
        world.pass(1);
        let after = searched(&world);
        assert!(after > before, "it gets on");
        assert!(after - before < 40_000, "each second takes a check or more");
        before = after;
    }
    world.input(Input::Delete).expect("it listens");
    assert!(!world.state().is_open());
}

/// A spec that excludes nearly all of its times does not cost much, and no time is missed.
#[test]
fn exclusions_that_hide_many_times() {
    let mut schedule = every(1, Overlap::AllowAll);
    let mut spec = schedule.spec.take().expect("a spec");
    spec.exclude_calendar = vec![
        CalendarSpec {
            hour: "0-10,12-23".to_owned(),
            minute: "*".to_owned(),
            second: "*".to_owned(),
            ..CalendarSpec::default()
        },
        CalendarSpec {
            hour: "11".to_owned(),
            minute: "1-59".to_owned(),
            second: "*".to_owned(),
            ..CalendarSpec::default()
        },
        CalendarSpec {
            hour: "11".to_owned(),
            second: "1-59".to_owned(),
            ..CalendarSpec::default()
        },
    ];
    let spec = Spec::compile(&spec).expect("fine");
    schedule.spec = Some(spec.canonical().clone());
    let mut world = World::new(schedule);
    world.pass(2 * 86_400);
    assert_eq!(world.take_log(), ["start 11:00:00", "start 11:00:00"]);
}

#[test]
fn the_end_of_an_action_replaces_the_lost_answer_to_its_start() {
    let mut world = World::with_patch(every(3600, Overlap::Skip), Some(trigger(Overlap::Skip)));
    let start = world.sent.pop_front().unwrap();
    world.take(start);
    world.finish(Status::Completed);
    assert_eq!(world.counts().0, 1);
    assert!(world.state().core.outbox.is_empty());
}

#[test]
fn a_refused_job_counts_as_a_failed_action_and_blocks_no_later_one() {
    let mut world = World::with_patch(every(3600, Overlap::Skip), Some(trigger(Overlap::Skip)));
    let start = world.sent.pop_front().unwrap();
    world.input(Input::MessageAnswered(start.seq, MessageAnswer::JobRefused("no".into()))).unwrap();
    let recent = world.describe().info.unwrap().recent_actions;
    assert_eq!(recent[0].start_workflow_status(), Status::Failed);
    world.pass(3600);
    assert_eq!(world.running.len(), 1);
}
