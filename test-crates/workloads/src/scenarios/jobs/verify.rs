//! Compares the jobs that the server has at the end with the ledger.

use std::collections::BTreeMap;

use proto::steadfast::jobs::v1::{Counts, Job, JobState, Queue};

use super::ledger::{Added, Attempt, CONCURRENCY, End, LIMITED, Ledger, Plan};
use crate::scenarios::permits::{Held, excesses};
use crate::world::Caller;

/// `jobs` has all that were added, by mark.
pub(super) fn check(
    caller: &Caller,
    ledger: &Ledger,
    queues: &[Queue],
    jobs: &BTreeMap<String, Job>,
) {
    for (mark, added) in &ledger.added {
        match jobs.get(mark) {
            Some(job) => {
                check_end(caller, mark, job, attempts(ledger, mark));
                check_times(caller, ledger, mark, added, job);
            }
            None => {
                caller.problem(format!("{mark}: the job {} of {} is lost", added.id, added.queue))
            }
        }
    }
    for mark in ledger.attempts.keys() {
        caller.check(ledger.added.contains_key(mark), mark, "it has run, but was not added");
    }
    for queue in queues {
        let added = ledger.added.iter().filter(|(_, added)| added.queue == queue.name);
        check_counts(caller, queue, &Vec::from_iter(added.filter_map(|(mark, _)| jobs.get(mark))));
    }
    let is_limited =
        |mark: &str| ledger.added.get(mark).is_some_and(|added| added.queue == LIMITED);
    let group = |mark: &str| jobs.get(mark).and_then(|job| job.group.clone());
    let all = [
        excesses(held(ledger, |mark| is_limited(mark).then(|| LIMITED.to_owned())), CONCURRENCY),
        excesses(held(ledger, group), 1),
        // A job has one worker at a time.
        excesses(held(ledger, |mark| Some(mark.to_owned())), 1),
    ];
    all.into_iter().flatten().for_each(|excess| caller.problem(excess));
}

fn attempts<'l>(ledger: &'l Ledger, mark: &str) -> &'l [Attempt] {
    ledger.attempts.get(mark).map_or(&[], Vec::as_slice)
}

/// The attempts whose reports the server has accepted, as far as their jobs have a key.
fn held(ledger: &Ledger, key_of: impl Fn(&str) -> Option<String>) -> Vec<Held> {
    let mut held = Vec::new();
    for (mark, attempts) in &ledger.attempts {
        let Some(key) = key_of(mark) else { continue };
        for attempt in attempts.iter().filter(|attempt| attempt.end != End::LockLost) {
            held.push(Held { key: key.clone(), holder: mark.clone(), time: attempt.time.clone() });
        }
    }
    held
}

/// The server must have accepted exactly the reports that the plan needs, and have the result of the last one.
fn check_end(caller: &Caller, mark: &str, job: &Job, attempts: &[Attempt]) {
    let plan = Plan::of(job);
    let with_end = |end| attempts.iter().filter(move |attempt| attempt.end == end);
    let completes = plan.failures < job.attempts;
    let planned = (usize::from(completes), plan.failures.min(job.attempts) as usize);
    let accepted = (with_end(End::Completed).count(), with_end(End::Failed).count());
    caller.check(accepted == planned, mark, format_args!("{plan:?} has led to {attempts:?}"));

    let result = with_end(End::Completed).next().map(|attempt| format!("{:?}", attempt.token));
    let state = if completes { JobState::Completed } else { JobState::Failed };
    let stored = (job.state(), job.result.clone().map(|it| it.text), job.attempts_made as usize);
    let is_stored = plan.mark == mark && stored == (state, result, accepted.0 + accepted.1);
    caller.check(is_stored, mark, format_args!("the server has {stored:?} after {attempts:?}"));

    let may_stall = plan.stalls || !caller.is_gentle();
    caller.check(may_stall || job.stalled_count == 0, mark, "a planned restart has stalled it");
    if job.stalled_count > 0 {
        caller.count("jobs that have stalled");
    }
}

/// A job waits for its delay, its backoff and its children.
fn check_times(caller: &Caller, ledger: &Ledger, mark: &str, added: &Added, job: &Job) {
    let own = attempts(ledger, mark);
    let Some(began) = own.iter().map(|attempt| attempt.time.start).min() else { return };
    caller.check_not_early(mark, began, added.due);

    let mut accepted = Vec::from_iter(own.iter().filter(|attempt| attempt.end != End::LockLost));
    accepted.sort_by_key(|attempt| attempt.time.start);
    let pause = job.backoff.map_or(0, |backoff| backoff.delay_ms);
    for pair in accepted.windows(2) {
        caller.check_not_early(mark, pair[1].time.start, pair[0].time.end + pause);
    }

    for child in &added.children {
        let has_ended = |it: &Attempt| it.end == End::Completed && it.time.end <= began;
        let has_waited = attempts(ledger, child).iter().any(has_ended);
        caller.check(has_waited, mark, format_args!("it has begun before the end of {child}"));
    }
    let children = job.children.unwrap_or_default();
    let has_heard = (children.pending, children.completed) == (0, added.children.len() as u64);
    caller.check(has_heard, mark, format_args!("it has {children:?} for {:?}", added.children));
}

/// A queue has no other jobs than those that were added, and each has ended once.
fn check_counts(caller: &Caller, queue: &Queue, jobs: &[&Job]) {
    let count = |state| jobs.iter().filter(|job| job.state() == state).count() as u64;
    let (completed, failed) = (count(JobState::Completed), count(JobState::Failed));
    let added = (Counts { completed, failed, ..Counts::default() }, completed, failed);
    let counted = (queue.counts.unwrap_or_default(), queue.completed_total, queue.failed_total);
    caller.check(
        counted == added,
        &queue.name,
        format_args!("it counts {counted:?}, and not {added:?}"),
    );
}
