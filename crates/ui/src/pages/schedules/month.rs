//! A month: how many runs each day had, or will have, and how many were missed.

use std::collections::{BTreeMap, BTreeSet};

use crate::kit::api::Failure;
use crate::kit::component::chart::warning;
use crate::kit::component::icon;
use crate::kit::component::workflows_address;
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, time};
use jiff::civil::{Date, Weekday};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};
use maud::{Html, html};
use proto::steadfast::api::v1::{RecurringRun, RunOutcome};
use proto::temporal::api::workflowservice::v1::DescribeScheduleResponse;

use super::may_start;
use super::runs::{Failed, due_times, job_queue_of, retained_since, workflows};

/// With more runs in a month, the days have no numbers.
const RUNS_MAX: usize = 5000;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Day {
    ran: usize,
    failed: usize,
    missed: u64,
    upcoming: usize,
    /// The list of workflows has runs of this day.
    is_listed: bool,
}

pub(super) struct Month {
    schedule_id: String,
    first: Date,
    today: Date,
    days: BTreeMap<Date, Day>,
    /// Since when the server has all runs.
    complete_since: Timestamp,
    /// The month has too many runs to count them.
    is_cut: bool,
    /// Until when the upcoming runs are counted.
    counted_until: Timestamp,
    /// Days that do not have 24 hours, and whether the clocks go forward.
    changes: Vec<(Date, bool)>,
}

/// The month of a text such as `2026-03`, or the current one.
pub(super) fn first_day(text: &str, today: Date) -> Date {
    let given = format!("{text}-01").parse::<Date>().ok();
    given.unwrap_or_else(|| today.first_of_month())
}

/// The weeks that contain a month, from Monday to Sunday.
fn weeks(first: Date) -> [Date; 2] {
    let last = first.last_of_month();
    let before = i64::from(first.weekday().to_monday_zero_offset());
    let after = i64::from(last.weekday().until(Weekday::Sunday));
    [first.saturating_sub(before.days()), last.saturating_add(after.days())]
}

fn begin(date: Date, zone: &TimeZone) -> Timestamp {
    date.to_zoned(zone.clone()).map_or(Timestamp::MAX, |day| day.timestamp())
}

/// The days on which the clocks change, and whether they go forward.
fn clock_changes([from, to]: [Date; 2], zone: &TimeZone) -> Vec<(Date, bool)> {
    let day = SignedDuration::from_hours(24);
    let days = from.series(1.day()).take_while(|date| *date <= to);
    let lengths = days.map(|date| {
        let next = date.tomorrow().unwrap_or(date);
        (date, begin(next, zone).duration_since(begin(date, zone)))
    });
    lengths
        .filter(|(_, length)| *length != day)
        .map(|(date, length)| (date, length < day))
        .collect()
}

/// Since when the server knows all runs of a schedule.
async fn complete_since(
    view: &View,
    described: &DescribeScheduleResponse,
    kept: &[RecurringRun],
) -> Result<Timestamp, Failure> {
    let info = described.info.clone().unwrap_or_default();
    let mut since = kept.last().and_then(|run| time(run.due_time.as_ref())).unwrap_or(view.now);
    if described.schedule.as_ref().and_then(job_queue_of).is_none() {
        since = since.min(retained_since(view).await?);
    }
    let has_all = kept.iter().filter(|run| !run.id.is_empty()).count() as i64 >= info.action_count
        || time(info.create_time.as_ref()).is_some_and(|created| created >= since);
    Ok(if has_all { Timestamp::MIN } else { since })
}

