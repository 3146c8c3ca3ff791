//! Small charts, drawn by the server. The number in words stands beside each of them.

use maud::{Html, html};

use super::{coloured_icon, icon};

/// The size of the drawing. It is stretched to the size that the style sheet gives.
const WIDTH: f64 = 100.0;
const HEIGHT: f64 = 40.0;
/// The largest value ends below the top, so that the line is not cut.
const TOP: f64 = 2.0;

/// A line of a chart, and its class.
pub(crate) struct Line<'a> {
    pub class: &'a str,
    pub values: &'a [f64],
}

/// Something that happened during the time of a chart.
pub(crate) struct Event {
    /// From 0, the begin, to 1, now.
    pub place: f64,
    pub text: String,
}

/// Lines over time, on one scale. `label` says in words what they show.
pub(crate) fn line(label: &str, lines: &[Line<'_>], event: Option<&Event>) -> Html {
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
pub(crate) fn bars(label: &str, class: &str, values: &[f64], event: Option<&Event>) -> Html {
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

/// One bar for each value, with its own class. The bars take the last of `places` places, and even the smallest can be seen.
pub(crate) fn single_bars(label: &str, values: &[(&str, f64)], places: usize) -> Html {
    const SMALLEST: f64 = 5.0;
    let most = most(values.iter().map(|(_, value)| value));
    let places = places.max(values.len());
    let step = WIDTH / places as f64;
    html! {
        svg viewBox="0 0 100 40" preserveAspectRatio="none" role="img" aria-label=(label) {
            (ground())
            @for (place, (class, value)) in (places - values.len()..).zip(values) {
                @let top = height(*value, most).min(HEIGHT - SMALLEST);
                rect class=(class) x=(short(place as f64 * step)) width=(short(step * 0.8)) y=(short(top)) height=(short(HEIGHT - top)) {}
            }
        }
    }
}

/// One interval of a chart: its value in words, and its bars with their classes. A later bar covers an earlier one.
pub(crate) struct Column {
    pub text: String,
    pub bars: Vec<(&'static str, f64)>,
}

impl Column {
    pub(crate) fn height(&self) -> f64 {
        most(self.bars.iter().map(|(_, value)| value))
    }
}

/// Bars over time, on one scale. Each column has its text as a tooltip.
pub(crate) fn columns(label: &str, columns: &[Column]) -> Html {
    const SMALLEST: f64 = 1.0;
    let most = most(columns.iter().flat_map(|it| &it.bars).map(|(_, value)| value));
    html! {
        svg viewBox={ "0 0 " (columns.len()) " 40" } preserveAspectRatio="none" role="img" aria-label=(label) {
            line x2=(columns.len()) y1="40" y2="40" vector-effect="non-scaling-stroke" {}
            @for (x, column) in columns.iter().enumerate().filter(|(_, column)| column.height() > 0.0) {
                g {
                    title { (column.text) }
                    rect.hover x=(x) width=".8" height="40" {}
                    @for (class, value) in &column.bars {
                        @let top = height(*value, most).min(HEIGHT - SMALLEST);
                        rect class=(class) x=(x) width=".8" y=(short(top)) height=(short(HEIGHT - top)) {}
                    }
                }
            }
        }
    }
}

/// The texts below a chart: the time at its begin, an event, and now.
pub(crate) fn axis(begin: &str, event: Option<&Event>) -> Html {
    /// The texts at the ends need this much, in percent.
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

fn mark(event: Option<&Event>) -> Html {
    html! {
        @if let Some(event) = event {
            @let x = short(event.place * WIDTH);
            line.mark x1=(x) x2=(x) y1="0" y2="40" vector-effect="non-scaling-stroke" {}
        }
    }
}

/// A part of a whole, such as the busy slots of a worker.
pub(crate) fn bar(part: f64, whole: f64) -> Html {
    let percent = if whole > 0.0 { (part / whole * 100.0).clamp(0.0, 100.0) } else { 0.0 };
    html! {
        svg.bar role="img" aria-label={ (short(part)) " of " (short(whole)) } {
            rect width={ (short(percent)) "%" } height="100%" {}
        }
    }
}

fn ground() -> Html {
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

/// A place or a length in a drawing.
pub(crate) fn percent(value: f64) -> String {
    let text = format!("{value:.2}");
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

/// A number of things that need attention, in a table.
pub(crate) fn warning(title: &str, text: &str) -> Html {
    html! { b.c.is-warn.nw title=(title) { (icon("s-stuck")) (text) } }
}

/// A word after a green icon.
pub(crate) fn fine(text: &str) -> Html {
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
}
