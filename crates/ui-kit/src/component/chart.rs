//! Small charts, drawn by the server. The number in words stands beside each of them.

use std::fmt::Write;

use jiff::Timestamp;
use maud::{Markup, html};

use super::{coloured_icon, icon};

/// The size of the drawing. It is stretched to the size that the style sheet gives.
const WIDTH: f64 = 100.0;
const HEIGHT: f64 = 40.0;
/// The largest value ends below the top, so that the line is not cut.
const TOP: f64 = 2.0;

/// A line of a chart, and its class.
pub struct Line<'a> {
    pub class: &'a str,
    pub values: &'a [f64],
}

/// Something that happened during the time of a chart.
pub struct Event {
    /// From 0, the begin, to 1, now.
    pub place: f64,
    pub text: String,
}

/// Lines over time, on one scale. `label` says in words what they show.
pub fn line(label: &str, lines: &[Line<'_>], event: Option<&Event>) -> Markup {
    let most = most(lines.iter().flat_map(|line| line.values));
    html! {
        svg viewBox="0 0 100 40" preserveAspectRatio="none" role="img" aria-label=(label) {
            (ground())
            @for line in lines.iter().filter(|line| !line.values.is_empty()) {
                polyline class=(line.class) points=(points(line.values, most)) {}
            }
            (mark(event))
        }
    }
}

/// Counts over time, in the colour of a state.
pub fn bars(label: &str, class: &str, values: &[f64], event: Option<&Event>) -> Markup {
    let most = most(values);
    let step = WIDTH / values.len().max(1) as f64;
    html! {
        svg viewBox="0 0 100 40" preserveAspectRatio="none" role="img" aria-label=(label) {
            (ground())
            @for (index, value) in values.iter().enumerate().filter(|(_, value)| **value > 0.0) {
                rect class=(class) x=(short(index as f64 * step)) width=(short(step * 0.8))
                    y=(short(height(*value, most))) height=(short(HEIGHT - height(*value, most))) {}
            }
            (mark(event))
        }
    }
}

/// The texts below a chart: the time at its begin, an event, and now.
pub fn axis(begin: &str, event: Option<&Event>) -> Markup {
    /// The texts at the ends need so much, in percent.
    const END: f64 = 10.0;
    html! {
        svg.axis aria-hidden="true" {
            text x="0" y="12" { (begin) }
            @if let Some(event) = event {
                @let place = (event.place * 100.0).clamp(END + 2.0, 100.0 - END);
                text x=(percent(place)) y="12" text-anchor=(if place > 50.0 { "end" } else { "start" }) { (event.text) }
            }
            text x="100%" y="12" text-anchor="end" { "now" }
        }
    }
}

fn mark(event: Option<&Event>) -> Markup {
    html! {
        @if let Some(event) = event {
            @let x = short(event.place * WIDTH);
            line.mark x1=(x) x2=(x) y1="0" y2="40" vector-effect="non-scaling-stroke" {}
        }
    }
}

/// A part of a whole, such as the busy slots of a worker.
pub fn bar(part: f64, whole: f64) -> Markup {
    let percent = if whole > 0.0 { (part / whole * 100.0).clamp(0.0, 100.0) } else { 0.0 };
    html! {
        svg.bar role="img" aria-label={ (short(part)) " of " (short(whole)) } {
            rect width={ (short(percent)) "%" } height="100%" {}
        }
    }
}

fn ground() -> Markup {
    html! { line x1="0" x2="100" y1="40" y2="40" vector-effect="non-scaling-stroke" {} }
}

fn most<'a>(values: impl IntoIterator<Item = &'a f64>) -> f64 {
    values.into_iter().copied().fold(0.0, f64::max)
}

fn height(value: f64, most: f64) -> f64 {
    if most > 0.0 { HEIGHT - value / most * (HEIGHT - TOP) } else { HEIGHT }
}

fn points(values: &[f64], most: f64) -> String {
    let step = WIDTH / values.len().saturating_sub(1).max(1) as f64;
    let points = values.iter().enumerate();
    let points = points
        .map(|(index, value)| (short(index as f64 * step), short(height(*value, most))))
        .map(|(x, y)| format!("{x},{y}"));
    points.collect::<Vec<_>>().join(" ")
}

/// A number with at most one decimal.
fn short(value: f64) -> String {
    let text = format!("{value:.1}");
    text.strip_suffix(".0").map(str::to_owned).unwrap_or(text)
}

/// What happened, or will happen, at one of a schedule's times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    Upcoming,
    Ran,
    Running,
    Missed,
    Failed,
}

impl Mark {
    pub const ALL: [Self; 5] =
        [Self::Ran, Self::Running, Self::Missed, Self::Failed, Self::Upcoming];

    /// Its word and its class.
    fn look(self) -> (&'static str, &'static str) {
        match self {
            Self::Ran => ("ran", "is-ok"),
            Self::Running => ("running", "is-run"),
            Self::Missed => ("missed", "is-warn"),
            Self::Failed => ("failed", "is-bad"),
            Self::Upcoming => ("upcoming", "is-off"),
        }
    }

    pub fn word(self) -> &'static str {
        self.look().0
    }
}

/// With more marks of one kind, they become plain ticks: they are smaller, on the screen and as text.
const SHAPES_MAX: usize = 24;

/// The width of a strip with ticks, in its own units.
const TICKS_WIDTH: f64 = 400.0;

