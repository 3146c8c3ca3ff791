//! The workers of a queue, the jobs that they have, and the limits that they share.

use crate::kit::api::Failure;
use crate::kit::component::count::{since, until};
use crate::kit::component::problem::action_buttons;
use crate::kit::component::{self, name, none};
use crate::kit::view::View;
use crate::kit::words::{counted, number};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::Reason;
use proto::steadfast::jobs::v1::{Client, Clients, Job, JobState, Queue, Search};

use super::calls::{explain, queue_address, queue_name, this_queue};
use super::head::{head, runbook};
use super::listed::job_link;
use super::state::{count_of, moment, rate, signed};
use crate::frame::{MenuItem, Page};

const ROWS: u32 = 100;

pub(super) async fn page(view: View) -> Result<Response, Failure> {
    let queue = this_queue(&view).describe().await?;
    let clients = this_queue(&view).clients().await?;
    let state = JobState::Active.into();
    let search =
        Search { state, limit: ROWS, is_brief: true, oldest_first: true, ..Search::default() };
    let active = this_queue(&view).search(search).await?.jobs;
    let lack = explain(&view, "")
        .await
        .filter(|why| matches!(why.reason(), Reason::NoJobWorker | Reason::JobWorkerGone));
    let workers = Vec::from_iter(clients.clients.iter().filter(|client| client.is_worker));
    let main = html! {
        (head(&view, &queue, clients.worker_count(), "workers"))
        div.flow id="workers" data-live {
            @if let Some(lack) = &lack { (component::why(&view, lack, &action_buttons(&view, lack), runbook(lack))) }
            (facts(&queue, &clients))
            @if workers.is_empty() {
                (none("No worker has announced itself", "BullMQ's workers do that every 10 seconds. A script shows only while it waits for a job, or has one."))
            } @else {
                (connected(&workers, &active))
            }
            @if !active.is_empty() {
                h2 { "Active jobs" }
                (jobs(&view, &active))
                @if count_of(&queue, JobState::Active) > signed(active.len() as u64) {
                    p { a href={ (queue_address(&view)) "?state=active" } { "All active jobs" } }
                }
            }
        }
    };
    Ok(Page::new(
        MenuItem::JobQueues,
        format!("Workers · {}", text::cut(&queue_name(&view), 100)),
        main,
    )
    .show(&view)
    .await)
}

fn facts(queue: &Queue, clients: &Clients) -> Html {
    let settings = queue.settings.clone().unwrap_or_default();
    let readers = clients.clients.iter().filter(|client| !client.is_worker).count();
    html! {
        dl.facts {
            div { dt { "Waiting for a job" } dd { (counted(signed(clients.waiting_takes), "call")) } }
            div { dt { "Active" } dd { (counted(count_of(queue, JobState::Active), "job")) } }
            div { dt { "Concurrency limit" } dd { (settings.concurrency.map_or("none".to_owned(), |max| number(signed(max)))) } }
            div { dt { "Rate limit" } dd { (settings.rate_limit.map_or("none".to_owned(), rate)) } }
            div { dt { "Event listeners" } dd { (readers) } }
        }
    }
}

/// A job only knows the name of its worker, and several workers can have the same one.
fn connected(workers: &[&Client], active: &[Job]) -> Html {
    let has = |name: &String| active.iter().filter(|job| job.worker.as_ref() == Some(name)).count();
    html! {
        table.cards {
            thead { tr { th { "Worker" } th { "Id" } th.r { "Active jobs with its name" } } }
            tbody {
                @for worker in workers.iter().take(ROWS as usize) {
                    tr {
                        td { @if let Some(name) = &worker.name { b { (name::shown(name, 100)) } } @else { span.soft { "no name" } } }
                        td.id { (name::id(&worker.id, 100)) }
                        td.r data-l="active" { @if let Some(name) = &worker.name { (has(name)) } }
                    }
                }
            }
        }
        @if workers.len() > ROWS as usize { p.soft { "These are the first " (ROWS) "." } }
    }
}

fn jobs(view: &View, active: &[Job]) -> Html {
    html! {
        table.cards {
            thead { tr { th { "Job" } th { "Worker" } th.r { "Active for" } th.r { "Lock expires" } } }
            tbody {
                @for job in active {
                    @let end = moment(job.locked_until());
                    tr {
                        td.all { (job_link(view, &queue_name(view), job)) }
                        td { (name::shown(job.worker(), 100)) }
                        td.r.nw data-l="for" { (since(view, moment(job.started_at()))) }
                        td.r.nw data-l="lock" { @if end < view.now { b.c.is-warn { "has ended" } } @else { (until(view, end)) } }
                    }
                }
            }
        }
    }
}
