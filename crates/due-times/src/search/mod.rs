//! The times of a spec. A time matches if it matches a calendar or an interval, and no exclusion. All times are whole seconds.

mod budget;
mod calendar;

#[cfg(test)]
mod tests;

use std::ops::Range;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use proto::temporal::api::schedule::v1::{IntervalSpec, ScheduleSpec, StructuredCalendarSpec};

pub use self::budget::Budget;
use self::budget::CLOCKS;
use self::calendar::{Calendar, Change, OffsetPeriod};
use crate::duration::SECOND_NS;
use crate::error::SpecError;
use crate::options::ClockChanges;
use crate::spec::{canonical, zone_of};

/// The end of the year 2100, in seconds since the epoch. No later time is scheduled.
const END_OF_TIME: i64 = 4_133_980_800;
const YEAR_SECONDS: i64 = 366 * 24 * 3600;
/// No real zone changes its clocks more often in a year.
const CHANGES_MAX: usize = 4;

/// A validated spec, which can search for times.
#[derive(Clone, Debug)]
pub struct Timetable {
    canonical: ScheduleSpec,
    zone: TimeZone,
    calendars: Vec<Calendar>,
    excluded: Vec<Calendar>,
}

/// The result of a search, in seconds since the epoch and without jitter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nominal {
    At(i64),
    Never,
    /// There is no time up to this one. A search from here may find one.
    NotUntil(i64),
}

impl Timetable {
    /// # Errors
    /// The spec is invalid.
    pub fn compile(spec: &ScheduleSpec) -> Result<Self, SpecError> {
        let canonical = canonical(spec)?;
        let zone = zone_of(&canonical)?;
        let compiled = |all: &[StructuredCalendarSpec]| {
            let all = all.iter().map(Calendar::new);
            all.filter(Calendar::has_any).collect()
        };
        Ok(Self {
            calendars: compiled(&canonical.structured_calendar),
            excluded: compiled(&canonical.exclude_structured_calendar),
            zone,
            canonical,
        })
    }

    /// The form that is stored and shown. It has structured calendars instead of calendars and cron strings.
    pub fn canonical(&self) -> &ScheduleSpec {
        &self.canonical
    }

    pub fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// The first time after `after_ns`, both in nanoseconds since the epoch. It gives up if very many times are excluded.
    pub fn next_after(&self, after_ns: i64) -> Option<i64> {
        match self.next(after_ns, &mut Budget::new()) {
            Nominal::At(second) => second.checked_mul(SECOND_NS),
            Nominal::Never | Nominal::NotUntil(_) => None,
        }
    }

    /// Searches for the first time after `after_ns` until the budget is spent.
    pub fn next(&self, after_ns: i64, budget: &mut Budget) -> Nominal {
        let earliest = self.start_ns().saturating_sub(SECOND_NS);
        let mut second = after_ns.max(earliest).div_euclid(SECOND_NS);
        budget.spend(CLOCKS);
        loop {
            second = match self.nominal_after(second, budget) {
                Nominal::Never => return Nominal::Never,
                Nominal::NotUntil(searched) => searched,
                Nominal::At(nominal) if self.has_ended(nominal) => return Nominal::Never,
                Nominal::At(nominal) => match self.excluded_until(nominal, budget) {
                    Some(until) => until,
                    None => return Nominal::At(nominal),
                },
            };
            if budget.is_spent() {
                return Nominal::NotUntil(second);
            }
        }
    }

    /// The first second after this one that matches a calendar or an interval. Exclusions are not checked. The length
    /// of the search does not depend on the budget, so that jitter is always the same.
    pub fn nominal_after(&self, second: i64, budget: &mut Budget) -> Nominal {
        /// Most zones change their clocks twice a year, and a search skips the time between. Only an artificial zone
        /// needs more.
        const PERIODS_MAX: usize = 8;
        budget.spend(self.canonical.interval.len());
        let intervals = self.canonical.interval.iter();
        let intervals = intervals.filter_map(|interval| interval_after(interval, second));
        let interval = intervals.min();
        let or_interval = || interval.map_or(Nominal::Never, Nominal::At);
        if self.calendars.is_empty() {
            return or_interval();
        }
        let Some(mut from) = second.checked_add(1) else {
            return or_interval();
        };
        for _ in 0..PERIODS_MAX {
            budget.spend(CLOCKS + self.calendars.len());
            let Some(period) = OffsetPeriod::new(from, &self.zone) else {
                return or_interval();
            };
            let Some(local) = period.local() else {
                return or_interval();
            };
            let found = self.next_local(from, local, budget).and_then(|found| period.second(found));
            let first = found.into_iter().chain(interval).min();
            if let Some(first) = first.filter(|first| period.cut(*first) == *first) {
                return Nominal::At(first);
            }
            let Some(rest) = period.rest(found) else {
                return or_interval();
            };
            from = rest;
        }
        match interval {
            Some(interval) if interval < from => Nominal::At(interval),
            _ => Nominal::NotUntil(from - 1),
        }
    }

