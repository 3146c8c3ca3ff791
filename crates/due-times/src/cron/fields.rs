//! Reads the five fields of a cron expression, and makes calendars of them.

use std::ops::RangeInclusive;

use proto::temporal::api::schedule::v1::{Range, StructuredCalendarSpec};

use crate::error::SpecError;
use crate::options::{self, Choice, ClockChanges, MonthEnd};
use crate::spec::ranges;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Crontab,
    /// Of job schedulers and functions.
    Pattern,
    /// With the choice of its comment.
    Workflow(Option<ClockChanges>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Unit {
    name: &'static str,
    min: i32,
    max: i32,
    /// The names of the values, from `min` on.
    names: &'static [&'static str],
}

const MINUTE: Unit = Unit { name: "minute", min: 0, max: 59, names: &[] };
const HOUR: Unit = Unit { name: "hour", min: 0, max: 23, names: &[] };
const DATE: Unit = Unit { name: "day of month", min: 1, max: 31, names: &[] };
const MONTH: Unit = Unit { name: "month", min: 1, max: 12, names: &ranges::MONTHS };
const WEEKDAY: Unit = Unit { name: "day of week", min: 0, max: 7, names: &ranges::DAYS };

/// Whether a word is more likely a sixth field than a command.
pub fn looks_like_field(word: &str) -> bool {
    let is_numeric = word.starts_with(|it: char| it.is_ascii_digit() || it == '*')
        && word.chars().all(|it| it.is_ascii_digit() || "*,-/".contains(it));
    is_numeric || Field::parse(word, WEEKDAY, Dialect::Crontab).is_ok()
}

pub(super) struct Fields {
    all: [Field; 5],
    clock_changes: Option<ClockChanges>,
    /// Debian's cron runs a line once at clock changes, unless its minute or its hour begins with a star.
    has_fixed_times: bool,
}

impl Fields {
    pub(super) fn parse(text: &str, dialect: Dialect) -> Result<Self, SpecError> {
        if text.starts_with('@') {
            return Err(SpecError(format!(
                "{text:?} is not @hourly, @daily, @midnight, @weekly, @monthly, @yearly, @annually, or @every with a span"
            )));
        }
        let texts = Vec::from_iter(text.split_whitespace());
        let [minute, hour, date, month, weekday] = texts[..] else {
            return Err(SpecError(format!(
                "a cron expression has five fields (minute, hour, day of month, month and day of week), and this has {}",
                texts.len()
            )));
        };
        let field = |text, unit| Field::parse(text, unit, dialect);
        let all = [
            field(minute, MINUTE)?,
            field(hour, HOUR)?,
            field(date, DATE)?,
            field(month, MONTH)?,
            field(weekday, WEEKDAY)?,
        ];
        let (clock_changes, has_fixed_times) = match dialect {
            Dialect::Workflow(choice) => (choice, false),
            _ if begins_with_star(minute) || begins_with_star(hour) => {
                (Some(ClockChanges::Follow), false)
            }
            _ => (Some(ClockChanges::Once), true),
        };
        Ok(Self { all, clock_changes, has_fixed_times })
    }

    pub(super) fn is_extended(&self) -> bool {
        self.all.iter().any(|field| field.is_extended || !field.special_days.is_empty())
    }

    pub(super) fn calendars(&self) -> Vec<StructuredCalendarSpec> {
        let [minute, hour, _, month, _] = &self.all;
        let mut hours = ranges_of(hour.values);
        if self.has_fixed_times && hour.values == bits(0..=23) {
            // In a calendar, one range of all hours is a star.
            hours = [ranges_of(1), ranges_of(bits(1..=23))].concat();
        }
        let calendar = |days: Days| {
            let mut comment = String::new();
            let choices = [self.clock_changes.map(Choice::Clocks), days.end.map(Choice::End)];
            choices.into_iter().flatten().for_each(|choice| options::add(&mut comment, choice));
            StructuredCalendarSpec {
                second: ranges::of_values(&[0]),
                minute: ranges_of(minute.values),
                hour: hours.clone(),
                day_of_month: ranges_of(days.dates),
                month: ranges_of(month.values),
                year: Vec::new(),
                day_of_week: ranges_of(days.weekdays),
                comment,
            }
        };
        self.days()
            .into_iter()
            .filter(|days| days.dates != 0 && days.weekdays != 0)
            .map(calendar)
            .collect()
    }

