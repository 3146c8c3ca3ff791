//! Job queues in a table, for the pages that show them beside task queues.

use std::cmp::Reverse;

use crate::kit::component::problem::needs_attention;
use crate::kit::component::{level_icon, name};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use maud::{Html, html};
use proto::steadfast::api::v1::{Problem, Reason};
use proto::steadfast::jobs::v1::{Counts, Queue};

pub(crate) fn signed(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// The jobs that wait for a worker, with or without a priority.
pub(crate) fn waiting(counts: &Counts) -> u64 {
    counts.waiting + counts.prioritized
}

/// Queues with a problem come first, then those in which most jobs wait. `problems` are those of the namespace, the worst first.
pub(crate) fn table(view: &View, queues: &[Queue], problems: &[Problem], rows_max: usize) -> Html {
    let worst = |queue: &Queue| problems.iter().find(|problem| problem.job_queue == queue.name);
    let mut rows: Vec<_> = queues
        .iter()
        .map(|queue| (queue, queue.counts.unwrap_or_default(), worst(queue)))
        .collect();
    rows.sort_by_key(|(queue, counts, problem)| {
        Reverse((
            problem.is_some_and(needs_attention),
            waiting(counts),
            counts.active,
            queue.completed_total,
        ))
    });
    html! {
        table.cards {
            thead {
                tr {
                    th { "Job queue" } th { "State" } th.r { "Waiting" } th.r { "Active" } th.r { "Delayed" } th.r { "Failed" }
                }
            }
            tbody { @for (queue, counts, problem) in rows.iter().take(rows_max) { (row(view, queue, counts, *problem)) } }
        }
    }
}

fn row(view: &View, queue: &Queue, counts: &Counts, problem: Option<&Problem>) -> Html {
    let page = view.link(["job-queues", &queue.name]);
    html! {
        tr {
            td.all { a href=(page) { (name::short(&queue.name, 40)) } }
            td.all {
                @if let Some(problem) = problem { (level_icon(problem.level())) " " (state(problem.reason())) }
                @else if queue.paused { "Paused" }
            }
            td.r data-l="waiting" { (number(signed(waiting(counts)))) }
            td.r data-l="active" { (number(signed(counts.active))) }
            td.r data-l="delayed" { (number(signed(counts.delayed))) }
            td.r data-l="failed" {
                @if counts.failed > 0 {
                    a href=(Values::of([("state", "failed")]).after(&page)) { (number(signed(counts.failed))) }
                } @else { span.soft { "0" } }
            }
        }
    }
}

fn state(reason: Reason) -> &'static str {
    match reason {
        Reason::NoJobWorker => "No worker",
        Reason::JobWorkerGone => "A worker is gone",
        Reason::JobFails => "Jobs keep failing",
        Reason::JobsFailed => "Jobs have failed",
        Reason::DeadFlow => "A flow cannot end",
        Reason::ScheduleMissedRuns => "A scheduler is overdue",
        Reason::ScheduleActionFails => "A scheduler is failing",
        Reason::Paused | Reason::WaitsForTurn => "Paused",
        _ => "At a limit",
    }
}