impl Month {
    /// `kept` has the runs that the schedule keeps itself, the latest first.
    pub(super) async fn read(
        view: &View,
        schedule_id: &str,
        described: &DescribeScheduleResponse,
        kept: &[RecurringRun],
        first: Date,
    ) -> Result<Self, Failure> {
        let [from, to] = weeks(first);
        let end = begin(to.tomorrow().unwrap_or(to), &view.zone);
        let range = [begin(from, &view.zone), end];
        let schedule = described.schedule.clone().unwrap_or_default();
        let listed = match job_queue_of(&schedule) {
            Some(_) => Some(Failed::new()),
            None => workflows(view, schedule_id, &schedule, range, RUNS_MAX).await?,
        };
        let may_start = may_start(&schedule);
        let (mut upcoming, is_more) = if end > view.now && may_start > 0 {
            due_times(view, schedule_id, [view.now.max(range[0]), end], RUNS_MAX).await?
        } else {
            (Vec::new(), false)
        };
        let is_more = is_more && upcoming.len() < may_start;
        upcoming.truncate(may_start);
        let mut month = Self {
            schedule_id: schedule_id.to_owned(),
            first,
            today: view.now.to_zoned(view.zone.clone()).date(),
            days: BTreeMap::new(),
            complete_since: complete_since(view, described, kept).await?,
            is_cut: listed.is_none(),
            counted_until: upcoming.last().copied().filter(|_| is_more).unwrap_or(end),
            changes: clock_changes([from, to], &view.zone),
        };
        month.count_runs(listed.unwrap_or_default(), kept, &view.zone);
        month.count_missed(view, kept, range).await?;
        for at in upcoming {
            month.day(at, &view.zone).upcoming += 1;
        }
        Ok(month)
    }

    fn day(&mut self, at: Timestamp, zone: &TimeZone) -> &mut Day {
        self.days.entry(zone.to_datetime(at).date()).or_default()
    }

    /// The list of workflows adds the runs that are older than the kept ones.
    fn count_runs(&mut self, listed: Failed, kept: &[RecurringRun], zone: &TimeZone) {
        let mut kept_since = BTreeMap::<&str, i64>::new();
        for run in kept.iter().filter(|run| !run.id.is_empty() || run.outcome().is_failure()) {
            let Some(due) = time(run.due_time.as_ref()) else { continue };
            kept_since.insert(&run.id, due.as_second());
            let day = self.day(due, zone);
            day.ran += 1;
            day.failed += usize::from(run.outcome().is_failure());
        }
        // With jitter, the two differ about the time. So it decides only if runs share an id.
        let shares_id = BTreeSet::from_iter(listed.keys().map(|(_, id)| id)).len() < listed.len();
        for ((second, id), has_failed) in listed {
            let is_kept =
                kept_since.get(id.as_str()).is_some_and(|since| !shares_id || second >= *since);
            let day = self.day(Timestamp::from_second(second).unwrap_or_default(), zone);
            day.is_listed = true;
            day.ran += usize::from(!is_kept);
            day.failed += usize::from(!is_kept && has_failed);
        }
    }

    /// One skipped or missed run stands for all due times up to the next run, which may be days later.
    async fn count_missed(
        &mut self,
        view: &View,
        kept: &[RecurringRun],
        [from, end]: [Timestamp; 2],
    ) -> Result<(), Failure> {
        let (zone, mut next) = (&view.zone, view.now);
        for run in kept {
            let Some(due) = time(run.due_time.as_ref()).filter(|_| !run.is_manual) else {
                continue;
            };
            let until = std::mem::replace(&mut next, due);
            let is_missed = matches!(run.outcome(), RunOutcome::Skipped | RunOutcome::Missed);
            if !is_missed || due >= end || until < from {
                continue;
            }
            let mut times = vec![due];
            if run.count > 1 && zone.to_datetime(due).date() < zone.to_datetime(until).date() {
                times.extend(due_times(view, &self.schedule_id, [due, until], RUNS_MAX).await?.0);
            }
            let mut left = run.count;
            for (index, at) in times.iter().enumerate() {
                let count = if index + 1 == times.len() { left } else { left.min(1) };
                self.day(*at, zone).missed += count;
                left -= count;
            }
        }
        Ok(())
    }

