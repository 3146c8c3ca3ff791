//! All job queues of a namespace, with their counts.

use axum::response::Response;
use maud::{Markup, html};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{JobState, ListPage, Queue, Queues};

use super::calls::read;
use super::state::{count_of, neglected_since};
use crate::api::Failure;
use crate::component::count::since;
use crate::component::first_steps::{FirstSteps, Template};
use crate::component::name;
use crate::frame::{Page, Place};
use crate::values::Values;
use crate::view::View;
use crate::words::number;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let cursor = values.has("cursor").then(|| values.raw("cursor").to_owned());
    let Queues { queues, cursor } = read!(&view, Kind::Queues(ListPage { cursor }) => Queues);
    let main = html! {
        h1 { "Job queues" }
        @if queues.is_empty() {
            div id="first" data-live { (FirstSteps::read(&view).await.shown("No job queues yet", Template::Job)) }
        } @else {
            table.cards {
                thead { tr { th { "Queue" } th.r { "Waiting" } th.r { "Active" } th.r { "Delayed" } th.r { "Parents" } th.r { "Failed" } th.r { "Completed" } } }
                tbody id="rows" data-live { @for queue in &queues { (row(&view, queue)) } }
            }
        }
        @if let Some(cursor) = cursor {
            p.row.pad { a.btn href=(Values::of([("cursor", &*cursor)]).after(&view.link(["job-queues"]))) { "More" } }
        }
    };
    Ok(Page::new(Place::JobQueues, "Job queues", main).show(&view).await)
}

pub(crate) async fn first_page(view: &View) -> Result<Vec<Queue>, Failure> {
    Ok(read!(view, Kind::Queues(ListPage::default()) => Queues).queues)
}

fn row(view: &View, queue: &Queue) -> Markup {
    let count = |state| count_of(queue, state);
    let waiting = count(JobState::Waiting) + count(JobState::Prioritized);
    html! {
        tr {
            td.all {
                a href=(view.link(["job-queues", &queue.name])) { b { (name::shown(&queue.name, 200)) } } " "
                @if queue.paused {
                    span.soft { "paused" }
                } @else if queue.limited_ms > 0 {
                    span.soft { "at its rate limit" }
                } @else if let Some(neglected) = neglected_since(view, queue) {
                    span.c.is-warn { "no job taken for " (since(view, neglected)) }
                }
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
