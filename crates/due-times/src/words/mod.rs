//! When a schedule is due, in words. What has no words here is shown as it is, so a sentence is never wrong.
//!
//! The server shows calendars and cron strings as structured calendars: a time matches if each of its parts is in the
//! set of that part.

mod lines;
#[cfg(test)]
mod tests;

use proto::temporal::api::schedule::v1::{
    IntervalSpec, Range, ScheduleSpec, StructuredCalendarSpec,
};

pub use self::lines::lines;
use crate::options::{self, MonthEnd, Options};
use crate::spec::{ranges, values};

pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// The first day of the week is Monday, as in most calendars. The API counts from Sunday.
pub const DAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// How many times of a day are listed one by one.
const TIMES_MAX: usize = 4;

/// When the schedule is due, such as `every 15 minutes` or `Monday to Friday at 05:30`. Says nothing about the zone.
pub fn words(spec: &ScheduleSpec) -> String {
    all_rules(spec, calendar)
}

/// As [`words`], with the zone. It spells out the calendars that have no short words, so the form cannot read all of it.
pub fn when(spec: &ScheduleSpec) -> String {
    let rules = all_rules(spec, spelled_out);
    match zone(spec) {
        Some(zone) => format!("{rules}, {zone}"),
        None => rules,
    }
}

fn all_rules(spec: &ScheduleSpec, calendar: fn(&StructuredCalendarSpec) -> String) -> String {
    let intervals = spec.interval.iter().map(interval);
    let calendars = options::calendars(spec).map(calendar);
    let texts = spec.cron_string.iter().map(|text| format!("cron {text}"));
    let texts = texts.chain(spec.calendar.iter().map(|calendar| format!("{calendar:?}")));
    let rules: Vec<String> = intervals.chain(calendars).chain(texts).collect();
    if rules.is_empty() {
        return "only when somebody runs it".to_owned();
    }
    let excluded = spec.exclude_structured_calendar.iter().map(exclusion);
    let excluded =
        excluded.chain(spec.exclude_calendar.iter().map(|calendar| format!("{calendar:?}")));
    let excluded: Vec<String> = excluded.collect();
    let rules = rules.join("; also ");
    if excluded.is_empty() { rules } else { format!("{rules}; except {}", excluded.join(", or ")) }
}

/// The zone of the times in [`words`]. `None` if there is none, because intervals have no times of day.
pub fn zone(spec: &ScheduleSpec) -> Option<String> {
    if options::calendars(spec).next().is_none() && spec.exclude_structured_calendar.is_empty() {
        return None;
    }
    Some(match spec.timezone_name.as_str() {
        _ if !spec.timezone_data.is_empty() => "in a time zone of its own".to_owned(),
        "" | "UTC" | "Etc/UTC" => "UTC".to_owned(),
        name => match name.rsplit_once('/') {
            Some((_, city)) => format!("{} time", city.replace('_', " ")),
            None => format!("{name} time"),
        },
    })
}

fn interval(spec: &IntervalSpec) -> String {
    // The server counts whole seconds, and at least one.
    let seconds = |span: Option<&proto::Duration>| span.map_or(0, |span| span.seconds);
    let every = seconds(spec.interval.as_ref()).max(1);
    let every = every_span(every);
    match seconds(spec.phase.as_ref()) {
        phase if phase > 0 => format!("{every}, moved by {}", span(phase)),
        _ => every,
    }
}

/// The largest unit that gives a whole number.
fn unit(seconds: i64) -> (i64, &'static str) {
    let units = [(86_400, "day"), (3600, "hour"), (60, "minute")];
    let unit = units.into_iter().find(|(size, _)| seconds % size == 0);
    unit.map_or((seconds, "second"), |(size, name)| (seconds / size, name))
}

fn every_span(seconds: i64) -> String {
    match unit(seconds) {
        (1, name) => format!("every {name}"),
        (count, name) => format!("every {count} {name}s"),
    }
}

fn span(seconds: i64) -> String {
    match unit(seconds) {
        (1, name) => format!("1 {name}"),
        (count, name) => format!("{count} {name}s"),
    }
}

