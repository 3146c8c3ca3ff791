//! Random worlds: inputs at any time, late, repeated, or with a crash between them. No time is processed twice, and
//! none is lost without being counted.

use std::collections::BTreeSet;

use proto::steadfast::api::v1::{RecurringAction, RunOutcome};
use proto::temporal::api::enums::v1::{
    ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus as Status,
};
use proto::temporal::api::schedule::v1::{
    BackfillRequest, Schedule, SchedulePatch, ScheduleState, TriggerImmediatelyRequest,
};

use super::world::{NOON, SECOND, World, catch_up_once, every};
use crate::machine::{ActionClosed, ExecutionState};
use crate::tests::random::Random;
use crate::values::recurring::RUNS_MAX;
use crate::values::time::Timestamp;
use crate::workflows::schedule::Input;
use crate::workflows::schedule::record::ChangeKind;
use crate::workflows::schedule::spec::{Budget, Next, Spec};

const SEEDS: u64 = 30;

fn number(random: &mut Random, sides: i64) -> i64 {
    random.below(sides as usize) as i64
}

fn policy(random: &mut Random) -> Overlap {
    let all = [
        Overlap::Unspecified,
        Overlap::Skip,
        Overlap::BufferOne,
        Overlap::BufferAll,
        Overlap::CancelOther,
        Overlap::TerminateOther,
        Overlap::AllowAll,
    ];
    all[random.below(7)]
}

fn draw_schedule(random: &mut Random) -> Schedule {
    let mut schedule = every(1 + number(random, 90), policy(random));
    let spec = schedule.spec.as_mut().expect("there");
    if random.below(2) == 0 {
        spec.jitter = Some(proto::Duration { seconds: number(random, 120), nanos: 0 });
    }
    let policies = schedule.policies.as_mut().expect("there");
    policies.pause_on_failure = random.below(3) == 0;
    if random.below(2) == 0 {
        policies.catchup_window = Some(proto::Duration { seconds: number(random, 300), nanos: 0 });
    }
    if random.below(4) == 0 {
        schedule.state = Some(ScheduleState {
            limited_actions: true,
            remaining_actions: number(random, 20),
            ..ScheduleState::default()
        });
    }
    schedule
}

fn draw_patch(random: &mut Random, time: i64) -> SchedulePatch {
    let mut patch = SchedulePatch::default();
    match random.below(4) {
        0 => patch.pause = "p".to_owned(),
        1 => patch.unpause = "u".to_owned(),
        2 => {
            patch.trigger_immediately = Some(TriggerImmediatelyRequest {
                overlap_policy: policy(random) as i32,
                scheduled_time: None,
            });
        }
        _ => {
            let start = time - number(random, 7200) * SECOND;
            let end = start + number(random, 1800) * SECOND;
            patch.backfill_request.push(BackfillRequest {
                start_time: Some(Timestamp(start).to_proto()),
                end_time: Some(Timestamp(end).to_proto()),
                overlap_policy: policy(random) as i32,
            });
        }
    }
    patch
}

/// Whether clients change the schedule. If not, all its times belong to one spec.
#[derive(Clone, Copy, PartialEq)]
enum Clients {
    None,
    All,
}

#[test]
fn random_lives_keep_count() {
    for seed in crate::tests::random::seeds(SEEDS) {
        life(seed, Clients::All);
        life(seed, Clients::None);
    }
}

/// This seed sets the clock back by less than ten minutes, over a time that has had its action.
#[test]
fn a_short_step_back_repeats_no_time() {
    life(1_798_719_996, Clients::None);
}

fn life(seed: u64, clients: Clients) {
    let mut random = Random(seed);
    let mut schedule = draw_schedule(&mut random);
    if clients == Clients::None {
        schedule.state = None;
        schedule.policies.as_mut().expect("there").pause_on_failure = false;
    }
    if seed % 4 == 1 {
        catch_up_once(&mut schedule);
    }
    let mut world = World::new(schedule.clone());
    let mut told: Vec<ActionClosed> = Vec::new();
    for _ in 0..60 {
        match random.below(14) {
            0..=2 => world.pass(number(&mut random, 120)),
            3 => world.sleep(number(&mut random, 1200)),
            4 => world.input(Input::Deadline).expect("taken"),
            5 => world.crash(),
            6 => deliver_one(&mut world, &mut random),
            7 => world.deliver(),
            8 | 9 => end_one(&mut world, &mut random, &mut told),
            12 => {
                world.set_clock(-number(&mut random, 3600));
                world.input(Input::Deadline).expect("taken");
            }
            13 => world.set_clock(number(&mut random, 3600)),
            _ if clients == Clients::None => world.pass(1),
            10 if random.below(3) == 0 => {
                let actions =
                    [RecurringAction::Run, RecurringAction::Pause, RecurringAction::Resume];
                let is_taken = world.change(actions[random.below(3)]).is_ok();
                assert!(is_taken || world.state().in_the_way().is_some(), "seed {seed}");
            }
            10 => {
                let patch = draw_patch(&mut random, world.time());
                world.patch(patch);
            }
            _ => world.update(draw_schedule(&mut random), None),
        }
        counts_add_up(&world, seed);
        runs_add_up(&world, seed);
        health_follows_from_the_ends(&world, seed);
    }
    world.input(Input::Deadline).expect("taken");
    world.pass(0);
    let is_repeated = nothing_twice(&world, clients, seed);
    if clients == Clients::None {
        nothing_lost(&world, &schedule, is_repeated, seed);
    }
}