    /// Both fields for days must match if one of them counts as a star, and else either one.
    fn days(&self) -> Vec<Days> {
        let [_, _, date, _, weekday] = &self.all;
        let dates = [&[Days { dates: date.values, ..Days::ALL }], &date.special_days[..]].concat();
        let weekdays = [&[Days::ALL.on(weekday.values)], &weekday.special_days[..]].concat();
        if date.is_star || weekday.is_star {
            dates.iter().flat_map(|one| weekdays.iter().map(|other| one.and(*other))).collect()
        } else {
            [dates, weekdays].concat()
        }
    }
}

/// The days of one calendar. Sets have one bit for each value.
#[derive(Clone, Copy)]
struct Days {
    dates: u64,
    weekdays: u64,
    end: Option<MonthEnd>,
}

impl Days {
    const ALL: Self = Self { dates: 0xffff_fffe, weekdays: 0x7f, end: None };

    fn last(end: MonthEnd) -> Self {
        Self { dates: bits(end.earliest()..=31), end: Some(end), ..Self::ALL }
    }

    /// Sunday may be 0 or 7.
    fn on(self, weekdays: u64) -> Self {
        Self { weekdays: (weekdays | weekdays >> 7) & Self::ALL.weekdays, ..self }
    }

    /// `other` is from the day of week. Its only end is the last week, which has the other ends in it.
    fn and(self, other: Self) -> Self {
        Self {
            dates: self.dates & other.dates,
            weekdays: other.weekdays,
            end: self.end.or(other.end),
        }
    }
}

/// What is wrong with an item of a field, as the end of a sentence about it.
#[derive(Debug, thiserror::Error)]
enum ItemError {
    #[error("needs 1 to 5 after the #, as in SUN#1")]
    Week,
    #[error("must begin with one day, as SUN#1 and 5L do")]
    NoDay,
    #[error("needs a step of at least 1 after the slash")]
    Step,
    #[error("ends before it begins; write two ranges, as in {start}-{max},{min}-{end}")]
    Backwards { start: i32, end: i32, min: i32, max: i32 },
    #[error("is not between {min} and {max}")]
    OutOfRange { min: i32, max: i32 },
    #[error("lacks a value")]
    Empty,
    #[error("asks for a random value, which is not supported; write a number")]
    Random,
    #[error("is neither a number from {min} to {max} nor a name such as {example}")]
    NoNumberOrName { min: i32, max: i32, example: &'static str },
    #[error("is not a number from {min} to {max}")]
    NoNumber { min: i32, max: i32 },
}

struct Field {
    unit: Unit,
    is_crontab: bool,
    /// One bit for each value.
    values: u64,
    /// From forms such as `L` and `SUN#1`.
    special_days: Vec<Days>,
    /// Debian's cron looks at the first character. robfig/cron looks for a star without a step.
    is_star: bool,
    /// Whether it has a value that robfig/cron refuses.
    is_extended: bool,
}

impl Field {
    fn parse(text: &str, unit: Unit, dialect: Dialect) -> Result<Self, SpecError> {
        let is_crontab = dialect == Dialect::Crontab;
        let is_star = is_crontab && begins_with_star(text);
        let mut field = Self {
            unit,
            is_crontab,
            values: 0,
            special_days: Vec::new(),
            is_star,
            is_extended: false,
        };
        for item in text.split(',').filter(|item| is_crontab || !item.is_empty()) {
            let shown = if item.is_empty() { text } else { item };
            let wrong =
                |cause| SpecError(format!("the {} {:?} {cause}", unit.name, text::cut(shown, 40)));
            field.add(&item.to_ascii_lowercase()).map_err(wrong)?;
        }
        Ok(field)
    }

    /// Adds an item of the list.
    fn add(&mut self, item: &str) -> Result<(), ItemError> {
        let Some(days) = self.special(item)? else { return self.add_range(item) };
        match self.special_days.iter_mut().find(|it| (it.dates, it.end) == (days.dates, days.end)) {
            Some(same_dates) => same_dates.weekdays |= days.weekdays,
            None => self.special_days.push(days),
        }
        Ok(())
    }