/// The sets of a calendar, in ascending order.
struct Sets {
    second: Vec<i32>,
    minute: Vec<i32>,
    hour: Vec<i32>,
    day_of_month: Vec<i32>,
    /// The months count from 1.
    month: Vec<i32>,
    /// Empty for all years.
    year: Vec<i32>,
    /// The days count from 0, which is Monday.
    day_of_week: Vec<i32>,
    month_end: Option<MonthEnd>,
}

impl Sets {
    fn new(calendar: &StructuredCalendarSpec) -> Self {
        let mut day_of_week = values(&calendar.day_of_week);
        day_of_week.iter_mut().for_each(|day| *day = (*day + 6) % 7);
        day_of_week.sort_unstable();
        day_of_week.dedup();
        Self {
            second: values(&calendar.second),
            minute: values(&calendar.minute),
            hour: values(&calendar.hour),
            day_of_month: values(&calendar.day_of_month),
            month: values(&calendar.month),
            year: values(&calendar.year),
            day_of_week,
            month_end: Options::of(&calendar.comment).month_end,
        }
    }

    fn is_never(&self) -> bool {
        let sets = [&self.second, &self.minute, &self.hour, &self.day_of_month, &self.month];
        sets.iter().any(|set| set.is_empty()) || self.day_of_week.is_empty()
    }
}

fn calendar(calendar: &StructuredCalendarSpec) -> String {
    let sets = Sets::new(calendar);
    if sets.is_never() {
        return format!("never ({})", as_it_is(calendar));
    }
    let said = time(&sets).zip(day(&sets));
    said.map_or_else(|| as_it_is(calendar), |(time, day)| joined(time, &day, &sets))
}

fn spelled_out(spec: &StructuredCalendarSpec) -> String {
    let sets = Sets::new(spec);
    if sets.is_never() {
        return calendar(spec);
    }
    let time = time(&sets).unwrap_or_else(|| {
        let parts =
            [("second", &sets.second, 60), ("minute", &sets.minute, 60), ("hour", &sets.hour, 24)];
        let parts = parts.map(|(name, values, all)| match values.len() == all {
            true => format!("every {name}"),
            false => format!("{name} {}", numbers(values)),
        });
        Time::Every(format!("at {}", parts[usize::from(sets.second == [0])..].join(" of ")))
    });
    let day = day(&sets).unwrap_or_else(|| {
        let (weekdays, dates) = (named(&sets.day_of_week, &DAYS, 0), numbers(&sets.day_of_month));
        let end = sets.month_end.map(|end| format!(" and {}", at_end(end))).unwrap_or_default();
        let comma = if matches!(time, Time::At(_)) { "," } else { "" };
        Day::These(format!("{weekdays}, if it is day {dates}{end} of the month{comma}"))
    });
    joined(time, &day, &sets)
}

/// `1 to 5 and 9`
fn numbers(values: &[i32]) -> String {
    let text = |Range { start, end, step }| match step {
        _ if start == end => format!("{start}"),
        1 => format!("{start} to {end}"),
        _ => format!("{start} to {end} in steps of {step}"),
    };
    list(&Vec::from_iter(ranges::of_values(values).into_iter().map(text)))
}

fn at_end(end: MonthEnd) -> &'static str {
    match end {
        MonthEnd::Day => "on the last day",
        MonthEnd::Weekday => "on the last weekday",
        MonthEnd::Week => "in the last seven days",
    }
}

/// A part of a calendar that is excluded.
fn exclusion(calendar: &StructuredCalendarSpec) -> String {
    let sets = Sets::new(calendar);
    let whole_days = sets.second.len() == 60 && sets.minute.len() == 60 && sets.hour.len() == 24;
    match day(&sets).filter(|day| whole_days && !sets.is_never() && *day != Day::Every) {
        Some(day) => format!("{}{}", day.text(), months_and_years(&sets, &day)),
        None => as_it_is(calendar),
    }
}

/// The times of a day.
enum Time {
    /// `at 04:00`
    At(String),
    /// `every 15 minutes`
    Every(String),
}

#[derive(PartialEq)]
enum Day {
    Every,
    /// `Friday`, `first day of the month`
    These(String),
    /// `24 December`, which names the month.
    Date(String),
}

