//! Reads the words in which the pages say a calendar, and those that people write for the same.

use std::collections::{BTreeMap, BTreeSet};

use due_times::words::{DAYS, MONTHS};

/// The fields of a cron string, as the pages name them if they have no words for a calendar.
const FIELDS: [&str; 7] =
    ["second ", "minute ", "hour ", "day of month ", "month ", "day of week ", "year "];
const WEEKS: [&str; 4] = ["first", "second", "third", "fourth"];
const HOUR: u32 = 3600;
const DAY: u32 = 24 * HOUR;

/// Cron strings of seven fields for a rule in lower case. `None` unless each word is understood.
pub(super) fn lines(rule: &str) -> Option<Vec<String>> {
    if let Some(line) = as_it_is(rule) {
        return Some(vec![line]);
    }
    // "Every second Tuesday" does not mean each second of that day. The pages write a comma for that.
    if rule.contains("every second ") {
        return None;
    }
    let spaced = rule.replace('-', " to ");
    let words = spaced.split([' ', ',']).filter(|word| !["", "and", "on", "the"].contains(word));
    let words = Vec::from_iter(words);
    let (mut said, mut rest) = (Said::default(), &words[..]);
    while !rest.is_empty() {
        rest = match (said.times(rest).or_else(|| said.days(rest)), rest) {
            (Some(rest), _) => rest,
            (None, ["every" | "each" | "only" | "in" | "at" | "from", rest @ ..])
                if !rest.is_empty() =>
            {
                rest
            }
            _ => return None,
        };
    }
    said.lines()
}

/// `second 0, minute 0-59/7, day of week 5`
fn as_it_is(rule: &str) -> Option<String> {
    let mut fields = ["*"; 7];
    for part in rule.split(", ") {
        let (index, name) = FIELDS.iter().enumerate().find(|(_, name)| part.starts_with(**name))?;
        fields[index] = Some(&part[name.len()..]).filter(|field| !field.contains(' '))?;
    }
    // With only an hour, nobody means each of its seconds.
    (fields[0] != "*").then(|| fields.join(" "))
}

/// What the words have said so far. Times are seconds since midnight.
#[derive(Default, PartialEq)]
struct Said {
    at: BTreeSet<u32>,
    every: Option<u32>,
    between: Option<(u32, u32)>,
    minutes_past: Vec<u32>,
    dates: BTreeSet<u32>,
    months: BTreeSet<u32>,
    /// Sunday is 0.
    weekdays: BTreeSet<u32>,
    years: BTreeSet<u32>,
}

type Words<'w> = &'w [&'w str];

impl Said {
    /// Takes words about the time of day from the beginning, and returns the rest.
    fn times<'w>(&mut self, words: Words<'w>) -> Option<Words<'w>> {
        if let Some((first, rest)) = clock(words) {
            if let ["to" | "until", rest @ ..] = rest {
                let (last, rest) = clock(rest)?;
                return self.between.replace((first, last)).is_none().then_some(rest);
            }
            self.at.insert(first);
            return Some(rest);
        }
        let (count, rest) = numbers(words.strip_prefix(&["every"]).unwrap_or(words));
        match (words.first()?, &count[..], rest) {
            (&"every", [] | [1..=60], [unit, rest @ ..]) => {
                let unit = text::typed::span(&format!("1 {unit}")).ok()?.as_secs();
                let unit = u32::try_from(unit).ok().filter(|unit| (1..=HOUR).contains(unit))?;
                self.every.replace(unit * count.first().unwrap_or(&1)).is_none().then_some(rest)
            }
            (_, [_, ..], ["min" | "minutes", "past", rest @ ..]) => {
                self.minutes_past.clone_from(&count);
                Some(rest)
            }
            _ => None,
        }
    }

    /// Takes words about days, months and years from the beginning, and returns the rest.
    fn days<'w>(&mut self, words: Words<'w>) -> Option<Words<'w>> {
        let weekday = |word: &str| position(&DAYS, word.trim_end_matches('s'));
        let month = |word: &str| position(&MONTHS, word);
        if let Some((named, rest)) = range(words, 7, weekday) {
            self.weekdays.extend(named.into_iter().map(|day| day % 7));
            return Some(rest);
        }
        if let Some((named, rest)) = range(words, 12, month) {
            self.months.extend(named);
            return Some(rest);
        }
        let (first, rest) = words.split_first()?;
        let week = (0..).zip(WEEKS).find(|(_, name)| name == first).map(|(week, _)| week * 7 + 1);
        let (counted, after) = numbers(
            words.strip_prefix(&["day"]).or(words.strip_prefix(&["days"])).unwrap_or(words),
        );
        match (*first, week, rest) {
            ("weekday" | "weekdays", ..) => self.weekdays.extend(1..=5),
            ("weekend" | "weekends", ..) => self.weekdays.extend([6, 0]),
            ("daily" | "day", ..) if counted.is_empty() && self.dates.is_empty() => {}
            ("first", _, ["day", rest @ ..]) => {
                self.dates.insert(1);
                return of_the_month(rest);
            }
            (_, Some(date), [day, rest @ ..]) => {
                self.weekdays.insert(weekday(day)? % 7);
                self.dates.extend(date..date + 7);
                return of_the_month(rest);
            }
            _ if counted.is_empty() => return None,
            _ if counted.iter().all(|year| *year >= 2000) => {
                self.years.extend(counted);
                return Some(after);
            }
            _ => {
                let named = after.first().and_then(|word| month(word)).map(|_| after);
                let rest = named.or_else(|| of_the_month(after))?;
                self.dates.extend(counted);
                return Some(rest);
            }
        }
        Some(rest)
    }

    fn times_of_day(&self) -> Option<BTreeSet<u32>> {
        let (first, last) = self.between.unwrap_or((0, DAY - 1));
        let past = &self.minutes_past;
        match (self.every, self.at.is_empty()) {
            (Some(HOUR), true) if !past.is_empty() && past.iter().all(|minute| *minute < 60) => {
                let all = (0..24).flat_map(|hour| past.iter().map(move |it| hour * HOUR + it * 60));
                Some(all.filter(|time| (first..=last).contains(time)).collect())
            }
            _ if !past.is_empty() => None,
            (Some(every), true) => Some((first..=last).step_by(every as usize).collect()),
            (None, true) if self.between.is_none() => Some([0].into()),
            (None, false) if self.between.is_none() => Some(self.at.clone()),
            _ => None,
        }
    }

    /// One line for all times that share their seconds and minutes.
    fn lines(&self) -> Option<Vec<String>> {
        let times = self.times_of_day().filter(|it| !it.is_empty() && *self != Self::default())?;
        let mut seconds: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for time in times {
            seconds.entry(time / 60).or_default().insert(time % 60);
        }
        let mut minutes: BTreeMap<(u32, String), BTreeSet<u32>> = BTreeMap::new();
        for (minute, seconds) in seconds {
            minutes.entry((minute / 60, field(&seconds, 60))).or_default().insert(minute % 60);
        }
        let mut hours: BTreeMap<String, BTreeSet<u32>> = BTreeMap::new();
        for ((hour, seconds), minutes) in minutes {
            hours.entry(format!("{seconds} {}", field(&minutes, 60))).or_default().insert(hour);
        }
        let days = [(&self.dates, 31), (&self.months, 12), (&self.weekdays, 7), (&self.years, 0)];
        let days = days.map(|(values, all)| field(values, all)).join(" ");
        Some(
            hours
                .iter()
                .map(|(time, hours)| format!("{time} {} {days}", field(hours, 24)))
                .collect(),
        )
    }
}

