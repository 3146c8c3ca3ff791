//! The charts of one workflow type, job queue or function: volume, failures, and the p50 and p99 of the duration.

use maud::{Html, html};
use proto::steadfast::api::v1::work_type::Name;
use proto::steadfast::api::v1::{GetTrendRequest, GetTrendResponse, TrendPoint};

use super::chart::{Column, axis, columns};
use super::work_type;
use crate::kit::api::Failure;
use crate::kit::view::View;
use crate::kit::words::{number, span, span_text, time};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Period {
    pub hours: i64,
    pub label: &'static str,
}

impl Period {
    pub(crate) const DAY: Self = Self { hours: 24, label: "24 hours" };
    pub(crate) const ALL: [Self; 3] =
        [Self { hours: 3, label: "3 hours" }, Self::DAY, Self { hours: 7 * 24, label: "7 days" }];

    /// The page with the large charts.
    pub(crate) fn address(self, view: &View, work: &Name) -> String {
        work_type::values(work).with("hours", self.hours.to_string()).after(&view.link(["charts"]))
    }
}

pub(crate) struct Trend<'v> {
    view: &'v View,
    period: Period,
    pub found: GetTrendResponse,
}

/// Small charts of the last day, for the top of a list. The list is useful without them.
pub(crate) async fn strip(view: &View, work: Name) -> Html {
    let trend = view.in_time(Trend::read(view, &work, Period::DAY)).await.and_then(Result::ok);
    html! {
        section id="trend" aria-label="Charts" data-live data-unknown[trend.is_none()] {
            @if let Some(trend) = trend {
                @if finished(&trend.total()) > 0 { div.trend { (trend.charts()) } }
                (trend.warning())
            }
            p.r { small { a href=(Period::DAY.address(view, &work)) { "Charts for up to 7 days" } } }
        }
    }
}

fn finished(point: &TrendPoint) -> i64 {
    point.completed_count + point.failed_count
}

impl<'v> Trend<'v> {
    pub(crate) async fn read(view: &'v View, work: &Name, period: Period) -> Result<Self, Failure> {
        let request = GetTrendRequest {
            namespace: view.namespace.clone(),
            work_type: work_type::wire(work.clone()),
            period: Some(proto::Duration { seconds: period.hours * 3600, nanos: 0 }),
        };
        Ok(Self { view, period, found: view.call(request).await? })
    }

    fn total(&self) -> TrendPoint {
        self.found.total.unwrap_or_default()
    }

    pub(crate) fn charts(&self) -> Html {
        html! {
            (self.chart("Finished", volume))
            (self.chart("Failures", failures))
            (self.chart("Duration", durations))
        }
    }

    pub(crate) fn warning(&self) -> Html {
        html! {
            @if self.found.is_incomplete {
                p.note { "These charts may be incomplete: in some hours, this namespace had too many names to count each one." }
            }
        }
    }

    fn chart(&self, title: &str, column_of: fn(&TrendPoint) -> Column) -> Html {
        let total = column_of(&self.total()).text;
        let with_time = |point: &TrendPoint| {
            let start = self.view.when(time(point.start_time.as_ref()).unwrap_or_default());
            let column = column_of(point);
            Column { text: format!("{}, from {start}", column.text), ..column }
        };
        let all = Vec::from_iter(self.found.points.iter().map(with_time));
        let peak = all
            .iter()
            .filter(|it| it.height() > 0.0)
            .max_by(|a, b| a.height().total_cmp(&b.height()));
        html! {
            div.chart {
                p.head {
                    span.soft { (title) } " " b { (total) }
                    @if let Some(peak) = peak { span.peak.soft.end { "Highest bar: " (peak.text) } }
                }
                (columns(&format!("{title}, last {}: {total}", self.period.label), &all))
                (axis(&format!("{} ago", self.period.label), None))
            }
        }
    }
}

fn volume(point: &TrendPoint) -> Column {
    Column { text: number(finished(point)), bars: vec![("", finished(point) as f64)] }
}

fn failures(point: &TrendPoint) -> Column {
    let count = point.failed_count;
    let text = match count * 100 / finished(point).max(1) {
        _ if count == 0 => "0".to_owned(),
        0 => format!("{} (under 1%)", number(count)),
        percent => format!("{} ({percent}%)", number(count)),
    };
    Column { text, bars: vec![("is-bad", count as f64)] }
}

fn durations(point: &TrendPoint) -> Column {
    let [p50, p99] = [point.duration_p50, point.duration_p99].map(|it| span(it.as_ref()));
    let text = match point.duration_p50 {
        Some(_) => format!("p50\u{a0}{}, p99\u{a0}{}", span_text(p50), span_text(p99)),
        None => "no data".to_owned(),
    };
    Column { text, bars: vec![("p99", p99.as_secs_f64()), ("p50", p50.as_secs_f64())] }
}
