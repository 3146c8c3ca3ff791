//! Task queues and workers: who waits for a worker, and for how long?

pub(crate) mod of_jobs;
pub(crate) mod queue;
mod settings;
mod workers;
mod wrong;

use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::job::all_queues;
use crate::kit::component::workflows_address;
use crate::kit::component::{copy, name, none, problem};
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, span, span_text};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{ListTaskQueuesRequest, Reason, TaskQueue};
use proto::temporal::api::enums::v1::TaskQueueType;

use self::queue::{Queue, queues, rate, tasks};
use crate::frame::{MenuItem, Page};
use crate::pages::deployments;
use crate::routes::Routes;

/// How many queues a page shows.
const QUEUES_MAX: usize = 100;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/task-queues", READ, list)
        // The address in Temporal's web UI.
        .page("/namespaces/{namespace}/workers", READ, list)
        .page("/namespaces/{namespace}/task-queues/{name}", READ, show)
        .form(
            "/namespaces/{namespace}/task-queues/{name}/settings",
            WRITE,
            settings::show,
            settings::save,
        )
}

async fn list(view: View) -> Result<Response, Failure> {
    let request = ListTaskQueuesRequest { namespace: view.namespace.clone(), ..Default::default() };
    let parts = view.call(request).await?.task_queues;
    let workers = workers::workers(&view, None, &parts).await;
    let queues = queues(parts);
    let unserved = queues.iter().filter(|queue| queue.unserved().is_some()).count();
    // The page is useful without it.
    let (builds, _) = deployments::builds(&view, "").await.unwrap_or_default();
    let without_build = wrong::without_build(&view, None).await;
    let of_jobs = all_queues(&view).await.unwrap_or_default();
    let problems = view.known_problems().await.map_or(&[][..], |found| &found.problems);
    let idle: Vec<_> = problems
        .iter()
        .filter(|it| it.reason() == Reason::NoJobWorker && problem::needs_attention(it))
        .collect();
    let main = html! {
        div.row { h1 { "Queues and workers" } }
        div.flow id="wrong" data-live { (wrong::wrong(&view, &queues)) (without_build) (wrong::behind(&view, &queues)) }
        section {
            div.head { h2 { "Task queues" } " " span.soft { "longest wait first" } }
            @if queues.is_empty() {
                (none("No task queues in use", "They appear when a worker polls, or when a workflow starts."))
            } @else { (table(&view, &queues)) }
        }
        section id="workers" data-live { (workers::table(&view, &workers)) }
        section.flow id="job-queues" data-live hidden[of_jobs.is_empty()] {
            @if !of_jobs.is_empty() {
                div.head { h2 { "Job queues" } a.end href=(view.link(["job-queues"])) { "All " (of_jobs.len()) } }
                @if !idle.is_empty() { ul.prob { @for found in &idle { (problem::shown(&view, found)) } } }
                (of_jobs::table(&view, &of_jobs, problems, QUEUES_MAX))
            }
        }
        @if !builds.is_empty() {
            section id="builds" data-live {
                div.head {
                    h2 { "Builds" } " "
                    span.soft { "which build gets new workflows, and which can be removed" }
                    a.end href=(view.link(["worker-deployments"])) { "All" }
                }
                (deployments::table(&view, &builds, deployments::Actions::Usual))
            }
        }
    };
    let title = match unserved + idle.len() {
        0 => "Queues and workers".to_owned(),
        count => format!("{count} without a worker: queues"),
    };
    Ok(Page::new(MenuItem::TaskQueues, title, main).show(&view).await)
}

fn table(view: &View, queues: &[Queue]) -> Html {
    html! {
        table.cards {
            thead {
                tr {
                    th { "Queue" } th.r { "Oldest task" } th.r { "Backlog" } th.r { "Added/min" } th.r { "Started/min" }
                    th.r { "Workers" } th { "Build" } th { "Note" }
                }
            }
            tbody id="queues" data-live { @for queue in queues.iter().take(QUEUES_MAX) { (line(view, queue)) } }
        }
        @if queues.len() > QUEUES_MAX { p.soft { "The first " (QUEUES_MAX) " of " (queues.len()) "." } }
    }
}

fn line(view: &View, queue: &Queue) -> Html {
    let is_unserved = queue.unserved().is_some();
    let [added, started] = queue.rates();
    html! {
        tr class=[is_unserved.then_some("is-warn")] {
            td { a href=(view.link(["task-queues", &queue.name])) { b { (name::short(&queue.name, 40)) } } }
            td.r.nw data-l="oldest" { (oldest(queue)) }
            td.r data-l="backlog" { (number(queue.backlog())) }
            td.r data-l="added/min" { (rate(added)) }
            td.r data-l="started/min" { (rate(started)) }
            td.r data-l="workers" {
                @if queue.workers() == 0 { b.c { "none" } } @else { (queue.workers()) }
            }
            td { (name::short(&queue.build(), 20)) }
            td.all { (queue.note()) }
        }
    }
}

