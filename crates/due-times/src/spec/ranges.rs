//! The syntax of ranges in calendars and cron strings: `*`, `5`, `mon-fri`, `10-20/2`, and lists of these.

use proto::temporal::api::schedule::v1::Range;

pub(crate) const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

pub(crate) const DAYS: [&str; 7] =
    ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/// A field of a calendar.
pub(super) struct Field {
    /// The name in error texts.
    pub(super) name: &'static str,
    pub(super) min: i32,
    pub(super) max: i32,
    /// The names of the values, from `min` on. A text may have a prefix of a name ...
    names: &'static [&'static str],
    /// ... that is at least this long.
    prefix_min: usize,
    /// Whether `*` becomes an empty list.
    any_by_default: bool,
}

impl Field {
    pub(super) const fn new(name: &'static str, min: i32, max: i32) -> Self {
        Self { name, min, max, names: &[], prefix_min: 0, any_by_default: false }
    }

    pub(super) const fn named(mut self, names: &'static [&'static str], prefix_min: usize) -> Self {
        self.names = names;
        self.prefix_min = prefix_min;
        self
    }

    pub(super) const fn any_by_default(mut self) -> Self {
        self.any_by_default = true;
        self
    }

    /// The value of a number or a name, if it lies between the limits.
    fn value(&self, text: &str, min: i32, max: i32) -> Option<i32> {
        let lower = text.to_lowercase();
        let mut names = self.names.iter();
        let named = (text.len() >= self.prefix_min)
            .then(|| names.position(|name| name.starts_with(&lower)))
            .flatten();
        let value = match named {
            // A field has twelve names at most.
            Some(index) => self.min + index as i32,
            None => text.parse().ok()?,
        };
        (min..=max).contains(&value).then_some(value)
    }

    /// Whether a text may write Sunday as 7.
    fn sunday_is_seven(&self) -> bool {
        self.max == 7
    }
}

/// Why a range is refused, with the name of its field. The texts are those of Temporal's server.
#[derive(Debug, thiserror::Error)]
pub(super) enum RangeError {
    #[error("{0} has too many slashes")]
    Slashes(&'static str),
    #[error("{0} has too many dashes")]
    Dashes(&'static str),
    #[error("{0} missing step value")]
    NoStep(&'static str),
    #[error("{0} has invalid Step")]
    Step(&'static str),
    #[error("strconv.Atoi: parsing \"{0}\": invalid syntax")]
    NoNumber(String),
    #[error("strconv.Atoi: parsing \"{0}\": value out of range")]
    HugeNumber(String),
    #[error("{name} is not in range [{min}-{max}]")]
    Value { name: &'static str, min: i32, max: i32 },
    #[error("{name} Start is not in range [{min}-{max}]")]
    Start { name: &'static str, min: i32, max: i32 },
    #[error("{name} End is before Start or not in range [{min}-{max}]")]
    End { name: &'static str, min: i32, max: i32 },
}

/// Parses a list of ranges. An empty text means the default.
pub(super) fn parse(field: &Field, text: &str, default: &str) -> Result<Vec<Range>, RangeError> {
    let text = match text.trim() {
        "" => default,
        text => text,
    };
    if text == "*" && field.any_by_default {
        return Ok(Vec::new());
    }
    let mut ranges = Vec::new();
    for part in text.split(',') {
        let (start, mut end, step) = range(field, part)?;
        if field.sunday_is_seven() && end == 7 {
            // Day 7 is Sunday, which is day 0. It becomes a range of its own, unless the range has day 0 already.
            if (7 - start) % step == 0 && (step > 1 || start > 0) {
                ranges.push(compact(0, 0, 1));
                if start == 7 {
                    continue;
                }
            }
            end = 6;
        }
        ranges.push(compact(start, end, step));
    }
    Ok(ranges)
}

/// The start, end and step of one range.
fn range(field: &Field, part: &str) -> Result<(i32, i32, i32), RangeError> {
    let Field { name, min, max, .. } = *field;
    let (values, step) = match part.split_once('/') {
        None => (part, None),
        Some((_, more)) if more.contains('/') => return Err(RangeError::Slashes(name)),
        Some((_, "")) => return Err(RangeError::NoStep(name)),
        Some((values, step)) => (values, Some(number(step)?)),
    };
    if step.is_some_and(|step| step < 1) {
        return Err(RangeError::Step(name));
    }
    let (start, end) = match values.split_once('-') {
        _ if values == "*" => (min, max),
        Some((_, more)) if more.contains('-') => return Err(RangeError::Dashes(name)),
        Some((start, end)) => {
            let start = field.value(start, min, max).ok_or(RangeError::Start { name, min, max })?;
            let end = field.value(end, start, max).ok_or(RangeError::End { name, min, max })?;
            (start, end)
        }
        None => {
            let start =
                field.value(values, min, max).ok_or(RangeError::Value { name, min, max })?;
            // With a step, a single value means a range up to the end.
            (start, if step.is_some() { max } else { start })
        }
    };
    Ok((start, end, step.unwrap_or(1)))
}

/// Leaves out an end and a step that are the defaults.
fn compact(start: i32, end: i32, step: i32) -> Range {
    Range { start, end: if end == start { 0 } else { end }, step: if step == 1 { 0 } else { step } }
}

fn number(text: &str) -> Result<i32, RangeError> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    if !is_number {
        return Err(RangeError::NoNumber(text.to_owned()));
    }
    let value: i64 = text.parse().map_err(|_| RangeError::HugeNumber(text.to_owned()))?;
    // Each step that is longer than the range has the same effect.
    Ok(i32::try_from(value.clamp(-1, 10_000)).unwrap_or(10_000))
}

/// The values of ranges, in ascending order.
pub fn values(ranges: &[Range]) -> Vec<i32> {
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

/// Few ranges for values in ascending order. Each has an end and a step.
pub(crate) fn of_values(values: &[i32]) -> Vec<Range> {
    if let [start, second, .., end] = *values
        && values.windows(2).all(|pair| pair[1] - pair[0] == second - start)
    {
        return vec![Range { start, end, step: second - start }];
    }
    let runs = values.chunk_by(|one, next| one + 1 == *next);
    runs.map(|run| Range { start: run[0], end: run[run.len() - 1], step: 1 }).collect()
}

/// The dates on which a weekday comes for the first, second or a later time in a month.
pub(crate) fn week(number: i32) -> std::ops::RangeInclusive<i32> {
    7 * number - 6..=(7 * number).min(31)
}
