//! The due times of a scheduler, and the ids of their jobs.

use std::iter::successors;
use std::time::Duration;

use proto::steadfast::jobs::v1::{Job, Scheduler};

use super::refusal::Refusal;
use super::transaction::{later, until};
use crate::values::cron::Cron;
use crate::values::time::Timestamp;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
/// The interval of a scheduler of which nothing else is known.
const INTERVAL_UNKNOWN_MS: u64 = 24 * 60 * 60 * 1000;
/// How many times of a pattern are counted at once.
const COUNTED_MAX: usize = 10_000;
/// How many next times people see.
const SHOWN: usize = 5;
const MANUAL: &str = "manual:";

/// The pattern of a scheduler, if the server must read it.
pub(super) fn cron_of(scheduler: &Scheduler) -> Result<Option<Cron>, Refusal> {
    let Some(pattern) = scheduler.pattern.as_ref().filter(|_| scheduler.next_options.is_none())
    else {
        return Ok(None);
    };
    Cron::of_scheduler(pattern, &zone_name(scheduler)?)
        .map(Some)
        .map_err(|error| Refusal::invalid(format!("pattern {pattern:?}: {error}")))
}

/// Whether nodes from before the health of schedulers would misread this one.
pub fn needs_new_nodes(scheduler: &Scheduler) -> bool {
    scheduler.no_overlap() || matches!(cron_of(scheduler), Ok(Some(cron)) if cron.needs_new_nodes())
}

/// Its time zone as IANA spells it.
pub(super) fn zone_name(scheduler: &Scheduler) -> Result<String, Refusal> {
    match scheduler.time_zone.as_deref() {
        None | Some("" | "Local") => Ok("UTC".to_owned()),
        Some(typed) => text::typed::zone_name(typed)
            .map_err(|mistake| Refusal::invalid(format!("timeZone: {mistake}"))),
    }
}

/// The form of BullMQ, whose workers rely on it.
pub(super) fn job_id(scheduler: &Scheduler, at: i64) -> String {
    format!("{}{at}", job_id_prefix(scheduler))
}

pub(super) fn job_id_prefix(scheduler: &Scheduler) -> String {
    format!("repeat:{}:", scheduler.id)
}

pub(super) fn last_job_id(scheduler: &Scheduler) -> Option<String> {
    scheduler.next_at.map(|at| job_id(scheduler, later(at, scheduler.id_shift_ms)))
}

/// The job's number makes it unique. Clients expect a time at its end.
pub(super) fn manual_job_id(scheduler: &Scheduler, number: u64, now: i64) -> String {
    format!("{MANUAL}{}:{number}:{now}", scheduler.id)
}

pub(super) fn is_manual(job: &Job) -> bool {
    job.id.starts_with(MANUAL)
}

/// When the job of a scheduler was due.
pub(super) fn due_time(job: &Job) -> i64 {
    job.id.rsplit_once(':').and_then(|(_, at)| at.parse().ok()).unwrap_or(job.added_at)
}

/// Whether its limit and its end allow one more job, at this time.
pub(super) fn allows_job(scheduler: &Scheduler, at: i64) -> bool {
    scheduler.limit.is_none_or(|limit| scheduler.count < limit)
        && scheduler.end_at.is_none_or(|end| at <= end)
}

/// What the server knows of the times of a stored scheduler.
pub(super) struct DueTimes<'s> {
    scheduler: &'s Scheduler,
    pattern: Option<Pattern>,
    /// BullMQ's workers may have another time zone or another rule. The pattern then does not lead to the time that they have found.
    follows_pattern: bool,
}

impl<'s> DueTimes<'s> {
    pub(super) fn of(scheduler: &'s Scheduler) -> Self {
        let (pattern, last) = (Pattern::of(scheduler), scheduler.next_at());
        let follows_pattern = scheduler.next_options.is_none()
            || pattern.as_ref().is_some_and(|it| it.after(last.saturating_sub(1)) == Some(last));
        Self { scheduler, pattern, follows_pattern }
    }

    fn every(&self) -> Option<u64> {
        self.scheduler.every_ms.filter(|every| *every > 0)
    }

    /// The first time after `at` and after that of the last job, if the server can know it.
    pub(super) fn after(&self, at: i64) -> Option<i64> {
        let last = self.scheduler.next_at();
        let at = at.max(last);
        match self.every() {
            Some(every) => Some(later(at, every - at.abs_diff(last) % every)),
            None => self.pattern.as_ref().filter(|_| self.follows_pattern)?.after(at),
        }
    }

