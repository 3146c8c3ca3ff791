//! Lets late runs begin one after the other, in the order of their due times (docs/internals/crontabs.md#catching-up).
//!
//! The order follows from the jobs in the queue, so all runners of a crontab agree on it without a lock.

use std::time::Duration;

use due_times::cron::Cron;
use jiff::Timestamp;
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Job, JobState, List, outcome};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::command::{Commands, DueTimes};
use super::worker::Worker;
use crate::line::ON_TIME;

/// A server that starts adds the jobs of its schedules in any order. They have this long to arrive.
const ARRIVAL: Duration = Duration::from_secs(2);
const POLL_EVERY: Duration = Duration::from_millis(200);
const LISTED_MAX: u32 = 1000;
const NANOS_PER_MILLI: i64 = 1_000_000;

/// A late run. The order of the fields is that of the runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct LateRun {
    due_ns: i64,
    line_number: usize,
    id: String,
    /// When its line is due again. It waits no longer, so a command that hangs does not stop the other lines.
    deadline_ns: i64,
}

impl LateRun {
    /// A run stands for its line's latest due time, because the times after its own were skipped for it.
    fn of(job: &Job, DueTimes { cron, jitter, number }: &DueTimes, now_ms: i64) -> Option<Self> {
        let taken_ns = job.started_at.unwrap_or(now_ms).saturating_mul(NANOS_PER_MILLI);
        let own_ns = time_in_id(job).unwrap_or(job.added_at.saturating_mul(NANOS_PER_MILLI));
        let due_ns = latest_time(cron, own_ns, taken_ns);
        let delay = Duration::from_nanos(u64::try_from(taken_ns.saturating_sub(due_ns)).ok()?);
        let deadline_ns = cron.next_after(taken_ns).unwrap_or(i64::MAX);
        (job.attempts_made == 0 && delay > ON_TIME + *jitter).then(|| Self {
            due_ns,
            line_number: *number,
            id: job.id.clone(),
            deadline_ns,
        })
    }

    fn find(job: &Job, commands: &Commands, now_ms: i64) -> Option<Self> {
        Self::of(job, commands.get(&job.name)?.due_times.as_ref()?, now_ms)
    }
}

/// A schedule appends the due time to the id.
fn time_in_id(job: &Job) -> Option<i64> {
    let time: Timestamp = job.id.strip_prefix(&job.name)?.strip_prefix('-')?.parse().ok()?;
    time.as_nanosecond().try_into().ok()
}

/// The last time up to `until_ns`, or else `after_ns`. The window doubles, so a line with many times is not walked through.
fn latest_time(cron: &Cron, after_ns: i64, until_ns: i64) -> i64 {
    let mut window_ns = 1000 * NANOS_PER_MILLI;
    loop {
        let from_ns = until_ns.saturating_sub(window_ns).max(after_ns);
        match cron.times_after(from_ns).take_while(|time| *time <= until_ns).last() {
            Some(time) => return time,
            None if from_ns == after_ns => return after_ns,
            None => window_ns = window_ns.saturating_mul(2),
        }
    }
}

/// The earliest late run in the queue, and when it was read. All runs that wait share one read.
#[derive(Default)]
pub(super) struct Backlog(Mutex<Option<(Instant, Option<LateRun>)>>);

impl Backlog {
    async fn head(&self, worker: &Worker, now_ms: i64) -> Option<LateRun> {
        let mut cached = self.0.lock().await;
        if cached.as_ref().is_none_or(|(read_at, _)| read_at.elapsed() >= POLL_EVERY) {
            let (mut link, mut jobs) = (worker.link.another(), Vec::new());
            // In this order, a job that a runner takes meanwhile is in at least one list.
            for state in [JobState::Waiting, JobState::Active] {
                let list = List { state: state.into(), limit: LISTED_MAX, ..List::default() };
                if let Some(outcome::Kind::Jobs(found)) = link.call(Kind::List(list)).await {
                    jobs.extend(found.jobs);
                }
            }
            let commands = worker.commands.borrow().clone();
            let head = jobs.iter().filter_map(|job| LateRun::find(job, &commands, now_ms)).min();
            *cached = Some((Instant::now(), head));
        }
        cached.as_ref()?.1.clone()
    }
}

/// Returns at once for a run that is on time. `on_wait` gets the id of the first run that this one waits for.
pub(super) async fn await_earlier_runs(worker: &Worker, job: &Job, on_wait: impl FnOnce(&str)) {
    // The server's clock decides, as it does on the due times.
    let (taken_ms, began) = (job.started_at.unwrap_or(job.added_at), Instant::now());
    let Some(own) = LateRun::find(job, &worker.commands.borrow(), taken_ms) else { return };
    let now_ms = || taken_ms.saturating_add_unsigned(began.elapsed().as_millis() as u64);
    let mut on_wait = Some(on_wait);
    let wait = async {
        sleep(ARRIVAL).await;
        while let Some(earlier) = worker
            .backlog
            .head(worker, now_ms())
            .await
            .filter(|head| *head < own && head.id != own.id)
        {
            if let Some(on_wait) = on_wait.take() {
                on_wait(&earlier.id);
            }
            sleep(POLL_EVERY).await;
        }
    };
    let left =
        Duration::from_nanos(own.deadline_ns.abs_diff(taken_ms.saturating_mul(NANOS_PER_MILLI)));
    let _ = timeout(left, wait).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The due time that a run of this line stands for at noon of the 4th, if it is late.
    fn due_time(times: &str, own: &str, jitter: u64) -> Option<String> {
        let due_times = DueTimes {
            cron: Cron::of_crontab(times, "UTC").unwrap(),
            jitter: Duration::from_secs(jitter),
            number: 1,
        };
        let job = Job {
            id: format!("my.a-2027-01-{own}:00Z"),
            name: "my.a".to_owned(),
            ..Job::default()
        };
        let noon: Timestamp = "2027-01-04T12:00:30Z".parse().unwrap();
        let late = LateRun::of(&job, &due_times, noon.as_millisecond())?;
        Some(
            Timestamp::from_nanosecond(late.due_ns.into())
                .unwrap()
                .strftime("%dT%H:%M")
                .to_string(),
        )
    }

    #[test]
    fn a_late_run_stands_for_the_latest_time_of_its_line() {
        assert_eq!(due_time("0 1 * * *", "01T01:00", 0).as_deref(), Some("04T01:00"));
        assert_eq!(due_time("* 0-3 * * *", "01T00:00", 0).as_deref(), Some("04T03:59"));
        assert_eq!(due_time("0 1 * * *", "04T09:00", 0).as_deref(), Some("04T09:00"));
    }

    #[test]
    fn a_run_is_on_time_within_a_minute_and_its_jitter() {
        assert_eq!(due_time("* * * * *", "01T01:00", 0), None);
        assert_eq!(due_time("0 1 * * *", "04T12:00", 0), None);
        assert_eq!(due_time("55 11 * * *", "04T11:55", 300), None);
    }
}