/// How long the oldest task has waited. Coloured if there is no worker for it.
pub(crate) fn oldest(queue: &Queue) -> Html {
    html! {
        @if queue.backlog() == 0 { span.soft { "none" } }
        @else if queue.unserved().is_some() { b.c.is-warn { (span_text(queue.oldest())) } }
        @else { b { (span_text(queue.oldest())) } }
    }
}

const KINDS: [TaskQueueType; 3] =
    [TaskQueueType::Workflow, TaskQueueType::Activity, TaskQueueType::Nexus];

async fn show(view: View) -> Result<Response, Failure> {
    let name = view.part(3);
    let request = ListTaskQueuesRequest { namespace: view.namespace.clone(), ..Default::default() };
    let listed = view.call(request).await?.task_queues;
    let mut parts = Vec::new();
    for kind in KINDS {
        let known = listed.iter().find(|part| part.name == name && part.task_queue_type() == kind);
        parts.push(match known {
            Some(part) => part.clone(),
            // The server lists only queues that are in use, but others can have a limit, too.
            None => TaskQueue {
                task_queue_type: kind as i32,
                rate_limit: settings::limit(&settings::describe(&view, &name, kind).await?),
                ..TaskQueue::default()
            },
        });
    }
    let workers = workers::workers(&view, Some(&name), &parts).await;
    let mut all = queues(listed.into_iter().filter(|part| part.name != name).collect());
    let own = Queue { name: name.clone(), parts };
    all.insert(0, own.clone());
    let without_build = wrong::without_build(&view, Some(&name)).await;
    let running = format!("TaskQueue = {} AND ExecutionStatus = 'Running'", quoted(&name));
    let main = html! {
        p.crumb { a href=(view.link(["task-queues"])) { "Task queues" } }
        div.row {
            h1 { span.id { (name) } " " (copy(&name, "the name")) }
            span.row.end { a.btn href=(workflows_address(&view, &running)) { "Its workflows" } }
        }
        div.flow id="wrong" data-live {
            (wrong::one(&view, &all[0], &all)) (without_build) (wrong::behind(&view, &all[..1]))
        }
        section id="parts" data-live { (parts_table(&view, &own)) }
        section id="workers" data-live { (workers::table(&view, &workers)) }
    };
    let state = if own.unserved().is_some() { "No worker: " } else { "" };
    Ok(Page::new(MenuItem::TaskQueues, format!("{state}{name}, task queue"), main)
        .show(&view)
        .await)
}

fn parts_table(view: &View, queue: &Queue) -> Html {
    let settings = |kind: TaskQueueType| {
        let kind = settings::name(kind);
        Values::of([("type", kind)]).after(&view.link(["task-queues", &queue.name, "settings"]))
    };
    let per_minute = |per_second: f32| rate(per_second * 60.0);
    html! {
        table.cards {
            thead {
                tr {
                    th { "Tasks" } th.r { "Oldest" } th.r { "Backlog" } th.r { "Added/min" } th.r { "Started/min" }
                    th.r { "Workers" } th { "Limit" } th { span.sr { "Action" } }
                }
            }
            tbody {
                @for part in &queue.parts {
                    @let connected = part.workers.iter().filter(|worker| worker.connected).count();
                    @let is_waiting = part.backlog_count > 0;
                    tr {
                        td { b { (tasks(part.task_queue_type())) } }
                        td.r.nw data-l="oldest" {
                            @if is_waiting { (span_text(span(part.backlog_age.as_ref()))) } @else { span.soft { "none" } }
                        }
                        td.r data-l="backlog" { (number(part.backlog_count)) }
                        td.r data-l="added/min" { (per_minute(part.tasks_add_rate)) }
                        td.r data-l="started/min" { (per_minute(part.tasks_dispatch_rate)) }
                        td.r data-l="workers" {
                            @if connected > 0 { (connected) }
                            @else if is_waiting { b.c.is-warn { "none" } } @else { span.soft { "none" } }
                        }
                        td { @if let Some(limit) = part.rate_limit { (rate(limit)) " per second" } }
                        td.r {
                            // The server has no limits for workflow tasks.
                            @if part.task_queue_type() != TaskQueueType::Workflow {
                                a.btn href=(settings(part.task_queue_type())) { "Change limit…" }
                            }
                        }
                    }
                }
            }
        }
    }
}
