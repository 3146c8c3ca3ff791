//! Schedules that each start a workflow every second. This measures the cost of an action, from the due schedule to the
//! completed workflow, and how late the actions are. No action may be missing or happen twice.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{closed_loop, reach};
use crate::cli::Limit;
use crate::context::Context;
use crate::error::Error;
use crate::meter::Phase;
use crate::script::Script;
use crate::stats::Latencies;
use crate::worker::Worker;

/// The default number of schedules.
const DEFAULT_COUNT: u64 = 100;
/// An action that is later than this many seconds counts as missing.
const LATE_MAX: i64 = 10;

/// Measures the creation of the schedules, then their actions for `--seconds`.
pub(crate) async fn run(context: &Arc<Context>) -> Result<Vec<Phase>, Error> {
    let worker = Worker::start(context);
    let options = &context.options;
    let count = options.size.unwrap_or(DEFAULT_COUNT);
    let Limit::Time(time) = options.limit() else {
        return Err(Error::Unusable(String::from(
            "schedules need --seconds; --size is their number",
        )));
    };

    let meter = context.meter()?;
    let once = |context: Arc<Context>, number| async move { create(&context, number).await };
    let latencies = closed_loop(options.concurrency, count, context, once).await;
    let created = context.finish(meter, "create", "schedule", &latencies)?;

    // The measurement begins when each schedule has had one action.
    let timeout = Duration::from_secs(options.result_timeout);
    let completions = &context.ledger.completions;
    reach(completions, count, timeout, "the next scheduled workflow").await?;
    let (meter, before, begun) = (context.meter()?, *completions.borrow(), Instant::now());
    tokio::time::sleep(time).await;
    let done = *completions.borrow() - before;
    let costs = meter.stop(Some(&context.client))?;
    let actions = costs.phase("action to result", "action", done);

    let mut late = Latencies::default();
    for number in 0..count {
        if let Err(problem) = check(context, number, begun, &mut late).await {
            context.ledger.anomaly(format!("schedule {number}: {problem}"));
        }
    }
    drop(worker);
    Ok(vec![created, actions.with_latencies(&late)])
}

fn id(context: &Context, number: u64) -> String {
    format!("{}-schedule-{number}", context.queue)
}

async fn create(context: &Context, number: u64) -> Option<Duration> {
    let (_, plan) = context.new_workflow(Script::Sequential { activities: 0 });
    let id = id(context, number);
    let begun = Instant::now();
    let outcome = context.client.create_schedule(&context.queue, &id, &plan).await;
    match outcome {
        Ok(()) => Some(begun.elapsed()),
        Err(error) => {
            context.ledger.anomaly(format!("{id}: {error}"));
            None
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum ScheduleError {
    #[error(transparent)]
    Call(#[from] Error),
    #[error("an action without its times")]
    NoTimes,
    #[error("{missed} actions missed, {skipped} skipped")]
    Missed { missed: i64, skipped: i64 },
    #[error(
        "not one action each second since {created}: {count} in at least {elapsed} s, the last at {seconds:?}"
    )]
    Gaps { created: i64, count: i64, elapsed: i64, seconds: Vec<i64> },
}

/// Records how late the last actions were, checks that none is missing, and deletes the schedule. It has existed since
/// `begun` or longer.
async fn check(
    context: &Context,
    number: u64,
    begun: Instant,
    late: &mut Latencies,
) -> Result<(), ScheduleError> {
    let id = id(context, number);
    let elapsed = i64::try_from(begun.elapsed().as_secs()).unwrap_or(i64::MAX);
    let info = context.client.describe_schedule(&id).await?;
    let mut seconds = Vec::new();
    for action in &info.recent_actions {
        let (Some(due), Some(done)) = (&action.schedule_time, &action.actual_time) else {
            return Err(ScheduleError::NoTimes);
        };
        seconds.push(due.seconds);
        late.record(between(due, done));
    }
    context.client.delete_schedule(&id).await?;
    if info.missed_catchup_window > 0 || info.overlap_skipped > 0 {
        return Err(ScheduleError::Missed {
            missed: info.missed_catchup_window,
            skipped: info.overlap_skipped,
        });
    }
    let created = info.create_time.map_or(0, |at| at.seconds);
    if info.action_count < elapsed - LATE_MAX || !is_complete(created, &seconds, info.action_count)
    {
        return Err(ScheduleError::Gaps { created, count: info.action_count, elapsed, seconds });
    }
    Ok(())
}

/// Whether a schedule had one action in each second from its creation to its last action. `recent` has the seconds of the
/// last actions, and `count` is the number of all.
fn is_complete(created: i64, recent: &[i64], count: i64) -> bool {
    let is_gapless = recent.is_sorted_by(|a, b| a + 1 == *b);
    is_gapless && recent.last().is_some_and(|last| last - created == count)
}

fn between(from: &proto::Timestamp, to: &proto::Timestamp) -> Duration {
    let nanos =
        |at: &proto::Timestamp| i128::from(at.seconds) * 1_000_000_000 + i128::from(at.nanos);
    let between = u64::try_from(nanos(to) - nanos(from));
    Duration::from_nanos(between.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_action_may_be_missing_or_happen_twice() {
        assert!(is_complete(100, &[118, 119, 120], 20));
        // Before the recent ones, one is missing, or happened twice.
        assert!(!is_complete(100, &[118, 119, 120], 19));
        assert!(!is_complete(100, &[118, 119, 120], 21));
        assert!(!is_complete(100, &[117, 119, 120], 20));
        assert!(!is_complete(100, &[], 0));
    }
}