    fn special(&mut self, item: &str) -> Result<Option<Days>, ItemError> {
        let (day, days) = match (item.split_once('#'), item.strip_suffix('l')) {
            _ if self.unit == DATE && item == "l" => return Ok(Some(Days::last(MonthEnd::Day))),
            _ if self.unit == DATE && item == "lw" => {
                return Ok(Some(Days::last(MonthEnd::Weekday)));
            }
            _ if self.unit != WEEKDAY || self.is_all(item) => return Ok(None),
            (Some((day, week)), _) => match week.parse() {
                Ok(week @ 1..=5) => (day, Days { dates: bits(ranges::week(week)), ..Days::ALL }),
                _ => return Err(ItemError::Week),
            },
            (None, Some(day)) if day.len() <= 3 => (day, Days::last(MonthEnd::Week)),
            _ => return Ok(None),
        };
        let day = self.value(day).map_err(|_| ItemError::NoDay)?;
        Ok(Some(days.on(1 << day)))
    }

    fn add_range(&mut self, item: &str) -> Result<(), ItemError> {
        let (span, step) = match item.split_once('/').map(|(span, step)| (span, step.parse())) {
            None => (item, None),
            Some((span, Ok(step @ 1..=u32::MAX))) => (span, Some(step as usize)),
            Some(_) => return Err(ItemError::Step),
        };
        let values = if self.is_all(span) {
            self.is_star |= !self.is_crontab && step.unwrap_or(1) == 1;
            self.unit.min..=self.unit.max
        } else {
            self.span(span, step.is_some())?
        };
        self.values |= bits(values.step_by(step.unwrap_or(1)));
        Ok(())
    }

    fn is_all(&self, span: &str) -> bool {
        match self.is_crontab {
            // In the other fields, some programs replace a question mark with the time of their start.
            true => span == "*" || (span == "?" && [DATE, WEEKDAY].contains(&self.unit)),
            false => matches!(span.split('-').next(), Some("*" | "?")),
        }
    }

    fn span(&mut self, span: &str, has_step: bool) -> Result<RangeInclusive<i32>, ItemError> {
        let Some((low, high)) = span.split_once('-') else {
            let start = self.value(span)?;
            // The week of robfig/cron ends on Saturday.
            let last = if self.unit == WEEKDAY && !self.is_crontab { 6 } else { self.unit.max };
            return Ok(start..=if has_step { last.max(start) } else { start });
        };
        let (start, end) = (self.value(low)?, self.value(high)?);
        if start <= end {
            Ok(start..=end)
        } else if high.starts_with("sun") {
            self.is_extended = true;
            Ok(start..=7)
        } else {
            let Unit { min, max, .. } = self.unit;
            Err(ItemError::Backwards { start, end, min, max })
        }
    }

    fn value(&mut self, text: &str) -> Result<i32, ItemError> {
        let Unit { min, max, names, .. } = self.unit;
        if let Some((value, _)) =
            (min..).zip(names).find(|(_, name)| text == **name || text == &name[..3])
        {
            self.is_extended |= text.len() > 3;
            return Ok(value);
        }
        match (text.parse(), names.first()) {
            (Ok(value), _) if (min..=max).contains(&value) => {
                self.is_extended |= self.unit == WEEKDAY && value == 7;
                Ok(value)
            }
            (Ok(_), _) => Err(ItemError::OutOfRange { min, max }),
            _ if text.is_empty() => Err(ItemError::Empty),
            _ if text.contains('~') || text == "h" || text.starts_with("h(") => {
                Err(ItemError::Random)
            }
            (_, Some(name)) => Err(ItemError::NoNumberOrName { min, max, example: &name[..3] }),
            (_, None) => Err(ItemError::NoNumber { min, max }),
        }
    }
}

fn begins_with_star(field: &str) -> bool {
    field.starts_with(['*', '?'])
}

fn bits(values: impl Iterator<Item = i32>) -> u64 {
    values.fold(0, |set, value| set | 1 << value)
}

fn ranges_of(set: u64) -> Vec<Range> {
    ranges::of_values(&Vec::from_iter((0..64).filter(|value| set & (1 << value) != 0)))
}
