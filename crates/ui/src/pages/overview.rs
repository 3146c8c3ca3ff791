//! Is everything fine? If not: what is wrong, since when, and how much work it affects.

mod health;
mod other_kinds;
mod problems;
mod words;

use crate::kit::account::READ;
use crate::kit::api::Failure;
use crate::kit::component::chart::{Event, Line, axis, bars, line};
use crate::kit::component::first_steps::{FirstSteps, Template};
use crate::kit::component::{name, problem, workflows_address};
use crate::kit::listing::filter::quoted;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span, span_text, time};
use axum::response::Response;
use futures_util::future::join4;
use jiff::{SignedDuration, Timestamp};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    GetStatisticsRequest, GetStatisticsResponse, ListProblemsResponse, ListTaskQueuesRequest,
    StatisticsPoint, WorkflowTypeStatistics,
};
use proto::temporal::api::workflowservice::v1::list_worker_deployments_response::WorkerDeploymentSummary;
use proto::temporal::api::workflowservice::v1::{
    ListActivityExecutionsRequest, ListWorkerDeploymentsRequest, ListWorkflowExecutionsRequest,
};
use runbooks::Runbook;

use self::health::{Kind, Tile};
use self::other_kinds::OtherKinds;
use self::problems::Row;
use super::{expected_errors, storage};
use crate::frame::{MenuItem, Page};
use crate::pages::nodes::sites;
use crate::pages::task_queues::oldest;
use crate::pages::task_queues::queue::{Queue, queues, rate};
use crate::routes::Routes;

const NO_WORK: &str = "No work yet";
/// How long the charts go back.
const SHOWN: SignedDuration = SignedDuration::from_hours(3);
const WEEK: SignedDuration = SignedDuration::from_hours(7 * 24);
/// The server counts what happens in five minutes.
const POINT: SignedDuration = SignedDuration::from_mins(5);
/// How many workflow types and task queues the page shows.
const TYPES_MAX: usize = 15;
const QUEUES_MAX: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::new().page("/namespaces/{namespace}", READ, overview)
}

async fn overview(view: View) -> Result<Response, Failure> {
    let namespace = || view.namespace.clone();
    let start = view.now.checked_sub(WEEK + SHOWN + POINT).unwrap_or(Timestamp::UNIX_EPOCH);
    let start_time = Some(proto::Timestamp { seconds: start.as_second(), nanos: 0 });
    let of_workflows = join4(
        view.problems(),
        view.call(GetStatisticsRequest { namespace: namespace(), start_time }),
        view.call(ListTaskQueuesRequest { namespace: namespace(), ..Default::default() }),
        view.call(ListWorkerDeploymentsRequest { namespace: namespace(), ..Default::default() }),
    );
    let ((found, statistics, listed, deployments), others, of_sites, of_storage) = join4(
        of_workflows,
        OtherKinds::read(&view),
        sites::problems(&view),
        storage::problems(&view),
    )
    .await;
    let found = found?;
    let (problems, notes): (Vec<_>, Vec<_>) =
        found.problems.iter().partition(|it| problem::needs_attention(it));
    let old =
        time(found.search_time.as_ref()).filter(|at| view.now.duration_since(*at).as_mins() > 0);
    // The page is useful without the numbers.
    let statistics = statistics.unwrap_or_default();
    let queues = queues(listed.unwrap_or_default().task_queues);
    let has_no_workflows = found.running_count == 0 && statistics.workflow_types.is_empty();
    if has_no_workflows
        && found.problems.is_empty()
        && others.is_empty()
        && of_sites.is_empty()
        && of_storage.is_empty()
        && has_no_closed_work(&view).await
    {
        return Ok(first_steps(&view).await);
    }
    let has_workflows = !has_no_workflows
        || others.is_empty()
        || statistics.points.iter().any(|it| it.started_count > 0);
    let storage = view.link(["storage"]);
    let of_sites = of_sites.iter().map(|it| Row::of_server(it, "/nodes", Runbook::for_cluster(it)));
    let of_storage =
        of_storage.iter().map(|it| Row::of_server(it, &storage, Runbook::for_storage(it)));
    let of_work = problems.into_iter().map(|it| Row::of_work(&view, it));
    let problems = Vec::from_iter(of_sites.chain(of_storage).chain(of_work));
    let notes = Vec::from_iter(notes.into_iter().map(|it| Row::of_work(&view, it)));
    let title = title(problems.len());
    let expected = expected_errors::read(&view).await.unwrap_or_default();
    let new_build = new_build(&view, &deployments.unwrap_or_default().worker_deployments);
    let main = html! {
        div.row id="title" data-live { h1 { (title) } " " span.soft { @if let Some(at) = old { "As of " (view.when(at)) "." } } }
        (tiles(&view, found, has_workflows, &others, &statistics.points))
        div id="problems" data-live {
            (problems::table(&view, "Problems", problems))
            @if !expected.is_empty() {
                p.pad.soft { a href=(view.link(["expected-errors"])) { (counted(expected.len() as i64, "expected error")) } " not shown." }
            }
        }
        section id="notes" data-live hidden[notes.is_empty()] {
            @if !notes.is_empty() {
                div.head { h2 { "Waiting" } " " span.soft { "nothing to do, if this is what you expect" } }
                (problems::table(&view, "Waiting", notes))
            }
        }
        @if has_workflows {
            @if !others.is_empty() { div.head.kind { h2 { "Workflows" } } }
            (charts(&view, &statistics, found.stuck_count, new_build.as_ref()))
        }
        div.cols.main hidden[statistics.workflow_types.is_empty() && queues.is_empty()] {
            @if !statistics.workflow_types.is_empty() {
                section { h2.head { "Workflow types" } (types(&view, statistics.workflow_types.clone())) }
            }
            @if !queues.is_empty() {
                section {
                    div.head {
                        h2 { "Task queues, longest wait first" }
                        @if queues.len() > QUEUES_MAX { a.end href=(view.link(["task-queues"])) { "All " (queues.len()) } }
                    }
                    (waits(&view, &queues))
                }
            }
        }
        (others.shown(&view, found, &statistics.points))
    };
    Ok(Page::new(MenuItem::Overview, title, main).show(&view).await)
}

