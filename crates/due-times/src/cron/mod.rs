//! Cron expressions: five fields, or a descriptor such as `@daily` (docs/reference/cron.md#syntax).
//!
//! A crontab follows Debian's cron. Workflows follow robfig/cron v3, as on Temporal. Job schedulers and functions have the days of
//! the latter, and the clock changes of the former.

mod fields;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use proto::temporal::api::schedule::v1::{IntervalSpec, ScheduleSpec};

pub use self::fields::looks_like_field;
use self::fields::{Dialect, Fields};
pub use crate::duration;
use crate::duration::SECOND_NS;
use crate::error::SpecError;
use crate::options::{self, Choice, ClockChanges, Options};
use crate::search::Timetable;
use crate::{spec, surprises, words, zone};

/// The length limit of an expression. One that lists every value of every field has about 400 bytes.
const TEXT_MAX: usize = 1000;

/// Why a workflow's schedule is refused. `Display` is the message on the wire, with INVALID_ARGUMENT.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CronError {
    #[error("invalid CronSchedule.")]
    Invalid,
    #[error("invalid CronSchedule, no time can be found to satisfy the schedule")]
    Never,
    #[error("invalid CronSchedule, its only option is clock-changes=once or clock-changes=follow")]
    UnknownOption,
}

#[derive(Clone, Debug)]
pub struct Cron {
    table: Arc<Timetable>,
    /// The seconds of an `@every` that counts from the last time, and not from the epoch.
    pause: Option<i64>,
    /// Whether it has a form that robfig/cron refuses.
    is_extended: bool,
}

impl Cron {
    /// Parses the schedule of a workflow. An empty one is an error here: the caller handles "no schedule".
    pub fn parse(text: &str) -> Result<Self, CronError> {
        let (text, choice) = split_choice(text)?;
        let (zone, text) = split_zone(text);
        let cron = Self::new(text, zone, Dialect::Workflow(choice)).ok();
        let cron = cron.filter(|cron| !cron.is_extended).ok_or(CronError::Invalid)?;
        Ok(Self { is_extended: choice.is_some(), ..cron })
    }

    /// Checks the `cron_schedule` of a request: it must parse, and fire at some time.
    pub fn validate(text: &str, now_ns: i64) -> Result<Self, CronError> {
        let cron = Self::parse(text)?;
        match cron.next_after(now_ns) {
            Some(_) => Ok(cron),
            None => Err(CronError::Never),
        }
    }

    /// Parses the times of a crontab's line.
    pub fn of_crontab(expression: &str, zone: &str) -> Result<Self, SpecError> {
        Self::new(&Vec::from_iter(expression.split_whitespace()).join(" "), zone, Dialect::Crontab)
    }

    /// Parses the pattern of a job scheduler.
    pub fn of_scheduler(pattern: &str, zone: &str) -> Result<Self, SpecError> {
        Self::new(pattern.trim(), zone, Dialect::Pattern)
    }

    /// Parses the trigger of a function, which may begin with a zone.
    pub fn of_function(text: &str) -> Result<Self, SpecError> {
        let (zone, text) = split_zone(text);
        Self::new(text, zone, Dialect::Pattern)
    }

    fn new(text: &str, zone: &str, dialect: Dialect) -> Result<Self, SpecError> {
        if text.len() > TEXT_MAX {
            return Err(SpecError(format!("the expression has more than {TEXT_MAX} bytes")));
        }
        check_zone(zone)?;
        let mut spec = ScheduleSpec { timezone_name: zone.to_owned(), ..ScheduleSpec::default() };
        let (mut pause, mut is_extended) = (None, false);
        if let Some(span) = text.strip_prefix("@every ") {
            let seconds = every(span, dialect)?;
            let interval = Some(proto::Duration { seconds, nanos: 0 });
            spec.interval.push(IntervalSpec { interval, phase: None });
            pause = (dialect != Dialect::Crontab).then_some(seconds);
        } else {
            let fields = Fields::parse(spec::descriptor(text), dialect)?;
            spec.structured_calendar = fields.calendars();
            is_extended = fields.is_extended();
        }
        Ok(Self { table: Arc::new(Timetable::compile(&spec)?), pause, is_extended })
    }

    /// The first fire after `after_ns`, both in nanoseconds since the epoch; always at a whole second.
    pub fn next_after(&self, after_ns: i64) -> Option<i64> {
        match self.pause {
            Some(seconds) => {
                after_ns.div_euclid(SECOND_NS).checked_add(seconds)?.checked_mul(SECOND_NS)
            }
            None => self.table.next_after(after_ns),
        }
    }

