//! The figures, charts and tables of jobs and functions. A namespace shows only the kinds that it uses.

use std::cmp::Reverse;

use crate::kit::component::chart::{axis, bars};
use crate::kit::component::job::all_queues;
use crate::kit::component::name;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use futures_util::future::join;
use jiff::SignedDuration;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    Function, ListFunctionsRequest, ListProblemsResponse, StatisticsPoint,
};
use proto::steadfast::jobs::v1::{Counts, Queue};

use super::health::{Kind, Tile};
use super::{Series, begin_of_charts};
use crate::pages::task_queues::of_jobs::{self, signed, waiting};

/// How many job queues and functions the page shows.
const ROWS_MAX: usize = 10;

/// A kind is `None` if it cannot be read. The page is useful without it.
pub(super) struct OtherKinds {
    queues: Option<Vec<Queue>>,
    /// With whether an app has registered.
    functions: Option<(Vec<Function>, bool)>,
    /// Whether the functions have their counts. With very many runs, the page does not wait for them.
    has_counts: bool,
}

impl OtherKinds {
    pub(super) async fn read(view: &View) -> Self {
        let list = |includes_counts| {
            view.call(ListFunctionsRequest { namespace: view.namespace.clone(), includes_counts })
        };
        let (queues, counted) = join(all_queues(view), view.in_time(list(true))).await;
        let has_counts = counted.is_some();
        let listed = match counted {
            Some(counted) => counted,
            None => list(false).await,
        };
        Self {
            queues: queues.ok(),
            functions: listed.ok().map(|it| (it.functions, !it.apps.is_empty())),
            has_counts,
        }
    }

    /// Whether the namespace is known to have neither.
    pub(super) fn is_empty(&self) -> bool {
        self.queues.as_ref().is_some_and(Vec::is_empty)
            && self.functions.as_ref().is_some_and(|(_, has_app)| !has_app)
    }

    pub(super) fn tiles(&self, found: &ListProblemsResponse) -> impl Iterator<Item = Tile> {
        let jobs = self.queues.as_deref().filter(|queues| !queues.is_empty()).map(|queues| Tile {
            kind: Kind::Jobs,
            counts: [
                (sum(queues, |counts| counts.active), "active"),
                (sum(queues, waiting), "waiting"),
            ],
        });
        let counts =
            [(found.running_function_count, "open"), (found.stuck_function_count, "stuck")];
        let has_functions = self.functions.as_ref().is_some_and(|(all, _)| !all.is_empty());
        jobs.into_iter().chain(has_functions.then_some(Tile { kind: Kind::Functions, counts }))
    }

    pub(super) fn shown(
        &self,
        view: &View,
        found: &ListProblemsResponse,
        points: &[StatisticsPoint],
    ) -> Html {
        // These charts show counts, and not rates. So they can have the five minutes that are not over.
        let points = Series::hours(points, view.now, SignedDuration::ZERO);
        let queues = self.queues.as_deref().unwrap_or_default();
        let functions = self.functions.as_ref().map_or(&[][..], |(functions, _)| functions);
        html! {
            section.flow id="jobs" data-live hidden[queues.is_empty()] {
                @if !queues.is_empty() { (jobs(view, queues, found, &points)) }
            }
            section.flow id="functions" data-live hidden[functions.is_empty()] {
                @if !functions.is_empty() { (function_runs(view, functions, self.has_counts, found, &points)) }
            }
        }
    }
}

fn jobs(
    view: &View,
    queues: &[Queue],
    found: &ListProblemsResponse,
    points: &[StatisticsPoint],
) -> Html {
    let figures = [
        ("Waiting", sum(queues, waiting)),
        ("Active", sum(queues, |counts| counts.active)),
        ("Delayed", sum(queues, |counts| counts.delayed)),
        ("Failed", sum(queues, |counts| counts.failed)),
    ];
    html! {
        (head("Jobs", &view.link(["job-queues"]), queues.len()))
        div.cols.three {
            (now(&figures))
            (chart(view, "Completed", "jobs", points, |point| point.jobs_completed_count))
            (chart(view, "Failed", "jobs", points, |point| point.jobs_failed_count))
        }
        (of_jobs::table(view, queues, &found.problems, ROWS_MAX))
    }
}

