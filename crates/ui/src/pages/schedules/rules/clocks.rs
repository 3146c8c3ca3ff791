//! The field "Clock changes". A spec has the choice in the comments of its rules, where the form does not show it.

use crate::kit::component::form::Typed;
use due_times::options::{self, ClockChanges};
use due_times::search::Timetable;
use jiff::Timestamp;
use maud::Html;
use proto::temporal::api::schedule::v1::ScheduleSpec;

pub(crate) const NAME: &str = "clock-changes";

/// The first is the default.
const CHOICES: [(Option<ClockChanges>, &str, &str); 3] = [
    (Some(ClockChanges::Once), "once", "Run once on such days"),
    (Some(ClockChanges::Follow), "follow", "Follow the clock: no run, or two"),
    (None, "unset", "Not chosen: follow the clock, and warn"),
];

pub(crate) fn field(typed: &Typed) -> Html {
    let choices = CHOICES.map(|(_, value, text)| (value, text));
    typed.choice(
        NAME,
        "Clock changes",
        choices,
        "For a time such as 02:30, which the clocks may skip in spring and repeat in autumn.",
    )
}

/// The value of the field for a saved spec.
pub(crate) fn value(spec: &ScheduleSpec, now: Timestamp) -> &'static str {
    let choice = options::clock_changes(spec);
    let saved = CHOICES.iter().find(|(known, ..)| *known == choice);
    saved.filter(|_| choice.is_some() || matters(spec, now)).unwrap_or(&CHOICES[0]).1
}

pub(super) fn chosen(typed: &Typed) -> Option<ClockChanges> {
    CHOICES.iter().find(|(_, value, _)| *value == typed.get(NAME)).unwrap_or(&CHOICES[0]).0
}

/// A spec without the choice that the field shows. Rules that differ in their choices keep them.
pub(crate) fn without_choice(spec: &ScheduleSpec) -> ScheduleSpec {
    let mut spec = spec.clone();
    if options::clock_changes(&spec).is_some() {
        options::set_clock_changes(&mut spec, None);
    }
    spec
}

/// Puts the choice into the rules. An invalid spec stays as it is, and the server says what is wrong.
pub(crate) fn apply(typed: &Typed, spec: &mut ScheduleSpec, now: Timestamp) {
    if let Some(choice) = chosen(typed)
        && due_times::spec::canonicalize(spec).is_ok()
        && matters(spec, now)
    {
        options::default_clock_changes(spec, choice);
    }
}

fn matters(spec: &ScheduleSpec, now: Timestamp) -> bool {
    let now_ns = now.as_nanosecond().try_into().unwrap_or(i64::MAX);
    options::calendars(spec).next().is_some()
        && Timetable::compile(spec).is_ok_and(|table| table.has_clock_changes(now_ns))
}
