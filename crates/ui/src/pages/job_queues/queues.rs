//! All job queues of a namespace, with their counts.

use std::collections::BTreeSet;

use crate::kit::api::Failure;
use crate::kit::component::first_steps::{FirstSteps, Template};
use crate::kit::component::name;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{Level, Problem, Reason};
use proto::steadfast::jobs::v1::{JobState, ListPage, Queue, Queues};

use super::calls::this_queue;
use super::state::count_of;
use crate::frame::{MenuItem, Page};

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let cursor = values.has("cursor").then(|| values.raw("cursor").to_owned());
    let Queues { queues, cursor } = this_queue(&view).queues(ListPage { cursor }).await?;
    let problems = view.known_problems().await.map_or(&[][..], |found| &found.problems);
    let problems_of =
        |queue: &Queue| Vec::from_iter(problems.iter().filter(|it| it.job_queue == queue.name));
    let main = html! {
        h1 { "Job queues" }
        @if queues.is_empty() {
            div id="first" data-live { (FirstSteps::read(&view).await.shown("No job queues yet", Template::Job)) }
        } @else {
            table.cards {
                thead { tr { th { "Queue" } th.r { "Waiting" } th.r { "Active" } th.r { "Delayed" } th.r { "Parents" } th.r { "Failed" } th.r { "Completed" } } }
                tbody id="rows" data-live { @for queue in &queues { (row(&view, queue, &problems_of(queue))) } }
            }
        }
        @if let Some(cursor) = cursor {
            p.row.pad { a.btn href=(Values::of([("cursor", &*cursor)]).after(&view.link(["job-queues"]))) { "More" } }
        }
    };
    Ok(Page::new(MenuItem::JobQueues, "Job queues", main).show(&view).await)
}

fn row(view: &View, queue: &Queue, problems: &[&Problem]) -> Html {
    let count = |state| count_of(queue, state);
    let waiting = count(JobState::Waiting) + count(JobState::Prioritized);
    html! {
        tr {
            td.all {
                a href=(view.link(["job-queues", &queue.name])) { b { (name::shown(&queue.name, 200)) } } " "
                @if queue.paused { span.soft { "paused" } }
                @for (class, label) in labels(problems) { " " span.c.(class) { (label) } }
            }
            td.r data-l="waiting" { (number(waiting)) }
            td.r data-l="active" { (number(count(JobState::Active))) }
            td.r data-l="delayed" { (number(count(JobState::Delayed))) }
            td.r data-l="parents" { (number(count(JobState::WaitingChildren))) }
            td.r data-l="failed" { @if count(JobState::Failed) > 0 { b.c.is-bad { (number(count(JobState::Failed))) } } @else { "0" } }
            td.r data-l="completed" { (number(count(JobState::Completed))) }
        }
    }
}

/// The problems of a queue in a few words each.
fn labels(problems: &[&Problem]) -> Vec<(&'static str, &'static str)> {
    let label = |problem: &&Problem| {
        let label = match problem.reason() {
            Reason::NoJobWorker => "no worker",
            Reason::JobWorkerGone => "worker gone or blocked",
            Reason::JobsFailed => "jobs have failed",
            Reason::JobFails => "jobs keep failing",
            Reason::DeadFlow => "dead flow",
            Reason::ScheduleMissedRuns => "scheduler overdue",
            Reason::ScheduleActionFails => "scheduler failing",
            Reason::GroupLimit => "groups held back",
            Reason::RateLimit => "at its rate limit",
            Reason::ConcurrencyLimit => "at its concurrency limit",
            _ => return None,
        };
        Some(match problem.level() {
            Level::Error => ("tag is-bad", label),
            Level::Warning => ("tag is-warn", label),
            _ => ("tag is-off", label),
        })
    };
    Vec::from_iter(BTreeSet::from_iter(problems.iter().filter_map(label)))
}
