//! Choices for which Temporal's API has no field. They travel in the comment of a calendar, as in
//! `steadfast: clock-changes=once catch-up=once`, so each client can set them and keeps them (docs/reference/cron.md#options).

use proto::temporal::api::schedule::v1::{Range, ScheduleSpec, StructuredCalendarSpec};

use crate::error::SpecError;

/// What comes before it in a comment is for people.
const MARKER: &str = "steadfast:";

const ALL: [(&str, &str, Choice); 6] = [
    ("clock-changes", "once", Choice::Clocks(ClockChanges::Once)),
    ("clock-changes", "follow", Choice::Clocks(ClockChanges::Follow)),
    ("catch-up", "once", Choice::CatchUpOnce),
    ("month-end", "day", Choice::End(MonthEnd::Day)),
    ("month-end", "weekday", Choice::End(MonthEnd::Weekday)),
    ("month-end", "week", Choice::End(MonthEnd::Week)),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    Clocks(ClockChanges),
    CatchUpOnce,
    End(MonthEnd),
}

/// What becomes of a time of day that the clocks skip or repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockChanges {
    /// It is due when the clocks first reach or pass it.
    Once,
    /// It is due whenever the clocks show it: never, or twice.
    Follow,
}

/// Limits a calendar to the last day of each month, to its last day from Monday to Friday, or to its last seven days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MonthEnd {
    Day,
    Weekday,
    Week,
}

impl MonthEnd {
    /// The first date that it has in any month.
    pub(crate) fn earliest(self) -> i32 {
        match self {
            Self::Day => 28,
            Self::Weekday => 26,
            Self::Week => 22,
        }
    }
}

/// The options of one comment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    pub clock_changes: Option<ClockChanges>,
    pub(crate) catches_up_once: bool,
    pub(crate) month_end: Option<MonthEnd>,
}

impl Options {
    /// Leaves out what it cannot read, because a stored schedule must go on.
    pub fn of(comment: &str) -> Self {
        let mut options = Self::default();
        for choice in split(comment).1.split_whitespace().filter_map(choice) {
            match choice {
                Choice::Clocks(clocks) => options.clock_changes = Some(clocks),
                Choice::CatchUpOnce => options.catches_up_once = true,
                Choice::End(end) => options.month_end = Some(end),
            }
        }
        options
    }
}

/// The parts of a comment before and after the marker.
pub(crate) fn split(comment: &str) -> (&str, &str) {
    comment.split_once(MARKER).unwrap_or((comment, ""))
}

fn choice(word: &str) -> Option<Choice> {
    let pair = word.split_once('=')?;
    ALL.iter().find(|(name, value, _)| (*name, *value) == pair).map(|(.., choice)| *choice)
}

/// The options with a name like that of this word, as a text.
fn meant(word: &str) -> Option<String> {
    let typed = word.split('=').next()?;
    let is_like = |name: &str| name == typed || !text::mistyped::similar(typed, [name]).is_empty();
    let like = ALL.iter().filter(|(name, ..)| is_like(name));
    let like = Vec::from_iter(like.map(|(name, value, _)| format!("{name}={value}")));
    (!like.is_empty()).then(|| like.join(" or "))
}

/// Refuses a mistyped option. Any other comment is allowed.
pub(crate) fn check(comment: &str) -> Result<(), SpecError> {
    let mut unread = split(comment).1.split_whitespace().filter(|word| choice(word).is_none());
    match unread.find_map(|word| Some((word, meant(word)?))) {
        Some((word, meant)) => Err(SpecError(format!("{word:?} is no option; write {meant}"))),
        None => Ok(()),
    }
}

/// The first word that looks like an option, but has no effect.
pub(crate) fn ignored(comment: &str) -> Option<&str> {
    let (text, options) = split(comment);
    let pairs = |text| str::split_whitespace(text).filter(|word| word.contains('='));
    let unmarked = pairs(text).find(|word| meant(word).is_some());
    unmarked.or_else(|| pairs(options).find(|word| choice(word).is_none()))
}

pub(crate) fn add(comment: &mut String, choice: Choice) {
    let marker = if comment.contains(MARKER) { String::new() } else { format!(" {MARKER}") };
    if let Some((name, value, _)) = ALL.iter().find(|(.., known)| *known == choice) {
        *comment = format!("{comment}{marker} {name}={value}").trim_start().to_owned();
    }
}