    /// The first local time at which a calendar is due, from this second on, at which the clocks show `local`.
    fn next_local(&self, second: i64, local: DateTime, budget: &mut Budget) -> Option<DateTime> {
        let has_once = self.calendars.iter().any(Calendar::is_once);
        let change = has_once.then(|| Change::recent(second, &self.zone)).flatten();
        if let Some(change) = change.filter(|change| change.second == second)
            && self.first_in(change.from..change.to, Some(ClockChanges::Once), budget).is_some()
        {
            return Some(local);
        }
        let not_yet_shown = change.map_or(local, |change| change.from.max(local));
        let next = |calendar: &Calendar| {
            calendar.next_local(if calendar.is_once() { not_yet_shown } else { local })
        };
        self.calendars.iter().filter_map(next).min()
    }

    /// The first of these local times that a calendar with this choice has, and no exclusion.
    fn first_in(
        &self,
        mut times: Range<DateTime>,
        choice: Option<ClockChanges>,
        budget: &mut Budget,
    ) -> Option<DateTime> {
        /// After this many excluded times, the rest count as excluded.
        const TIMES_MAX: usize = 60;
        for _ in 0..TIMES_MAX {
            budget.spend(self.calendars.len() + self.excluded.len());
            let calendars = self.calendars.iter().filter(|it| it.clock_changes == choice);
            let first = calendars.filter_map(|calendar| calendar.next_local(times.start)).min();
            let first = first.filter(|first| *first < times.end)?;
            let Some(covered) = self.excluded.iter().find_map(|it| it.covers(first)) else {
                return Some(first);
            };
            times.start = first.checked_add(SignedDuration::from_secs(covered + 1)).ok()?;
        }
        None
    }

    /// The clock changes of the next year, or of its first year if it has not begun.
    fn changes(&self, now_ns: i64) -> impl Iterator<Item = Change> {
        let from = now_ns.max(self.start_ns()).div_euclid(SECOND_NS);
        let instant = Timestamp::from_second(from).unwrap_or(Timestamp::MAX);
        let all = self.zone.following(instant).take(CHANGES_MAX);
        all.filter_map(|change| Change::at(change.timestamp(), &self.zone))
            .take_while(move |change| change.second - from <= YEAR_SECONDS)
    }

    /// Whether its zone changes the clocks within a year.
    pub fn has_clock_changes(&self, now_ns: i64) -> bool {
        self.changes(now_ns).next().is_some()
    }

    /// The clock changes within a year that skip or repeat a time for which nobody has chosen, each with the first such time.
    pub(crate) fn hits(&self, now_ns: i64) -> impl Iterator<Item = (Change, DateTime)> {
        self.changes(now_ns).filter(|change| !self.has_ended(change.second)).filter_map(|change| {
            let times = change.from.min(change.to)..change.from.max(change.to);
            Some((change, self.first_in(times, None, &mut Budget::new())?))
        })
    }

    fn start_ns(&self) -> i64 {
        self.canonical.start_time.map_or(0, nanoseconds)
    }

    fn has_ended(&self, second: i64) -> bool {
        let end = self.canonical.end_time.map(nanoseconds);
        second >= END_OF_TIME || end.is_some_and(|end| second.saturating_mul(SECOND_NS) > end)
    }

    /// If a second is excluded, the last second up to which all are excluded.
    fn excluded_until(&self, second: i64, budget: &mut Budget) -> Option<i64> {
        if self.excluded.is_empty() {
            return None;
        }
        budget.spend(CLOCKS + self.excluded.len());
        let period = OffsetPeriod::new(second, &self.zone)?;
        let local = period.local()?;
        let mut excluded = self.excluded.iter();
        let covered = excluded.find_map(|calendar| calendar.covers(local))?;
        Some(period.cut(second.saturating_add(covered)))
    }
}

fn nanoseconds(time: proto::Timestamp) -> i64 {
    time.seconds.saturating_mul(SECOND_NS).saturating_add(time.nanos.into())
}

/// The next time of an interval. Intervals count from the epoch.
fn interval_after(interval: &IntervalSpec, second: i64) -> Option<i64> {
    /// The server shortens each span to 100 years.
    const SECONDS_MAX: i64 = 100 * 365 * 24 * 3600;
    let seconds = |wire: Option<proto::Duration>| wire.map_or(0, |it| it.seconds.min(SECONDS_MAX));
    let every = seconds(interval.interval).max(1);
    let phase = seconds(interval.phase);
    let passed = second.checked_sub(phase)?.div_euclid(every);
    passed.checked_add(1)?.checked_mul(every)?.checked_add(phase)
}
