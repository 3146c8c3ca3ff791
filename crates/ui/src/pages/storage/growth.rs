//! The size of the database, and where it is heading.

use std::time::Duration;

use crate::kit::component::chart::{Line, axis, line};
use crate::kit::component::icon;
use crate::kit::view::View;
use crate::kit::words::{span, span_text, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{DescribeStorageResponse, Growth, Outlook, SizeSample};

use super::bytes;

/// The points of the chart.
const POINTS: i64 = 120;
/// A later end says nothing more than "not soon".
const FORECAST_MAX: Duration = Duration::from_secs(2 * 365 * 24 * 3600);

/// The one sentence, if nothing is wrong.
pub(super) fn outlook(report: &DescribeStorageResponse) -> Html {
    let (class, shape) = match report.growth.as_ref().map(Growth::outlook) {
        Some(Outlook::NotGrowing) => ("is-ok", "s-ok"),
        _ => ("is-off", "i-info"),
    };
    let sentence = html! {
        @match &report.growth {
            None => { b { "All data is in memory." } " It is lost when the server stops." },
            Some(growth) => @match growth.outlook() {
                Outlook::Growing => (growing(growth)),
                Outlook::NotGrowing => b { "The database is not growing." },
                Outlook::TooEarly | Outlook::Unspecified => {
                    b { "It is too early for a forecast." } " The first one needs two minutes."
                },
            },
        }
    };
    html! { section class={ "why " (class) } id="outlook" { p.why-say { (icon(shape)) span { (sentence) } } } }
}

fn growing(growth: &Growth) -> Html {
    html! {
        b { "The database grows by " (bytes(growth.bytes_per_day)) " a day." } " "
        @match growth.full_in.as_ref().map(|it| span(Some(it))) {
            Some(full_in) if full_in > FORECAST_MAX => "At this rate, the disk space lasts for more than two years.",
            Some(full_in) => { "At this rate, the disk is full in about " (span_text(full_in)) "." },
            None => { "To see when its disk is full, start the nodes with " code.nw { "--database-disk-size" } "." },
        }
    }
}

pub(super) fn section(view: &View, report: &DescribeStorageResponse) -> Html {
    let Some((database, growth)) = report.database.as_ref().zip(report.growth.as_ref()) else {
        return html! {};
    };
    let (begin, values) = points(&growth.samples, view.now);
    let (first, last) = (growth.samples.first(), growth.samples.last());
    let [first, last] = [first, last].map(|sample| bytes(sample.map_or(0, |it| it.used)));
    let label = format!("Size of the data: {first} at first, {last} now");
    html! {
        div.cols id="database" {
            div.chart {
                p.head { b { "In use" } " " span.soft { "from " (first) } " " span.end { span.big { (last) } } }
                (line(&label, &[Line { class: "", values: &values }], None))
                (axis(&view.when(begin), None))
            }
            dl.list {
                dt { "Database" } dd { (bytes(database.size)) }
                dt { "Reusable space" }
                dd { @if database.is_reusable_estimate { "about " } (bytes(database.reusable)) }
                dt { "Free disk space" }
                dd { @if let Some(room) = database.room { (bytes(room)) } @else { "The database does not report it" } }
                @if growth.outlook() == Outlook::Growing {
                    dt { "Growth" }
                    dd { (bytes(growth.bytes_per_day)) " a day, as in the last " (span_text(span(growth.basis.as_ref()))) }
                }
            }
        }
    }
}

/// The time of the first sample, and the sizes at equal steps from then until now.
fn points(samples: &[SizeSample], now: Timestamp) -> (Timestamp, Vec<f64>) {
    let time_of = |sample: &SizeSample| time(sample.time.as_ref()).unwrap_or(now).min(now);
    let begin = samples.first().map_or(now, time_of);
    let length = now.as_millisecond() - begin.as_millisecond();
    let used_at = |point: i64| {
        let at = begin.as_millisecond() + length * point / POINTS;
        samples
            .iter()
            .rfind(|sample| time_of(sample).as_millisecond() <= at)
            .map(|it| it.used as f64)
    };
    (begin, (0..=POINTS).filter_map(used_at).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_holds_until_the_next() {
        let sample =
            |seconds, used| SizeSample { time: Some(proto::Timestamp { seconds, nanos: 0 }), used };
        let now = Timestamp::from_second(1120).unwrap();
        let (begin, values) = points(&[sample(1000, 1), sample(1100, 5), sample(1121, 7)], now);
        assert_eq!(
            (begin.as_second(), values[99], values[100], values[120]),
            (1000, 1.0, 5.0, 7.0)
        );
        assert!(points(&[], now).1.is_empty());
    }
}