    pub(super) fn shown(&self, view: &View) -> Html {
        let [from, to] = weeks(self.first);
        let dates: Vec<Date> = from.series(1.day()).take_while(|date| *date <= to).collect();
        let path = view.address.split('?').next().unwrap_or_default();
        let other = |first: Date| {
            Values::default().with("month", first.strftime("%Y-%m").to_string()).after(path)
                + "#month"
        };
        let before = self.first.saturating_sub(1.month());
        let after = self.first.saturating_add(1.month());
        html! {
            div.head {
                h2 { (self.first.strftime("%B %Y")) } " " span.soft { "runs per day" }
                span.row.end {
                    a href=(other(before)) { (before.strftime("%B")) } a href=(other(after)) { (after.strftime("%B")) }
                }
            }
            table.month {
                thead { tr { @for day in ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"] { th { (day) } } } }
                tbody { @for week in dates.chunks(7) { tr { @for date in week { (self.cell(view, *date)) } } } }
            }
            (self.notes(view))
        }
    }

    /// The workflows that the schedule started on a day.
    fn runs_of(&self, view: &View, date: Date) -> String {
        let next = date.tomorrow().unwrap_or(date);
        let [from, until] = [date, next].map(|date| begin(date, &view.zone));
        workflows_address(
            view,
            &format!(
                "TemporalScheduledById = {} AND TemporalScheduledStartTime >= '{from}' AND \
                 TemporalScheduledStartTime < '{until}'",
                quoted(&self.schedule_id)
            ),
        )
    }

    fn cell(&self, view: &View, date: Date) -> Html {
        let name = if date.month() == self.first.month() { "%-d" } else { "%-d %b" };
        let day = self.days.get(&date).cloned().unwrap_or_default();
        let is_counted = begin(date.tomorrow().unwrap_or(date), &view.zone) <= self.counted_until;
        html! {
            td aria-current=[(date == self.today).then_some("date")] {
                small { (date.strftime(name)) } " "
                @if !self.is_cut && day.ran > 0 {
                    a href=(if day.is_listed { self.runs_of(view, date) } else { "#runs".to_owned() }) { (number(day.ran.try_into().unwrap_or(i64::MAX))) } " "
                }
                @if day.missed > 0 { (warning(&format!("{} skipped or missed", day.missed), &day.missed.to_string())) " " }
                @if day.failed > 0 {
                    b.c.is-bad.nw title={ (day.failed) " failed" } { (icon("s-bad")) (day.failed) } " "
                }
                @if !is_counted {
                    span.soft title="not counted" { "…" }
                } @else if day.upcoming > 0 {
                    span.soft title={ (day.upcoming) " to come" } {
                        @if day.ran > 0 { "+" } (number(day.upcoming.try_into().unwrap_or(i64::MAX)))
                    }
                }
            }
        }
    }

    fn notes(&self, view: &View) -> Html {
        let [from, to] = weeks(self.first);
        html! {
            @for (date, forward) in &self.changes {
                p.soft {
                    "The clocks go " @if *forward { "forward" } @else { "back" } " on " (date.strftime("%-d %B"))
                    ": that day does not have 24 hours."
                }
            }
            @if self.counted_until < begin(to.tomorrow().unwrap_or(to), &view.zone) {
                p.soft { "The schedule continues. Days with … are not counted, because it runs so often." }
            }
            @if self.is_cut { p.soft { "There are too many runs to count them for each day." } }
            @if begin(from, &view.zone) < self.complete_since {
                p.soft { "Runs from before " (view.when(self.complete_since)) " are no longer known." }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_month_has_whole_weeks() {
        let date = |text: &str| text.parse::<Date>().unwrap();
        assert_eq!(weeks(date("2026-03-01")), [date("2026-02-23"), date("2026-04-05")]);
        assert_eq!(weeks(date("2027-02-01")), [date("2027-02-01"), date("2027-02-28")]);
        assert_eq!(first_day("2026-03", date("2026-12-24")), date("2026-03-01"));
        assert_eq!(first_day("", date("2026-12-24")), date("2026-12-01"));
        assert_eq!(first_day("soon", date("2026-12-24")), date("2026-12-01"));
    }

    #[test]
    fn clock_changes_are_found() {
        let zone = TimeZone::get("Europe/Berlin").unwrap();
        let date = |text: &str| text.parse::<Date>().unwrap();
        let changes = |first: &str| clock_changes(weeks(date(first)), &zone);
        assert_eq!(changes("2026-03-01"), [(date("2026-03-29"), true)]);
        assert_eq!(changes("2026-10-01"), [(date("2026-10-25"), false)]);
        assert!(changes("2026-12-01").is_empty());
    }
}