/// Delivers a message. Its answer may get lost, so that the message is sent again.
fn deliver_one(world: &mut World, random: &mut Random) {
    if let Some(sent) = world.sent.pop_front() {
        let seq = sent.seq;
        let again = sent.clone();
        let answer = world.take(sent);
        if random.below(2) == 0 {
            world.sent.push_back(again);
        } else {
            world.input(Input::MessageAnswered(seq, answer)).expect("taken");
        }
    }
}

/// A workflow ends, or reports its end again.
fn end_one(world: &mut World, random: &mut Random, told: &mut Vec<ActionClosed>) {
    let statuses =
        [Status::Completed, Status::Failed, Status::TimedOut, Status::Canceled, Status::Terminated];
    let ids: Vec<String> = world.running.keys().cloned().collect();
    if !ids.is_empty() && random.below(4) > 0 {
        let id = &ids[random.below(ids.len())];
        let closed = world.end(id, statuses[random.below(5)]);
        told.push(closed);
    }
    if !told.is_empty() {
        let closed = told[random.below(told.len())].clone();
        let input = Input::ActionClosed(Box::new(closed));
        world.input(input).expect("taken");
    }
}

/// Each start that was due is an action, waits in the buffer, or is counted.
fn counts_add_up(world: &World, seed: u64) {
    if !world.state().is_open() {
        return;
    }
    let core = &world.state().core;
    let due: i64 = world.changes.iter().map(due).sum();
    let waiting = core.buffer.len() + core.requested.len();
    let accounted = core.action_count
        + core.overlap_skipped
        + core.buffer_dropped
        + core.missed_catchup_window
        + i64::try_from(waiting).expect("few");
    assert_eq!(due, accounted, "seed {seed}");
    assert!(core.buffer.len() <= 1000);
    let started = i64::try_from(world.started.len()).expect("few");
    assert!(core.action_count <= started, "seed {seed}");
}

/// Until the oldest runs are forgotten, they stand for each start that was due.
fn runs_add_up(world: &World, seed: u64) {
    let runs = world.runs();
    let due: i64 = world.changes.iter().map(due).sum();
    // A refused start may have made room after older runs were forgotten.
    let is_refused = |change: &&ChangeKind| matches!(change, ChangeKind::Refused(_));
    if runs.len() + world.changes.iter().filter(is_refused).count() < RUNS_MAX {
        let shown: u64 = runs.iter().map(|(_, _, count)| count).sum();
        assert_eq!(shown.cast_signed(), due, "seed {seed}");
    }
    let core = &world.state().core;
    for running in core.running.iter().filter(|it| it.number > core.history.forgotten_to) {
        let outcome = core.history.get(running.number).map(|run| run.outcome());
        assert_eq!(outcome, Some(RunOutcome::Open), "seed {seed}");
    }
}

/// Each end counts once, and only a success or a person's pause ends a failure.
fn health_follows_from_the_ends(world: &World, seed: u64) {
    let history = &world.state().core.history;
    let (mut ended, mut failures) = (BTreeSet::new(), 0);
    for change in &world.changes {
        match change {
            ChangeKind::Closed(closed) => {
                let is_first = ended.insert(closed.number);
                assert!(is_first || closed.number <= history.forgotten_to, "seed {seed}");
                match closed.status() {
                    Status::Completed => failures = 0,
                    Status::Failed | Status::TimedOut => failures += 1,
                    _ => {}
                }
            }
            ChangeKind::Paused(it) if it.paused && !it.notes.contains("workflow") => failures = 0,
            _ => {}
        }
    }
    let health = &history.health;
    assert_eq!(
        (health.failure_count, health.failure.is_some()),
        (failures, failures > 0),
        "seed {seed}"
    );
}

/// How many starts a change adds.
fn due(change: &ChangeKind) -> i64 {
    match change {
        ChangeKind::Buffered(_) => 1,
        ChangeKind::PassedOver(passed) if passed.first.number == 0 => passed.count.cast_signed(),
        _ => 0,
    }
}

/// No number was used twice, and no nominal time of the spec, unless the clock was set back far. Returns whether it was.
fn nothing_twice(world: &World, clients: Clients, seed: u64) -> bool {
    let mut times = BTreeSet::new();
    let mut numbers = BTreeSet::new();
    let (mut processed_to, mut is_repeated) = (NOON, false);
    for change in &world.changes {
        match change {
            ChangeKind::Buffered(start) => {
                assert!(numbers.insert(start.number), "seed {seed}");
                let own = !start.manual;
                assert!(!own || times.insert(start.nominal_time), "seed {seed}");
            }
            ChangeKind::ProcessedTo(time) => {
                let count = times.len();
                times.retain(|nominal| nominal <= time);
                let is_far = processed_to - time > 600 * SECOND;
                assert!(is_far || times.len() == count || clients == Clients::All, "seed {seed}");
                is_repeated |= *time < processed_to;
                processed_to = *time;
            }
            _ => {}
        }
    }
    is_repeated
}

/// Each time of the spec since the creation was processed, and some of them again if the clock was set back far.
fn nothing_lost(world: &World, schedule: &Schedule, is_repeated: bool, seed: u64) {
    let spec = Spec::compile(schedule.spec.as_ref().expect("a spec")).expect("fine");
    let jitter_seed = format!("{}-s", world.state().namespace_id);
    let mut at = Timestamp(NOON);
    let mut expected = 0;
    while let Next::At { actual, .. } = spec.next(&jitter_seed, at, &mut Budget::new()) {
        if actual.0 > world.looked_to() {
            break;
        }
        at = actual;
        expected += 1;
    }
    let due: i64 = world.changes.iter().map(due).sum();
    assert!(due == expected || is_repeated && due > expected, "seed {seed}");
}
