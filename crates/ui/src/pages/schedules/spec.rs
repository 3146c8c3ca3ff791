//! When a schedule is due, in words. What has no words here is shown as it is, so a sentence is never wrong.
//!
//! The server shows calendars and cron strings as structured calendars: a time matches if each of its parts is in the
//! set of that part.

use jiff::tz::TimeZone;
use proto::temporal::api::schedule::v1::{
    IntervalSpec, Range, ScheduleSpec, StructuredCalendarSpec,
};

pub(super) const MONTHS: [&str; 12] = [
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
pub(super) const DAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// How many times of a day are listed one by one.
const TIMES_MAX: usize = 4;

/// When the schedule is due, such as `every 15 minutes` or `Monday to Friday at 05:30`. Says nothing about the zone.
pub(crate) fn words(spec: &ScheduleSpec) -> String {
    let intervals = spec.interval.iter().map(interval);
    let calendars = spec.structured_calendar.iter().map(calendar);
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

/// Whether the pause between two times is always the same, and there is no end.
pub(crate) fn is_steady(spec: &ScheduleSpec) -> bool {
    let words = words(spec);
    let has_more = words.contains([',', ';']) || words.contains(" at ");
    words.starts_with("every ") && !has_more && spec.end_time.is_none()
}

/// The zone of the times in [`words`]. `None` if there is none, because intervals have no times of day.
pub(crate) fn zone(spec: &ScheduleSpec) -> Option<String> {
    if spec.structured_calendar.is_empty() && spec.exclude_structured_calendar.is_empty() {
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

/// Whether the times in [`words`] are in this zone.
pub(crate) fn is_in(spec: &ScheduleSpec, zone: &TimeZone) -> bool {
    let name = if spec.timezone_name.is_empty() { "UTC" } else { &spec.timezone_name };
    let own = TimeZone::get(name);
    spec.timezone_data.is_empty() && own.is_ok_and(|own| own == *zone)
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
        }
    }

    fn is_never(&self) -> bool {
        let sets = [&self.second, &self.minute, &self.hour, &self.day_of_month, &self.month];
        sets.iter().any(|set| set.is_empty()) || self.day_of_week.is_empty()
    }
}

pub(super) fn values(ranges: &[Range]) -> Vec<i32> {
    /// Years are the largest values.
    const MAX: i32 = 3000;
    let mut values = Vec::new();
    for range in ranges {
        // An end of 0 means that there is only the start, and a step of 0 means 1.
        let end = range.end.max(range.start).min(MAX);
        let step = usize::try_from(range.step.max(1)).unwrap_or(1);
        values.extend((range.start.max(0)..=end).step_by(step));
    }
    values.sort_unstable();
    values.dedup();
    values
}

fn calendar(calendar: &StructuredCalendarSpec) -> String {
    let sets = Sets::new(calendar);
    if sets.is_never() {
        return format!("never ({})", as_it_is(calendar));
    }
    let said = time(&sets).zip(day(&sets));
    said.map_or_else(|| as_it_is(calendar), |(time, day)| joined(time, &day, &sets))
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

fn day(sets: &Sets) -> Option<Day> {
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
    parts.chain(year).collect::<Vec<_>>().join(", ")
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

/// The rules of a schedule as lines that a person can edit: cron strings, which the server turns into the same rules
/// again. `None` if a rule has no such form.
pub(crate) fn lines(spec: &ScheduleSpec) -> Option<String> {
    let mut lines = Vec::new();
    for interval in &spec.interval {
        let span = |span: Option<&proto::Duration>| span.map_or(0, |span| span.seconds);
        let phase = match span(interval.phase.as_ref()) {
            0 => String::new(),
            phase => format!("/{}", short_span(phase)),
        };
        lines.push(format!("@every {}{phase}", short_span(span(interval.interval.as_ref()))));
    }
    for calendar in &spec.structured_calendar {
        lines.push(line(calendar)?);
    }
    lines.extend(spec.cron_string.iter().cloned());
    spec.calendar.is_empty().then(|| lines.join("\n"))
}

fn line(calendar: &StructuredCalendarSpec) -> Option<String> {
    let fields = [
        (&calendar.second, 60),
        (&calendar.minute, 60),
        (&calendar.hour, 24),
        (&calendar.day_of_month, 31),
        (&calendar.month, 12),
        (&calendar.day_of_week, 7),
    ];
    if fields.iter().any(|(ranges, _)| ranges.is_empty()) || calendar.comment.contains('\n') {
        return None;
    }
    let text = |ranges: &[Range], all: usize| {
        if values(ranges).len() == all { "*".to_owned() } else { field(ranges) }
    };
    let [second, rest @ ..] = fields.map(|(ranges, all)| text(ranges, all));
    let year = if calendar.year.is_empty() { "*".to_owned() } else { field(&calendar.year) };
    let mut line = rest.join(" ");
    if second != "0" {
        line = format!("{second} {line} {year}");
    } else if year != "*" {
        line = format!("{line} {year}");
    }
    if !calendar.comment.is_empty() {
        line = format!("{line} # {}", calendar.comment);
    }
    Some(line)
}

fn short_span(seconds: i64) -> String {
    let units = [(86_400, "d"), (3600, "h"), (60, "m")];
    let unit = units.into_iter().find(|(size, _)| seconds > 0 && seconds % size == 0);
    unit.map_or_else(|| format!("{seconds}s"), |(size, name)| format!("{}{name}", seconds / size))
}

#[cfg(test)]
mod tests;