/// A field of a cron string that may have `all` values.
fn field(values: &BTreeSet<u32>, all: usize) -> String {
    match (values.first(), values.last()) {
        _ if values.is_empty() || values.len() == all => "*".to_owned(),
        (Some(first), Some(last))
            if values.len() > 2 && (last - first) as usize == values.len() - 1 =>
        {
            format!("{first}-{last}")
        }
        _ => Vec::from_iter(values.iter().map(u32::to_string)).join(","),
    }
}

/// `05:30`, `5:30:15`, `9am`, `9:30 pm`, `noon`
fn clock(words: Words<'_>) -> Option<(u32, Words<'_>)> {
    let count = if matches!(words, [_, "am" | "pm", ..]) { 2 } else { 1 };
    let (clock, rest) = words.split_at_checked(count)?;
    let clock = clock.concat();
    if !clock.contains(':') && !clock.ends_with('m') && !["noon", "midnight"].contains(&&*clock) {
        return None;
    }
    let utc = jiff::tz::TimeZone::UTC;
    let time = text::typed::moment(&format!("today {clock}"), jiff::Timestamp::UNIX_EPOCH, &utc);
    Some((u32::try_from(time.ok()?.as_second()).ok()?, rest))
}

/// The numbers at the beginning, such as `1 15` or `1st`, and the rest.
fn numbers(words: Words<'_>) -> (Vec<u32>, Words<'_>) {
    let number = |word: &&str| {
        let digits = ["st", "nd", "rd", "th"].iter().find_map(|ending| word.strip_suffix(ending));
        digits.unwrap_or(word).parse::<u32>().ok()
    };
    let numbers = Vec::from_iter(words.iter().map_while(number));
    let rest = &words[numbers.len()..];
    (numbers, rest)
}

/// One name, or `NAME to NAME`, which may go over the end of the week or the year. The values are from 1 to `count`.
fn range(
    words: Words<'_>,
    count: u32,
    value: impl Fn(&str) -> Option<u32>,
) -> Option<(Vec<u32>, Words<'_>)> {
    let first = value(words.first()?)?;
    let (last, rest) = match &words[1..] {
        ["to" | "through", last, rest @ ..] => (value(last)?, rest),
        rest => (first, rest),
    };
    let steps = 0..=(last + count - first) % count;
    Some((steps.map(|step| (first - 1 + step) % count + 1).collect(), rest))
}

fn of_the_month(words: Words<'_>) -> Option<Words<'_>> {
    match words {
        ["of", "month", rest @ ..] | ["of", "each" | "every", "month", rest @ ..] => Some(rest),
        _ => None,
    }
}

/// The number, from 1, of the name that begins with these three or more letters.
fn position(names: &[&str], word: &str) -> Option<u32> {
    let is_meant = |name: &str| word.len() >= 3 && name.to_lowercase().starts_with(word);
    (1..).zip(names).find(|(_, name)| is_meant(name)).map(|(number, _)| number)
}