/// A tile for each kind of work that the namespace uses.
fn tiles(
    view: &View,
    found: &ListProblemsResponse,
    has_workflows: bool,
    others: &OtherKinds,
    points: &[StatisticsPoint],
) -> Html {
    let counts = [(found.running_count, "running"), (found.stuck_count, "stuck")];
    let workflows = has_workflows.then_some(Tile { kind: Kind::Workflows, counts });
    let points = Series::hours(points, view.now, SignedDuration::ZERO);
    html! {
        section.cols.tiles id="health" aria-label="Health" data-live {
            @for tile in workflows.into_iter().chain(others.tiles(found)) { (tile.shown(view, found, &points)) }
        }
    }
}

/// Whether the namespace has no standalone activity, and no workflow that the statistics have forgotten.
async fn has_no_closed_work(view: &View) -> bool {
    let activities = ListActivityExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: 1,
        ..Default::default()
    };
    let workflows = ListWorkflowExecutionsRequest {
        namespace: view.namespace.clone(),
        page_size: 1,
        ..Default::default()
    };
    view.call(activities).await.is_ok_and(|found| found.executions.is_empty())
        && view.call(workflows).await.is_ok_and(|found| found.executions.is_empty())
}

/// The overview of a namespace in which nothing has run.
async fn first_steps(view: &View) -> Response {
    let steps = FirstSteps::read(view).await;
    let main = html! {
        div.row id="title" data-live { h1 { (NO_WORK) } " " span.soft { "Each of these takes two commands." } }
        div.flow id="problems" data-live {
            (steps.shown("A workflow: steps that continue after any crash, for minutes or months", Template::Workflow))
            (steps.shown("A job: one task in the background, with retries", Template::Job))
            (steps.shown("A function: steps that an event starts", Template::Function))
        }
    };
    Page::new(MenuItem::Overview, NO_WORK, main).show(view).await
}

fn title(problems: usize) -> String {
    match problems {
        0 => "Nothing needs attention".to_owned(),
        1 => "1 thing needs attention".to_owned(),
        count => format!("{count} things need attention"),
    }
}

/// The numbers of the charts, the oldest first. The last five minutes are not over, so they are left out.
struct Series {
    recent: Vec<StatisticsPoint>,
    week_ago: Vec<StatisticsPoint>,
}

impl Series {
    fn new(points: &[StatisticsPoint], now: Timestamp) -> Self {
        Self {
            recent: Self::hours(points, now, POINT),
            week_ago: Self::hours(points, now, WEEK + POINT),
        }
    }