impl Day {
    fn text(&self) -> &str {
        match self {
            Self::Every => "every day",
            Self::These(text) | Self::Date(text) => text,
        }
    }
}

fn joined(time: Time, day: &Day, sets: &Sets) -> String {
    let rest = months_and_years(sets, day);
    match (time, day) {
        (Time::Every(time), Day::Every) => format!("{time}{rest}"),
        (Time::Every(time), day) => format!("{time}, {}{rest}", day.text()),
        (Time::At(time), day) => format!("{} {time}{rest}", day.text()),
    }
}

fn months_and_years(sets: &Sets, day: &Day) -> String {
    let mut text = String::new();
    if sets.month.len() < 12 && !matches!(day, Day::Date(_)) {
        text += &format!(", only in {}", named(&sets.month, &MONTHS, 1));
    }
    if !sets.year.is_empty() {
        let years = sets.year.iter().map(ToString::to_string);
        text += &format!(", only in {}", list(&years.collect::<Vec<_>>()));
    }
    text
}

fn time(sets: &Sets) -> Option<Time> {
    let [Some(first_hour), Some(last_hour)] = [sets.hour.first(), sets.hour.last()] else {
        return None;
    };
    let all_hours = sets.hour.len() == 24;
    let clock = |hour: i32, minute: i32| format!("{hour:02}:{minute:02}");
    if sets.second != [0] {
        return match even(&sets.second) {
            Some(every) if all_hours && sets.minute.len() == 60 => {
                Some(Time::Every(every_span(every)))
            }
            _ => match (&sets.hour[..], &sets.minute[..], &sets.second[..]) {
                ([hour], [minute], [second]) => {
                    Some(Time::At(format!("at {}:{second:02}", clock(*hour, *minute))))
                }
                _ => None,
            },
        };
    }
    if sets.hour.len() * sets.minute.len() <= TIMES_MAX {
        let times = sets.hour.iter();
        let times = times.flat_map(|hour| sets.minute.iter().map(|minute| clock(*hour, *minute)));
        return Some(Time::At(format!("at {}", list(&times.collect::<Vec<_>>()))));
    }
    let [Some(first_minute), Some(last_minute)] = [sets.minute.first(), sets.minute.last()] else {
        return None;
    };
    let from_to =
        format!("{} to {}", clock(*first_hour, *first_minute), clock(*last_hour, *last_minute));
    let every = match &sets.minute[..] {
        [_] => Some("every hour".to_owned()),
        minutes => even(minutes).map(|minutes| every_span(minutes * 60)),
    };
    let has_gap = sets.hour.windows(2).any(|pair| pair[1] - pair[0] != 1);
    if !has_gap {
        return Some(Time::Every(match (every, first_minute) {
            (Some(every), 0) if all_hours => every,
            _ if all_hours && sets.minute.len() <= TIMES_MAX => {
                let minutes = sets.minute.iter().map(ToString::to_string);
                format!("every hour, {} min past", list(&minutes.collect::<Vec<_>>()))
            }
            (every, _) => format!("{}, {from_to}", every?),
        }));
    }
    // Every few hours, the whole day.
    let step = sets.hour[1] - sets.hour[0];
    let is_even = 24 % step == 0
        && *first_hour < step
        && sets.hour.len() == usize::try_from(24 / step).unwrap_or(0)
        && sets.hour.windows(2).all(|pair| pair[1] - pair[0] == step);
    (is_even && sets.minute.len() == 1)
        .then(|| Time::Every(format!("every {step} hours, {from_to}")))
}

/// The distance between minutes or seconds that are spread evenly over all 60.
fn even(values: &[i32]) -> Option<i64> {
    let step = values.get(1)? - values[0];
    let is_even = 60 % step == 0
        && values[0] < step
        && values.len() == usize::try_from(60 / step).ok()?
        && values.windows(2).all(|pair| pair[1] - pair[0] == step);
    is_even.then_some(step.into())
}