/// Past and upcoming runs on a line from `begin` to `end`, with a line at `now`. In the range `more`, there were more
/// runs than `marks` has.
pub fn strip(
    label: &str,
    marks: &[(Timestamp, Mark)],
    [begin, now, end]: [Timestamp; 3],
    more: Option<[Timestamp; 2]>,
) -> Markup {
    let length = (end.as_millisecond() - begin.as_millisecond()).max(1) as f64;
    let part = |time: Timestamp| (time.as_millisecond() - begin.as_millisecond()) as f64 / length;
    let of = |kind: Mark| -> Vec<f64> {
        let marks =
            marks.iter().filter(|(time, mark)| *mark == kind && (begin..=end).contains(time));
        marks.map(|(time, _)| part(*time)).collect()
    };
    html! {
        svg.strip role="img" aria-label=(label) {
            line x1="0" x2="100%" y1="12" y2="12" {}
            @if let Some([from, until]) = more.map(|times| times.map(|time| time.max(begin))) {
                rect.is-off x=(percent(part(from) * 100.0)) y="10.5" height="3"
                    width=(percent((part(until) - part(from)).max(0.0) * 100.0)) { title { "more runs" } }
            }
            @for kind in [Mark::Upcoming, Mark::Ran, Mark::Running, Mark::Missed, Mark::Failed] {
                @let places = of(kind);
                @if places.len() > SHAPES_MAX {
                    (ticks(kind, &places))
                } @else {
                    @for place in places { (shape(kind, place * 100.0, part(now) * 100.0)) }
                }
            }
            line.now x1={ (percent(part(now) * 100.0)) } x2={ (percent(part(now) * 100.0)) } y1="0" y2="24" {}
        }
    }
}

/// One mark, at a part of the strip in percent.
fn shape(kind: Mark, at: f64, now: f64) -> Markup {
    let x = percent(at);
    match kind {
        Mark::Ran => html! { rect.is-ok x=(x) y="7" width="1.5" height="10" {} },
        Mark::Running => html! {
            rect.is-run x=(x) y="9.5" width=(percent((now - at).max(0.2))) height="5" {}
        },
        Mark::Missed => html! {
            svg.is-warn x=(x) y="12" overflow="visible" { path d="M0-5V8M-2.5-11h5L0-6z" stroke-width="1.5" {} }
        },
        Mark::Failed => html! {
            svg.is-bad x=(x) y="12" overflow="visible" { path d="m-3.5-3.5 7 7m0-7-7 7" stroke-width="2" {} }
        },
        Mark::Upcoming => html! {
            svg.is-off x=(x) y="12" overflow="visible" { circle.o r="2.5" {} }
        },
    }
}

/// Many marks of one kind: one path with a tick or a dot for each.
fn ticks(kind: Mark, places: &[f64]) -> Markup {
    let (tick, width) = match kind {
        Mark::Upcoming => ("12h.01", "2.5"),
        Mark::Ran | Mark::Running => ("7v10", "1.5"),
        Mark::Missed | Mark::Failed => ("2v20", "1.5"),
    };
    let mut path = String::new();
    let mut last = String::new();
    for place in places {
        let x = format!("{:.0}", place * TICKS_WIDTH);
        // Ticks at the same place are one.
        if x != last {
            // Writing to a string cannot fail.
            let _ = write!(path, "M{x} {tick}");
            last = x;
        }
    }
    html! {
        svg class=(kind.look().1) width="100%" height="24" viewBox="0 0 400 24" preserveAspectRatio="none" {
            path d=(path) stroke-width=(width) stroke-linecap="round" vector-effect="non-scaling-stroke" {}
        }
    }
}

/// What the marks of strips mean.
pub fn strip_key() -> Markup {
    html! {
        p.key {
            @for kind in Mark::ALL {
                span { svg.strip viewBox="0 5 28 14" aria-hidden="true" { (sample(kind)) } (kind.word()) }
            }
        }
    }
}

fn sample(kind: Mark) -> Markup {
    match kind {
        Mark::Running => html! { rect.is-run x="4" y="9.5" width="20" height="5" {} },
        kind => html! { svg x="14" overflow="visible" { (shape(kind, 0.0, 0.0)) } },
    }
}

/// A place or a length in a drawing.
pub fn percent(value: f64) -> String {
    let text = format!("{value:.2}");
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

/// A number of things that need attention, in a table.
pub fn warning(title: &str, text: &str) -> Markup {
    html! { b.c.is-warn.nw title=(title) { (icon("s-stuck")) (text) } }
}

/// A word after a green icon.
pub fn fine(text: &str) -> Markup {
    html! { (coloured_icon("s-ok", "is-ok")) " " (text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_share_a_scale_and_survive_empty_data() {
        assert_eq!(points(&[0.0, 5.0, 10.0], 10.0), "0,40 50,21 100,2");
        assert_eq!(points(&[0.0, 0.0], 0.0), "0,40 100,40");
        assert_eq!(points(&[3.0], 3.0), "0,2");
        assert!(line("none", &[], None).into_string().contains("none"));
        assert!(bars("none", "is-warn", &[], None).into_string().contains("none"));
    }

    #[test]
    fn strips_stay_small() {
        let time = |second: i64| Timestamp::from_second(second).unwrap();
        let marks =
            |count: i64| (0..count).map(|second| (time(second), Mark::Ran)).collect::<Vec<_>>();
        let ends = [time(0), time(50_000), time(100_000)];
        assert_eq!(strip("", &marks(3), ends, None).into_string().matches("<rect").count(), 3);
        assert!(strip("", &marks(100_000), ends, None).into_string().len() < 12_000);
    }
}