    /// One point for every five minutes of a chart that ends `ago`; none at all if nothing happened. The server has no
    /// point for a time in which nothing happened.
    fn hours(
        points: &[StatisticsPoint],
        now: Timestamp,
        ago: SignedDuration,
    ) -> Vec<StatisticsPoint> {
        let mut all =
            vec![StatisticsPoint::default(); (SHOWN.as_secs() / POINT.as_secs()) as usize];
        for point in points {
            let Some(start) = time(point.start_time.as_ref()) else { continue };
            let back = (now.duration_since(start) - ago).as_secs().div_euclid(POINT.as_secs());
            if let Some(place) =
                usize::try_from(back).ok().and_then(|back| all.iter_mut().nth_back(back))
            {
                *place = *point;
            }
        }
        if all.iter().any(|point| point.start_time.is_some()) { all } else { Vec::new() }
    }
}

fn finished(points: &[StatisticsPoint]) -> Vec<f64> {
    let minutes = POINT.as_mins() as f64;
    let count = |point: &StatisticsPoint| (point.completed_count + point.failed_count) as f64;
    points.iter().map(|point| count(point) / minutes).collect()
}

/// The last change of a current build, if the charts show this time. It may be the cause of a change in them.
fn new_build(view: &View, deployments: &[WorkerDeploymentSummary]) -> Option<Event> {
    let routing = deployments.iter().filter_map(|deployment| deployment.routing_config.as_ref());
    let changed = routing.filter_map(|routing| time(routing.current_version_changed_time.as_ref()));
    let changed = changed.max()?;
    let passed = view.now.duration_since(changed);
    let text = format!("new build {}", changed.to_zoned(view.zone.clone()).strftime("%H:%M"));
    let place = 1.0 - passed.as_secs_f64() / SHOWN.as_secs_f64();
    (0.0..=1.0).contains(&place).then_some(Event { place, text })
}

fn charts(
    view: &View,
    statistics: &GetStatisticsResponse,
    stuck_now: i64,
    event: Option<&Event>,
) -> Html {
    let of_workflows = |it: &StatisticsPoint| {
        it.started_count + it.completed_count + it.failed_count + it.stuck_count > 0
            || it.wait_p99.is_some()
    };
    let points: Vec<_> = statistics.points.iter().copied().filter(of_workflows).collect();
    let series = Series::new(&points, view.now);
    let Some(last) = series.recent.last() else {
        return html! {
            section.soft id="charts" data-live {
                "Charts of rates and waiting times appear up to five minutes after a workflow runs."
            }
        };
    };
    let begin = begin_of_charts(view);
    let (now, before) = (finished(&series.recent), finished(&series.week_ago));
    let per_minute = now.last().copied().unwrap_or_default();
    let per_minute = rate(per_minute as f32);
    let stuck: Vec<f64> = series.recent.iter().map(|point| point.stuck_count as f64).collect();
    let waits = |wait: fn(&StatisticsPoint) -> Option<&proto::Duration>| -> Vec<f64> {
        series.recent.iter().map(|point| span(wait(point)).as_secs_f64()).collect()
    };
    let (p99, p50) =
        (waits(|point| point.wait_p99.as_ref()), waits(|point| point.wait_p50.as_ref()));
    let wait = span_text(span(last.wait_p99.as_ref()));
    html! {
        section.cols.three aria-label="The last three hours" id="charts" data-live {
            div.chart {
                p.head {
                    b { "Finished" } " " @if !before.is_empty() { span.soft { "dotted: a week ago" } " " }
                    span.end { span.big { (per_minute) } " per minute" }
                }
                (line(&format!("Finished workflows a minute, last three hours: now {per_minute}"), &[
                    Line { class: "past", values: &before },
                    Line { class: "", values: &now },
                ], event))
                (axis(&begin, event))
            }
            div.chart {
                p.head { b { "Stuck" } " " span.end { span.big { (number(stuck_now)) } " " (workflow_word(stuck_now)) } }
                (bars(&format!("Workflows that do not progress, last three hours: now {stuck_now}"), "is-warn", &stuck, event))
                (axis(&begin, event))
            }
            div.chart {
                p.head {
                    b { "Wait for a worker" } " " span.soft { "dotted: p50" } " " span.end { "p99 " span.big { (wait) } }
                }
                (line(&format!("Wait for a worker: p99 {wait}"), &[
                    Line { class: "", values: &p99 },
                    Line { class: "past", values: &p50 },
                ], event))
                (axis(&begin, event))
            }
        }
    }
}