    /// The milliseconds from a due time to the next. This is an estimate if the server cannot follow the pattern.
    pub(super) fn interval(&self, due: i64) -> u64 {
        let of_pattern = || {
            let pattern = self.pattern.as_ref()?;
            let from = if self.follows_pattern { due } else { pattern.after(due)? };
            Some(until(pattern.after(from)?, from))
        };
        let last = self.scheduler.previous_at.map(|at| until(self.scheduler.next_at(), at));
        self.every().or_else(of_pattern).or(last).unwrap_or(INTERVAL_UNKNOWN_MS)
    }

    /// The first of the times after the last job and before `end`, and their number.
    pub(super) fn before(&self, end: i64) -> Option<(i64, u64)> {
        let first = self.after(self.scheduler.next_at()).filter(|first| *first < end)?;
        let count = match self.every() {
            Some(every) => until(end, first).div_ceil(every),
            None => {
                let times = successors(Some(first), |at| self.after(*at));
                times.take_while(|at| *at < end).take(COUNTED_MAX).count() as u64
            }
        };
        Some((first, count))
    }

    /// The time of its last job, and the next few after `now`.
    pub(super) fn upcoming(&self, now: i64) -> Vec<i64> {
        let scheduler = self.scheduler;
        let left = scheduler.limit.map_or(u64::MAX, |limit| limit.saturating_sub(scheduler.count));
        let further = successors(self.after(now), |at| self.after(*at))
            .take_while(|at| scheduler.end_at.is_none_or(|end| *at <= end))
            .take(usize::try_from(left).unwrap_or(SHOWN));
        [scheduler.next_at()].into_iter().chain(further).take(SHOWN).collect()
    }

    /// Whether it has reached its limit or its end. If the server does not know the next time, that may be after the end.
    pub(super) fn has_ended(&self, now: i64) -> bool {
        !allows_job(self.scheduler, self.after(now).unwrap_or(i64::MAX))
    }

    /// For people.
    pub(super) fn when(&self) -> String {
        let scheduler = self.scheduler;
        match (self.every(), &self.pattern, &scheduler.time_zone) {
            (Some(every), ..) if every < 60_000 && every % 1000 > 0 => format!("every {every} ms"),
            (Some(every), ..) => {
                format!("every {}", text::duration::precise(Duration::from_millis(every)))
            }
            (_, Some(pattern), _) if self.follows_pattern && pattern.shifts == [0] => {
                pattern.cron.when()
            }
            (.., Some(zone)) => format!("{} ({zone})", scheduler.pattern()),
            (.., None) => scheduler.pattern().to_owned(),
        }
    }
}

/// BullMQ's patterns may begin with a sixth field, for the second.
struct Pattern {
    cron: Cron,
    /// The milliseconds that this field adds to each time of the other five, in ascending order.
    shifts: Vec<i64>,
}

impl Pattern {
    fn of(scheduler: &Scheduler) -> Option<Self> {
        if let Some(cron) = cron_of(scheduler).ok()? {
            return Some(Self { cron, shifts: vec![0] });
        }
        let fields = Vec::from_iter(scheduler.pattern.as_ref()?.split_whitespace());
        let (shifts, fields) = match &fields[..] {
            [second, rest @ ..] if rest.len() == 5 => (shifts_of(second)?, rest),
            all => (vec![0], all),
        };
        let cron = Cron::of_scheduler(&fields.join(" "), &zone_name(scheduler).ok()?).ok()?;
        Some(Self { cron, shifts })
    }

    fn after(&self, at: i64) -> Option<i64> {
        let minute = next_in(&self.cron, at.saturating_sub(*self.shifts.last()?))?;
        self.shifts.iter().map(|shift| minute + shift).find(|time| *time > at)
    }
}

/// Seconds have the syntax and the range of minutes, so the field is read as the minutes of one hour.
fn shifts_of(seconds: &str) -> Option<Vec<i64>> {
    let cron = Cron::of_scheduler(&format!("{seconds} * * * *"), "UTC").ok()?;
    // Any hour will do. This one is in the year 2027.
    let hour = 500_000 * HOUR_MS;
    let minutes = successors(next_in(&cron, hour - 1), |at| next_in(&cron, *at));
    Some(minutes.take_while(|at| *at < hour + HOUR_MS).map(|at| (at - hour) / 60).collect())
}

/// In milliseconds.
pub(super) fn next_in(cron: &Cron, after: i64) -> Option<i64> {
    cron.next_after(after.checked_mul(1_000_000)?).map(|next| Timestamp(next).millis())
}
