//! A stored spec as cron strings.

use proto::temporal::api::schedule::v1::{Range, ScheduleSpec, StructuredCalendarSpec};

use super::field;
use crate::options;
use crate::spec::values;

/// The rules of a schedule as lines that a person can edit: cron strings, which the server turns into the same rules
/// again. `None` if a rule has no such form.
pub fn lines(spec: &ScheduleSpec) -> Option<String> {
    let mut lines = Vec::new();
    for interval in &spec.interval {
        let span = |span: Option<&proto::Duration>| span.map_or(0, |span| span.seconds);
        let phase = match span(interval.phase.as_ref()) {
            0 => String::new(),
            phase => format!("/{}", short_span(phase)),
        };
        lines.push(format!("@every {}{phase}", short_span(span(interval.interval.as_ref()))));
    }
    let mut intervals = 0..lines.len();
    for calendar in &spec.structured_calendar {
        let line = line(calendar)?;
        match options::is_carrier(calendar).then(|| intervals.next()).flatten() {
            Some(index) => lines[index] += &format!(" # {}", calendar.comment),
            None => lines.push(line),
        }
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