fn begin_of_charts(view: &View) -> String {
    let begin = view.now.checked_sub(SHOWN).unwrap_or(view.now).to_zoned(view.zone.clone());
    begin.strftime("%H:%M").to_string()
}

fn workflow_word(count: i64) -> &'static str {
    if count == 1 { "workflow" } else { "workflows" }
}

/// Types with stuck workflows come first, then those with the most.
fn types(view: &View, mut types: Vec<WorkflowTypeStatistics>) -> Html {
    types.sort_by_key(|kind| {
        std::cmp::Reverse((kind.stuck_count, kind.running_count, kind.closed_count))
    });
    let link = |name: &str, rest: &str| {
        workflows_address(view, &format!("WorkflowType = {}{rest}", quoted(name)))
    };
    let duration = |wire: Option<&proto::Duration>| {
        wire.map_or_else(String::new, |wire| span_text(span(Some(wire))))
    };
    html! {
        table.cards {
            thead {
                tr {
                    th { "Type" } th.r { "Running" } th.r { "Stuck" } th.r { "Finished, 24 h" } th.r { "Duration p50" }
                    th.r { "p99" } th.r { "Failed, 24 h" }
                }
            }
            tbody id="types" data-live {
                @for kind in types.iter().take(TYPES_MAX) {
                    tr {
                        td.all { a href=(link(&kind.workflow_type, "")) { (name::shown(&kind.workflow_type, 1000)) } }
                        td.r data-l="running" { (number(kind.running_count)) }
                        td.r data-l="stuck" {
                            @if kind.stuck_count > 0 { b.c.is-warn { (number(kind.stuck_count)) } } @else { span.soft { "0" } }
                        }
                        td.r data-l="finished" { (number(kind.closed_count)) }
                        td.r data-l="p50" { (duration(kind.duration_p50.as_ref())) }
                        td.r data-l="p99" { (duration(kind.duration_p99.as_ref())) }
                        td.r.nw data-l="failed" {
                            @if kind.failed_count > 0 {
                                a href=(link(&kind.workflow_type, " AND ExecutionStatus = 'Failed'")) { (number(kind.failed_count)) }
                            } @else { span.soft { "0" } }
                        }
                    }
                }
            }
        }
        @if types.len() > TYPES_MAX { p.soft { "The first " (TYPES_MAX) " of " (types.len()) "." } }
    }
}

fn waits(view: &View, queues: &[Queue]) -> Html {
    html! {
        table {
            thead { tr { th { "Queue" } th.r { "Backlog" } th.r { "Oldest" } th.r { "Workers" } } }
            tbody id="queues" data-live {
                @for queue in queues.iter().take(QUEUES_MAX) {
                    tr {
                        td { a href=(view.link(["task-queues", &queue.name])) { (name::short(&queue.name, 30)) } }
                        td.r { (number(queue.backlog())) }
                        td.r.nw { @if queue.backlog() > 0 { (oldest(queue)) } }
                        td.r {
                            @if queue.workers() > 0 { (queue.workers()) }
                            @else if queue.backlog() > 0 { b.c.is-warn { "none" } } @else { span.soft { "none" } }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(minutes_ago: impl IntoIterator<Item = i64>) -> Vec<StatisticsPoint> {
        let point = |minutes: i64| StatisticsPoint {
            start_time: Some(proto::Timestamp { seconds: 10_000_000 - minutes * 60, nanos: 0 }),
            completed_count: 8,
            failed_count: 2,
            ..StatisticsPoint::default()
        };
        minutes_ago.into_iter().map(point).collect()
    }

    #[test]
    fn charts_leave_out_the_minutes_that_are_not_over() {
        let now = Timestamp::from_second(10_000_000).unwrap();
        let recent = (2..600).step_by(5).map(i64::from).rev();
        let series = Series::new(&points(recent.clone()), now);
        assert_eq!(series.recent.len(), 36);
        assert!(series.week_ago.is_empty());
        assert_eq!(finished(&series.recent)[0], 2.0);
        let week = 7 * 24 * 60;
        let series = Series::new(&points(recent.clone().map(|at| at + week).chain(recent)), now);
        assert_eq!(series.week_ago.len(), 36);
    }

    #[test]
    fn few_points_keep_their_places_in_three_hours() {
        let now = Timestamp::from_second(10_000_000).unwrap();
        let shown = finished(&Series::new(&points([17, 7, 2]), now).recent);
        assert_eq!(shown[32..], [0.0, 2.0, 0.0, 2.0]);
    }
}
