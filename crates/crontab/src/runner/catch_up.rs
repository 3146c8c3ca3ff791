//! Lets late runs begin one after the other, in the order of their due times (docs/internals/crontabs.md#catching-up).
//!
//! The order follows from the jobs in the queue, so all runners of a crontab agree on it without a lock.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use due_times::cron::Cron;
use jiff::Timestamp;
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Job, JobState, List, outcome};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

use super::command::{Commands, DueTimes};
use super::link::Link;
use crate::mode::ON_TIME;

/// A server that starts adds the jobs of its schedules in any order. They have this long to arrive.
const ARRIVAL: Duration = Duration::from_secs(2);
/// How soon the end of a run on another machine is seen. A long queue is read less often.
const READ_EVERY: Duration = Duration::from_millis(500);
const PAUSE_PER_READ_TIME: u32 = 10;
const LISTED_MAX: u32 = 1000;
/// The progress, as JSON, of a late job whose command has begun. Its retries keep its place in the order.
pub(super) const CATCHES_UP: &str = "\"catches up\"";
const NANOS_PER_MILLI: i64 = 1_000_000;

/// A late run. The order of the fields is that of the runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct LateRun {
    due_ns: i64,
    line_number: usize,
    id: String,
    /// When its line is due again. It waits no longer, so a command that hangs does not stop the other lines.
    next_due_ns: i64,
    /// When its `catch-up` ends. A backfill, which the server lets begin later than that, has no such end.
    expiry_ns: Option<i64>,
}

impl LateRun {
    /// A run stands for its line's latest due time, because the times after its own were skipped for it.
    fn of(
        job: &Job,
        DueTimes { cron, jitter, catch_up, number }: &DueTimes,
        now_ms: i64,
    ) -> Option<Self> {
        let taken_ns = job.started_at.unwrap_or(now_ms).saturating_mul(NANOS_PER_MILLI);
        let own_ns = time_in_id(job).unwrap_or(job.added_at.saturating_mul(NANOS_PER_MILLI));
        let due_ns = latest_time(cron, own_ns, taken_ns);
        let delay = Duration::from_nanos(u64::try_from(taken_ns.saturating_sub(due_ns)).ok()?);
        let next_due_ns = cron.next_after(taken_ns).unwrap_or(i64::MAX);
        let limit = catch_up.map(|limit| limit + *jitter).filter(|limit| delay < *limit);
        let expiry_ns =
            limit.and_then(|limit| due_ns.checked_add(limit.as_nanos().try_into().ok()?));
        let has_caught_up = job.progress.as_ref().is_some_and(|it| it.text == CATCHES_UP);
        ((job.attempts_made == 0 || has_caught_up) && delay > ON_TIME + *jitter).then(|| Self {
            due_ns,
            line_number: *number,
            id: job.id.clone(),
            next_due_ns,
            expiry_ns,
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

/// The late runs in the queue of a crontab.
pub(super) struct Backlog {
    link: Link,
    commands: watch::Receiver<Arc<Commands>>,
    /// All runs that wait share one read of the queue.
    runs: watch::Sender<BTreeSet<LateRun>>,
    /// From the beginning of that read until the next one is due.
    last_read: Mutex<Option<Range<Instant>>>,
}

/// The `catch-up` of a run has ended while it waited.
pub(super) struct Expired;

impl Backlog {
    pub(super) fn new(link: Link, commands: watch::Receiver<Arc<Commands>>) -> Self {
        Self { link, commands, runs: watch::Sender::default(), last_read: Mutex::default() }
    }

    pub(super) fn is_late(&self, job: &Job) -> bool {
        LateRun::find(job, &self.commands.borrow(), job.added_at).is_some()
    }

    /// Lets the next run begin without a read of the queue.
    pub(super) fn succeeded(&self, id: &str) {
        self.runs.send_if_modified(|runs| {
            let count = runs.len();
            runs.retain(|run| run.id != id);
            runs.len() < count
        });
    }

    /// Returns at once for a run that is on time. `on_wait` gets the id of the first run that this one waits for.
    pub(super) async fn await_earlier_runs(
        &self,
        job: &Job,
        on_wait: impl FnOnce(&str),
    ) -> Result<(), Expired> {
        // The server's clock decides, as it does on the due times.
        let (taken_ms, began) = (job.started_at.unwrap_or(job.added_at), Instant::now());
        let Some(own) = LateRun::find(job, &self.commands.borrow(), taken_ms) else {
            return Ok(());
        };
        let now_ms = || taken_ms.saturating_add_unsigned(began.elapsed().as_millis() as u64);
        let mut on_wait = Some(on_wait);
        let wait = async {
            sleep(ARRIVAL).await;
            let mut runs = self.runs.subscribe();
            loop {
                self.refresh(now_ms(), began + ARRIVAL / 2).await;
                let head = runs.borrow_and_update().first().cloned();
                let Some(earlier) = head.filter(|head| *head < own && head.id != own.id) else {
                    return;
                };
                if let Some(on_wait) = on_wait.take() {
                    on_wait(&earlier.id);
                }
                let _ = timeout(READ_EVERY, runs.changed()).await;
            }
        };
        let expiry_ns = own.expiry_ns.filter(|expiry_ns| *expiry_ns <= own.next_due_ns);
        let left_ns =
            expiry_ns.unwrap_or(own.next_due_ns).abs_diff(taken_ms.saturating_mul(NANOS_PER_MILLI));
        match timeout(Duration::from_nanos(left_ns), wait).await {
            Err(_) if expiry_ns.is_some() => Err(Expired),
            _ => Ok(()),
        }
    }

    /// Reads the queue, unless the last read is recent and has begun at `fresh_from` or later.
    async fn refresh(&self, now_ms: i64, fresh_from: Instant) {
        let mut last_read = self.last_read.lock().await;
        let began = Instant::now();
        if last_read.as_ref().is_some_and(|valid| valid.start >= fresh_from && began < valid.end) {
            return;
        }
        // In this order, a job that a runner takes meanwhile is in at least one list.
        let mut untaken = self.list(JobState::Delayed).await;
        untaken.extend(self.list(JobState::Waiting).await);
        let mut jobs = self.list(JobState::Active).await;
        // A full runner takes no further job, so waiting for one would be a deadlock.
        if jobs.len() < LISTED_MAX as usize {
            jobs.extend(untaken);
        }
        let commands = self.commands.borrow().clone();
        self.runs.send_replace(
            jobs.iter().filter_map(|job| LateRun::find(job, &commands, now_ms)).collect(),
        );
        *last_read =
            Some(began..Instant::now() + READ_EVERY.max(began.elapsed() * PAUSE_PER_READ_TIME));
    }

    async fn list(&self, state: JobState) -> Vec<Job> {
        let list = List { state: state.into(), limit: LISTED_MAX, ..List::default() };
        match self.link.another().call(Kind::List(list)).await {
            Some(outcome::Kind::Jobs(found)) => found.jobs,
            _ => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The due time that a run of this line stands for at noon of the 4th, if it is late.
    fn due_time(times: &str, own: &str, jitter: u64) -> Option<String> {
        let due_times = DueTimes {
            cron: Cron::of_crontab(times, "UTC").unwrap(),
            jitter: Duration::from_secs(jitter),
            catch_up: None,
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