/// An interval has no comment. So this calendar, which never matches, carries its options. No field is empty, because some
/// SDKs fill empty fields with defaults.
pub(crate) fn carrier(comment: String) -> StructuredCalendarSpec {
    let only = |value| vec![Range { start: value, end: value, step: 1 }];
    StructuredCalendarSpec {
        second: only(0),
        minute: only(0),
        hour: only(0),
        day_of_month: only(31),
        month: only(2),
        year: only(2000),
        day_of_week: only(0),
        comment,
    }
}

/// Whether a calendar only carries the options of an interval.
pub fn is_carrier(calendar: &StructuredCalendarSpec) -> bool {
    let is =
        |ranges: &[Range], value| matches!(ranges, [one] if one.start == value && one.end <= value);
    is(&calendar.day_of_month, 31) && is(&calendar.month, 2) && is(&calendar.year, 2000)
}

/// The calendars that are no [carriers](is_carrier).
pub fn calendars(spec: &ScheduleSpec) -> impl Iterator<Item = &StructuredCalendarSpec> {
    spec.structured_calendar.iter().filter(|calendar| !is_carrier(calendar))
}

/// Whether the times that have passed during an outage get only one run.
pub fn catches_up_once(spec: &ScheduleSpec) -> bool {
    spec.structured_calendar.iter().any(|calendar| Options::of(&calendar.comment).catches_up_once)
}

/// Whether a node that knows no options would run it at other times.
pub fn needs_new_nodes(spec: &ScheduleSpec) -> bool {
    let all = spec.structured_calendar.iter().chain(&spec.exclude_structured_calendar);
    all.map(|calendar| Options::of(&calendar.comment)).any(|options| {
        options.clock_changes == Some(ClockChanges::Once)
            || options.catches_up_once
            || options.month_end.is_some()
    })
}

/// The choice that all calendars have.
pub fn clock_changes(spec: &ScheduleSpec) -> Option<ClockChanges> {
    let mut all = calendars(spec).map(|calendar| Options::of(&calendar.comment).clock_changes);
    all.next()?.filter(|first| all.all(|other| other == Some(*first)))
}

/// Replaces or removes the choice of each calendar. The rest of its comment stays.
pub fn set_clock_changes(spec: &mut ScheduleSpec, wanted: Option<ClockChanges>) {
    for StructuredCalendarSpec { comment, .. } in &mut spec.structured_calendar {
        if Options::of(comment).clock_changes.is_none() {
            continue;
        }
        let (text, options) = split(comment);
        let is_other = |word: &&str| !matches!(choice(word), Some(Choice::Clocks(_)));
        *comment = match Vec::from_iter(options.split_whitespace().filter(is_other)).join(" ") {
            others if others.is_empty() => text.trim_end().to_owned(),
            others => format!("{text}{MARKER} {others}"),
        };
    }
    if let Some(wanted) = wanted {
        default_clock_changes(spec, wanted);
    }
}

/// Chooses for the calendars that have no choice of their own.
pub fn default_clock_changes(spec: &mut ScheduleSpec, wanted: ClockChanges) {
    for calendar in &mut spec.structured_calendar {
        if !is_carrier(calendar) && Options::of(&calendar.comment).clock_changes.is_none() {
            add(&mut calendar.comment, Choice::Clocks(wanted));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_leaves_the_rest_of_a_comment() {
        for comment in ["", "nightly", "nightly steadfast: catch-up=once"] {
            let calendar = StructuredCalendarSpec { comment: comment.into(), ..Default::default() };
            let mut spec =
                ScheduleSpec { structured_calendar: vec![calendar], ..Default::default() };
            for choice in [Some(ClockChanges::Once), Some(ClockChanges::Follow), None] {
                set_clock_changes(&mut spec, choice);
                assert_eq!(clock_changes(&spec), choice);
                assert_eq!(catches_up_once(&spec), comment.contains("catch-up"));
            }
            assert_eq!(spec.structured_calendar[0].comment, comment);
        }
    }

    #[test]
    fn a_mistake_is_refused_or_pointed_out() {
        for word in ["clock-change=once", "clock-changes=one", "Catchup=once", "clock-changes"] {
            assert!(check(&format!("steadfast: {word}")).is_err(), "{word}");
        }
        for (comment, expected) in [
            ("stedfast: clock-changes=once", Some("clock-changes=once")),
            ("steadfast: dst=once", Some("dst=once")),
            ("owner=ada", None),
            ("steadfast: the nightly backup", None),
        ] {
            assert_eq!((check(comment), ignored(comment)), (Ok(()), expected));
        }
    }
}