    pub fn times_after(&self, after_ns: i64) -> impl Iterator<Item = i64> {
        std::iter::successors(self.next_after(after_ns), |last| self.next_after(*last))
    }

    /// Its times in words, with their zone.
    pub fn when(&self) -> String {
        words::when(self.spec())
    }

    /// Names the runs that a clock change will lose or double.
    pub fn warnings(&self, now_ns: i64) -> Vec<String> {
        surprises::warnings(self.spec(), now_ns)
    }

    /// Its calendars or its interval.
    pub fn spec(&self) -> &ScheduleSpec {
        self.table.canonical()
    }

    /// The spec for a crontab's line, as the server describes it. After an outage, it runs once.
    pub fn schedule_spec(&self) -> ScheduleSpec {
        let mut spec = self.spec().clone();
        if spec.structured_calendar.is_empty() {
            spec.structured_calendar.push(options::carrier(String::new()));
        }
        for calendar in &mut spec.structured_calendar {
            options::add(&mut calendar.comment, Choice::CatchUpOnce);
        }
        spec
    }

    /// Whether nodes of earlier releases cannot parse it.
    pub fn needs_new_nodes(&self) -> bool {
        self.is_extended
    }

    /// How long the first workflow task of the next run waits: until the first time at or after `now_ns` that follows
    /// the previous run's execution time (its start plus its own wait). Missed times are skipped. Whole seconds,
    /// rounded up. `None` when there is no such time.
    pub fn backoff(&self, previous_execution_ns: i64, now_ns: i64) -> Option<Duration> {
        let next = if now_ns < previous_execution_ns {
            previous_execution_ns
        } else {
            self.first_not_before(previous_execution_ns, now_ns)?
        };
        let nanos = u64::try_from(next.checked_sub(now_ns)?).ok()?;
        Some(Duration::from_secs(nanos.div_ceil(SECOND_NS as u64)))
    }

    /// The first fire of the series that follows `from_ns`, not before `now_ns`.
    fn first_not_before(&self, from_ns: i64, now_ns: i64) -> Option<i64> {
        let first = self.next_after(from_ns)?;
        if first >= now_ns {
            return Some(first);
        }
        match self.pause {
            // Intervals count from the beginning of the series.
            Some(seconds) => {
                let step = seconds.checked_mul(SECOND_NS)?;
                let steps = now_ns.checked_sub(first)?.checked_add(step - 1)? / step;
                first.checked_add(steps.checked_mul(step)?)
            }
            None => self.next_after(now_ns.checked_sub(1)?),
        }
    }
}

/// A workflow's schedule without its comment, and what that chooses. As on Temporal, it can have no other comment.
fn split_choice(text: &str) -> Result<(&str, Option<ClockChanges>), CronError> {
    let Some((rest, comment)) = text.split_once(" #") else { return Ok((text, None)) };
    let count = options::split(comment).1.split_whitespace().count();
    match Options::of(comment).clock_changes {
        _ if count == 0 || text.len() > TEXT_MAX => Err(CronError::Invalid),
        Some(choice) if count == 1 => Ok((rest.trim_end(), Some(choice))),
        _ => Err(CronError::UnknownOption),
    }
}

/// The zone in front of an expression, and the rest.
fn split_zone(text: &str) -> (&str, &str) {
    let named = text.strip_prefix("CRON_TZ=").or_else(|| text.strip_prefix("TZ="));
    let parts = named.and_then(|named| named.split_once(' '));
    parts.map_or(("", text), |(zone, rest)| (zone, rest.trim()))
}

fn check_zone(name: &str) -> Result<(), SpecError> {
    if zone::named(name).is_some() {
        return Ok(());
    }
    Err(SpecError(match text::typed::zone_name(name) {
        Ok(exact) => format!("write the zone as {exact}"),
        Err(mistake) => mistake.to_string(),
    }))
}

/// The seconds of an `@every`. Where robfig/cron rounds, a crontab refuses.
fn every(span: &str, dialect: Dialect) -> Result<i64, SpecError> {
    let nanos = match dialect {
        Dialect::Crontab => {
            duration::parse_with_days(span).filter(|it| *it > 0 && it % SECOND_NS == 0)
        }
        Dialect::Pattern | Dialect::Workflow(_) => duration::parse(span),
    };
    let wrong = || {
        SpecError(format!(
            "@every needs a span of whole seconds, such as 30s or 1h30m, and not {span:?}"
        ))
    };
    Ok((nanos.ok_or_else(wrong)? / SECOND_NS).max(1))
}