fn last_day(sets: &Sets, end: MonthEnd) -> Option<Day> {
    let day = match (end, sets.day_of_week.len()) {
        (MonthEnd::Day, 7) => "day".to_owned(),
        (MonthEnd::Weekday, 7) => "weekday".to_owned(),
        (MonthEnd::Week, 1 | 2) => named(&sets.day_of_week, &DAYS, 0),
        _ => return None,
    };
    let is_whole = (end.earliest()..=31).all(|date| sets.day_of_month.contains(&date));
    is_whole.then(|| Day::These(format!("last {day} of the month")))
}

fn day(sets: &Sets) -> Option<Day> {
    if let Some(end) = sets.month_end {
        return last_day(sets, end);
    }
    let every_date = sets.day_of_month.len() == 31;
    let every_day = sets.day_of_week.len() == 7;
    Some(match (&sets.day_of_month[..], &sets.day_of_week[..]) {
        _ if every_date && every_day => Day::Every,
        _ if every_date => Day::These(named(&sets.day_of_week, &DAYS, 0)),
        ([date], _) if every_day && sets.month.len() == 1 => {
            Day::Date(format!("{date} {}", named(&sets.month, &MONTHS, 1)))
        }
        ([1], _) if every_day => Day::These("first day of the month".to_owned()),
        (dates, _) if every_day => {
            let dates: Vec<String> = dates.iter().map(ToString::to_string).collect();
            let word = if dates.len() == 1 { "day" } else { "days" };
            Day::These(format!("{word} {} of the month", list(&dates)))
        }
        (dates, [weekday]) => {
            // Seven dates in a row have each weekday once.
            let weeks = [(1, "first"), (8, "second"), (15, "third"), (22, "fourth")];
            let is = |first: i32| dates.iter().copied().eq(first..first + 7);
            let (_, week) = weeks.into_iter().find(|(first, _)| is(*first))?;
            Day::These(format!("{week} {} of the month", named(&[*weekday], &DAYS, 0)))
        }
        _ => return None,
    })
}

/// `Monday to Friday`, `Saturday and Sunday`. `first` is the value of the first name.
fn named(values: &[i32], names: &[&str], first: i32) -> String {
    let name = |value: &i32| {
        let index = usize::try_from(value - first).ok();
        index.and_then(|index| names.get(index)).copied().unwrap_or("never")
    };
    match values {
        [begin, .., end]
            if values.len() > 2 && values.windows(2).all(|pair| pair[1] - pair[0] == 1) =>
        {
            format!("{} to {}", name(begin), name(end))
        }
        values => list(&values.iter().map(|value| name(value).to_owned()).collect::<Vec<_>>()),
    }
}

/// `a, b and c`
fn list(texts: &[String]) -> String {
    match texts {
        [] => String::new(),
        [one] => one.clone(),
        [rest @ .., last] => format!("{} and {last}", rest.join(", ")),
    }
}

/// A calendar without words: all parts that limit it.
fn as_it_is(calendar: &StructuredCalendarSpec) -> String {
    let parts = [
        ("second", &calendar.second, 60),
        ("minute", &calendar.minute, 60),
        ("hour", &calendar.hour, 24),
        ("day of month", &calendar.day_of_month, 31),
        ("month", &calendar.month, 12),
        ("day of week", &calendar.day_of_week, 7),
    ];
    let parts = parts.into_iter().filter(|(_, ranges, all)| values(ranges).len() < *all);
    let parts = parts.map(|(name, ranges, _)| format!("{name} {}", field(ranges)));
    let year = (!calendar.year.is_empty()).then(|| format!("year {}", field(&calendar.year)));
    let end = Options::of(&calendar.comment).month_end;
    let end = end.map(|end| format!("only {} of the month", at_end(end)));
    parts.chain(year).chain(end).collect::<Vec<_>>().join(", ")
}

/// A field of a cron string.
fn field(ranges: &[Range]) -> String {
    let text = |range: &Range| {
        let step = if range.step > 1 { format!("/{}", range.step) } else { String::new() };
        match range.end.max(range.start) {
            end if end == range.start => end.to_string(),
            end => format!("{}-{end}{step}", range.start),
        }
    };
    if ranges.is_empty() {
        return "none".to_owned();
    }
    ranges.iter().map(text).collect::<Vec<_>>().join(",")
}