fn sum(queues: &[Queue], count: fn(&Counts) -> u64) -> i64 {
    signed(queues.iter().filter_map(|it| it.counts.as_ref()).map(count).sum())
}

fn function_runs(
    view: &View,
    functions: &[Function],
    has_counts: bool,
    found: &ListProblemsResponse,
    points: &[StatisticsPoint],
) -> Html {
    let figures = [
        ("Open", found.running_function_count),
        ("Stuck", found.stuck_function_count),
        ("Held back", functions.iter().map(held_back).sum()),
        ("Failed", functions.iter().map(|it| it.failed_count).sum()),
    ];
    html! {
        (head("Functions", &view.link(["functions"]), functions.len()))
        div.cols.three {
            (now(if has_counts { &figures } else { &figures[..2] }))
            (chart(view, "Completed", "function runs", points, |point| point.function_runs_completed_count))
            (chart(view, "Failed", "function runs", points, |point| point.function_runs_failed_count))
        }
        @if has_counts { (function_table(view, functions)) } @else {
            p.soft { "The runs of each function take long to count. " a href=(view.link(["functions"])) { "Functions" } " has them." }
        }
    }
}

fn head(title: &str, list: &str, count: usize) -> Html {
    html! { div.head.kind { h2 { (title) } @if count > ROWS_MAX { a.end href=(list) { "All " (count) } } } }
}

fn now(figures: &[(&str, i64)]) -> Html {
    html! {
        div {
            p.head { b { "Now" } }
            dl.facts { @for (name, count) in figures { div { dt { (name) } dd.big { (number(*count)) } } } }
        }
    }
}

fn chart(
    view: &View,
    end: &str,
    what: &str,
    points: &[StatisticsPoint],
    count: fn(&StatisticsPoint) -> i64,
) -> Html {
    let total = number(points.iter().map(count).sum());
    let values: Vec<_> = points.iter().map(|point| count(point) as f64).collect();
    let class = if end == "Failed" { "is-bad" } else { "" };
    html! {
        div.chart.low {
            p.head { b { (end) } " " span.end { span.big { (total) } " in 3 hours" } }
            (bars(&format!("{end} {what}, last three hours: {total}"), class, &values, None))
            (axis(&begin_of_charts(view), None))
        }
    }
}

fn held_back(function: &Function) -> i64 {
    function.held_back.map_or(0, |it| it.waiting + it.debounced + it.batched + it.paused)
}

/// Functions with stuck runs come first, then those with failed ones, then the busiest.
fn function_table(view: &View, functions: &[Function]) -> Html {
    let mut functions: Vec<_> = functions.iter().collect();
    functions.sort_by_key(|it| {
        Reverse((it.stuck_count, it.failed_count, it.running_count, it.completed_count))
    });
    let runs = |function: &Function, status: &str, count: i64, class: &str| {
        let address =
            Values::of([("status", status)]).after(&view.link(["functions", &function.id]));
        html! { @if count > 0 { a href=(address) { b class={ "c " (class) } { (number(count)) } } } @else { span.soft { "0" } } }
    };
    html! {
        table.cards {
            thead { tr { th { "Function" } th.r { "Open" } th.r { "Stuck" } th.r { "Held back" } th.r { "Completed" } th.r { "Failed" } } }
            tbody {
                @for function in functions.into_iter().take(ROWS_MAX) {
                    tr {
                        td.all {
                            a href=(view.link(["functions", &function.id])) { (name::short(&function.id, 60)) }
                            @if function.is_paused { " " span.tag { "paused" } }
                        }
                        td.r data-l="open" { (number(function.running_count)) }
                        td.r data-l="stuck" { (runs(function, "Stuck", function.stuck_count, "is-warn")) }
                        td.r data-l="held back" { (number(held_back(function))) }
                        td.r data-l="completed" { (number(function.completed_count)) }
                        td.r data-l="failed" { (runs(function, "Failed", function.failed_count, "is-bad")) }
                    }
                }
            }
        }
    }
}
