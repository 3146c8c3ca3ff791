//! The other server is a description that each test writes. Its schedule is due every 100 seconds.

use std::time::Duration;

use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Schedule, ScheduleActionResult, ScheduleInfo, SchedulePolicies, ScheduleSpec,
};

use super::handover::Handover;
use crate::values::time::{Timestamp, wire};
use crate::workflows::schedule::spec::{Budget, Next, Spec};

const SEED: &str = "00000000-0000-0000-0000-00000000005f-s";

fn at(second: i64) -> Timestamp {
    Timestamp((1_700_000_000 + second) * 1_000_000_000)
}

fn schedule(jitter: u64, policy: Overlap) -> Schedule {
    let interval = IntervalSpec { interval: Some(wire(Duration::from_secs(100))), phase: None };
    let jitter = Some(wire(Duration::from_secs(jitter)));
    Schedule {
        spec: Some(ScheduleSpec { interval: vec![interval], jitter, ..Default::default() }),
        policies: Some(SchedulePolicies { overlap_policy: policy.into(), ..Default::default() }),
        ..Default::default()
    }
}

/// The first nominal time after `after`, and that time with jitter.
fn next(schedule: &Schedule, after: Timestamp) -> (Timestamp, Timestamp) {
    let spec = Spec::compile(schedule.spec.as_ref().unwrap()).unwrap();
    match spec.next(SEED, after, &mut Budget::new()) {
        Next::At { nominal, actual } => (nominal, actual),
        other => panic!("{other:?}"),
    }
}

/// Each recent action has its due time and the time of its start.
fn info(recent: &[(Timestamp, Timestamp)], next: Timestamp, buffer_size: i64) -> ScheduleInfo {
    let action = |(due, started): &(Timestamp, Timestamp)| ScheduleActionResult {
        schedule_time: Some(due.to_proto()),
        actual_time: Some(started.to_proto()),
        ..Default::default()
    };
    ScheduleInfo {
        create_time: Some(at(-50).to_proto()),
        recent_actions: recent.iter().map(action).collect(),
        future_action_times: vec![next.to_proto()],
        buffer_size,
        ..Default::default()
    }
}

/// The first nominal time that the schedule takes here.
fn first_here(schedule: &Schedule, info: &ScheduleInfo, read_at: Timestamp) -> Timestamp {
    next(schedule, Handover::of(schedule, info, SEED, read_at).processed_to).0
}

#[test]
fn at_any_moment_the_next_action_there_is_the_first_one_here() {
    let schedule = schedule(90, Overlap::AllowAll);
    let mut recent = Vec::new();
    let mut coming = next(&schedule, at(-50));
    for now in (0..2000).map(at) {
        if coming.1 <= now {
            recent.push((coming.1, coming.1));
            coming = next(&schedule, coming.0);
        }
        assert_eq!(first_here(&schedule, &info(&recent, coming.1, 0), now), coming.0, "{now:?}");
    }
}

#[test]
fn a_trigger_an_update_or_a_backfill_hides_no_action_that_waits_for_its_jitter() {
    let schedule = schedule(90, Overlap::AllowAll);
    let mut times = (0..).map(|period| next(&schedule, at(period * 100)));
    let (nominal, actual) =
        times.find(|(nominal, actual)| actual.since(*nominal).as_secs() > 20).unwrap();
    let meanwhile = nominal.after(Duration::from_secs(5));
    let now = nominal.after(Duration::from_secs(15));
    let triggered = info(&[(meanwhile, meanwhile)], actual, 0);
    let backfilled = info(&[(at(100_000), meanwhile)], actual, 0);
    let updated = ScheduleInfo { update_time: Some(meanwhile.to_proto()), ..info(&[], actual, 0) };
    for info in [triggered, backfilled, updated] {
        assert_eq!(first_here(&schedule, &info, now), nominal, "{info:?}");
    }
}

#[test]
fn the_times_that_a_late_scheduler_has_not_reached_are_taken_here() {
    let info = info(&[(at(0), at(0))], at(100), 0);
    assert_eq!(first_here(&schedule(0, Overlap::AllowAll), &info, at(450)), at(100));
}

#[test]
fn skipped_times_stay_skipped() {
    let info = info(&[(at(0), at(0))], at(500), 0);
    assert_eq!(first_here(&schedule(0, Overlap::Skip), &info, at(450)), at(500));
}

#[test]
fn the_buffer_has_the_due_times_since_the_latest_action() {
    // The action of 100 has waited until 250, and still runs at 501.
    let recent = [(at(0), at(0)), (at(100), at(250))];
    let cases: [(Overlap, i64, &[i64], usize); 6] = [
        (Overlap::BufferAll, 4, &[200, 300, 400, 500], 0),
        (Overlap::CancelOther, 4, &[200, 300, 400, 500], 0),
        (Overlap::BufferOne, 1, &[300], 0),
        // With two triggers.
        (Overlap::BufferAll, 6, &[200, 300, 400, 500], 2),
        (Overlap::Skip, 2, &[], 2),
        // One of the times fell into a pause.
        (Overlap::BufferAll, 3, &[], 3),
    ];
    for (policy, size, due, unknown) in cases {
        let found =
            Handover::of(&schedule(0, policy), &info(&recent, at(600), size), SEED, at(501));
        let times = found.buffered.iter().map(|start| Timestamp(start.nominal_time));
        assert!(times.eq(due.iter().copied().map(at)), "{policy:?} {size}: {found:?}");
        assert_eq!((found.unknown, found.processed_to), (unknown, at(501)), "{policy:?} {size}");
    }
}

#[test]
fn no_time_before_an_update_is_derived_from_the_present_spec() {
    let info = info(&[(at(0), at(0))], at(600), 5);
    let info = ScheduleInfo { update_time: Some(at(350).to_proto()), ..info };
    let found = Handover::of(&schedule(0, Overlap::BufferAll), &info, SEED, at(501));
    let times = Vec::from_iter(found.buffered.iter().map(|start| Timestamp(start.nominal_time)));
    assert_eq!((times, found.unknown), (vec![at(400), at(500)], 3));
}
