//! A month: how many runs each day had, or will have, and how many were missed.

use std::collections::BTreeMap;

use jiff::civil::{Date, Weekday};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan, Zoned};
use maud::{Markup, html};
use proto::temporal::api::workflowservice::v1::DescribeScheduleResponse;
use ui_kit::api::Failure;
use ui_kit::component::chart::warning;
use ui_kit::component::icon;
use ui_kit::component::workflows_address;
use ui_kit::listing::filter::quoted;
use ui_kit::values::Values;
use ui_kit::view::View;
use ui_kit::words::{number, span_text, time};

use super::may_start;
use super::runs::{Runs, due_times, known_since, missed, retention};

/// With more runs in a month, the days have no numbers.
const RUNS_MAX: usize = 5000;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Day {
    ran: usize,
    failed: usize,
    missed: usize,
    upcoming: usize,
}

pub(super) struct Month {
    schedule_id: String,
    first: Date,
    today: Date,
    days: BTreeMap<Date, Day>,
    /// The latest due times without a run, in ascending order.
    pub(super) missed: Vec<Timestamp>,
    /// Since when the server has all runs.
    complete_since: Timestamp,
    /// The month has too many runs to count them.
    is_cut: bool,
    /// Until when the upcoming runs are counted.
    counted_until: Timestamp,
    retention: SignedDuration,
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

impl Month {
    pub(super) async fn read(
        view: &View,
        schedule_id: &str,
        described: &DescribeScheduleResponse,
        first: Date,
    ) -> Result<Self, Failure> {
        let [from, to] = weeks(first);
        let end = begin(to.tomorrow().unwrap_or(to), &view.zone);
        let range = [begin(from, &view.zone), end];
        let retention = retention(view).await?;
        let schedule = described.schedule.clone().unwrap_or_default();
        let runs = Runs::read(view, schedule_id, &schedule, range, RUNS_MAX).await?;
        let info = described.info.clone().unwrap_or_default();
        let since = known_since(&schedule, &info, retention, view.now).filter(|since| *since < end);
        let past = match since {
            Some(since) => {
                let range = [since.max(range[0]), view.now.min(end)];
                due_times(view, schedule_id, range, RUNS_MAX).await?.0
            }
            None => Vec::new(),
        };
        let may_start = may_start(&schedule);
        let (mut upcoming, is_more) = if end > view.now && may_start > 0 {
            due_times(view, schedule_id, [view.now.max(range[0]), end], RUNS_MAX).await?
        } else {
            (Vec::new(), false)
        };
        let is_more = is_more && upcoming.len() < may_start;
        upcoming.truncate(may_start);
        let counted_until = upcoming.last().copied().filter(|_| is_more).unwrap_or(end);
        let kept = view.now.checked_sub(retention).unwrap_or(Timestamp::UNIX_EPOCH);
        let created = time(info.create_time.as_ref()).unwrap_or(kept);
        let mut month = Self {
            schedule_id: schedule_id.to_owned(),
            first,
            today: view.now.to_zoned(view.zone.clone()).date(),
            days: BTreeMap::new(),
            missed: missed(&past, &runs, since, view.now, info.buffer_size),
            complete_since: if created > kept { Timestamp::UNIX_EPOCH } else { kept },
            is_cut: runs.is_cut,
            counted_until,
            retention,
            changes: clock_changes([from, to], &view.zone),
        };
        month.count(&runs, &upcoming, &view.zone);
        Ok(month)
    }

    fn count(&mut self, runs: &Runs, upcoming: &[Timestamp], zone: &TimeZone) {
        use ui_kit::component::chart::Mark;
        let date = |at: Timestamp| Zoned::new(at, zone.clone()).date();
        for run in &runs.all {
            let day = self.days.entry(date(run.due)).or_default();
            day.ran += 1;
            day.failed += usize::from(run.mark() == Mark::Failed);
        }
        for at in &self.missed {
            self.days.entry(date(*at)).or_default().missed += 1;
        }
        for at in upcoming {
            self.days.entry(date(*at)).or_default().upcoming += 1;
        }
    }

    pub(super) fn shown(&self, view: &View) -> Markup {
        let [from, to] = weeks(self.first);
        let dates: Vec<Date> = from.series(1.day()).take_while(|date| *date <= to).collect();
        let path = view.address.split('?').next().unwrap_or_default();
        let other = |first: Date| {
            Values::default().with("month", first.strftime("%Y-%m").to_string()).after(path)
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

    fn cell(&self, view: &View, date: Date) -> Markup {
        let name = if date.month() == self.first.month() { "%-d" } else { "%-d %b" };
        let day = self.days.get(&date).cloned().unwrap_or_default();
        let is_counted = begin(date.tomorrow().unwrap_or(date), &view.zone) <= self.counted_until;
        html! {
            td aria-current=[(date == self.today).then_some("date")] {
                small { (date.strftime(name)) } " "
                @if !self.is_cut && day.ran > 0 {
                    a href=(self.runs_of(view, date)) { (number(day.ran.try_into().unwrap_or(i64::MAX))) } " "
                }
                @if day.missed > 0 { (warning(&format!("{} missed", day.missed), &day.missed.to_string())) " " }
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

    fn notes(&self, view: &View) -> Markup {
        let [from, to] = weeks(self.first);
        html! {
            @for (date, forward) in &self.changes {
                p.soft {
                    "The clocks go " @if *forward { "forward" } @else { "back" } " on " (date.strftime("%-d %B"))
                    ": that day does not have 24 hours."
                }
            }
            @if self.counted_until < begin(to.tomorrow().unwrap_or(to), &view.zone) {
                p.soft { "The schedule goes on. Days with … are not counted, because it runs so often." }
            }
            @if self.is_cut { p.soft { "There are too many runs to count them for each day." } }
            @if begin(from, &view.zone) < self.complete_since {
                p.soft {
                    "Closed runs are deleted after " (span_text(self.retention.unsigned_abs()))
                    ", so earlier days are not complete."
                }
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
