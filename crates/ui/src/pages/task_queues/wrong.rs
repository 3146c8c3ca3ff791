//! What is wrong with task queues: tasks wait, and no worker is there for them.

use crate::kit::component::{coloured_icon, icon, name, problem, runbook};
use crate::kit::view::View;
use crate::kit::words::{number, span, span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{Reason, TaskQueue};
use runbooks::Runbook;
use text::mistyped::similar;

use super::queue::{Queue, left, tasks};

/// How many queues without a worker are named before the list of all queues.
const QUEUES_MAX: usize = 20;

/// The queue without a worker whose tasks wait longest, and the names of the others.
pub(super) fn wrong(view: &View, queues: &[Queue]) -> Html {
    let mut unserved = queues.iter().filter(|queue| queue.unserved().is_some());
    let Some(first) = unserved.next() else { return html! {} };
    let others: Vec<&Queue> = unserved.take(QUEUES_MAX).collect();
    html! {
        (one(view, first, queues))
        @if !others.is_empty() {
            p.note.is-warn {
                b { "Also without a worker: " }
                @for (index, queue) in others.iter().enumerate() {
                    @if index > 0 { ", " }
                    a href=(view.link(["task-queues", &queue.name])) { (name::short(&queue.name, 40)) }
                }
            }
        }
    }
}

/// The queues that have workers, but none of the build that their tasks need. `only` names one queue.
pub(super) async fn without_build(view: &View, only: Option<&str>) -> Html {
    let all = view.known_problems().await.map_or(&[][..], |found| &found.problems).iter();
    let all = all.filter(|it| it.reason() == Reason::NoWorkerOfBuild);
    let chosen = all.filter(|it| only.is_none_or(|name| it.task_queue == name));
    let chosen: Vec<_> = chosen.take(QUEUES_MAX).collect();
    html! {
        @if !chosen.is_empty() { ul.prob { @for queue in chosen { (problem::shown(view, queue)) } } }
    }
}

/// The queues whose workers do not keep up.
pub(super) fn behind(view: &View, queues: &[Queue]) -> Html {
    let behind: Vec<&Queue> =
        queues.iter().filter(|queue| queue.is_behind()).take(QUEUES_MAX).collect();
    html! {
        @if !behind.is_empty() {
            div.note.is-warn {
                p {
                    b { "Tasks wait although workers poll: " }
                    @for (index, queue) in behind.iter().enumerate() {
                        @if index > 0 { ", " }
                        a href=(view.link(["task-queues", &queue.name])) { (name::short(&queue.name, 40)) }
                        " for " (span_text(queue.oldest()))
                    }
                }
                (runbook(Runbook::GrowingBacklog))
            }
        }
    }
}

/// What is wrong with a queue, if anything is. `all` are the queues of the namespace.
pub(super) fn one(view: &View, queue: &Queue, all: &[Queue]) -> Html {
    let Some(part) = queue.unserved() else { return html! {} };
    let (since, last) = left(part);
    let waited = span(part.backlog_age.as_ref());
    html! {
        section.why.is-warn aria-label="What is wrong" {
            p.why-say {
                (icon("s-stuck"))
                span {
                    b {
                        "No worker polls " a href=(view.link(["task-queues", &queue.name])) { code { (queue.name) } }
                        " for " (tasks(part.task_queue_type()))
                    }
                    @if let Some(since) = since { " since " (view.when(since)) }
                    @if part.backlog_count == 1 {
                        ". One task has waited for " (span_text(waited)) ". It continues by itself as soon as a worker starts."
                    } @else {
                        ". " (number(part.backlog_count)) " tasks are waiting, the first for " (span_text(waited))
                        ". They continue by themselves as soon as a worker starts."
                    }
                }
            }
            div.why-cols {
                div {
                    h2.sr { "Details" }
                    h3 { "How we know" }
                    ul.know {
                        @if let Some(last) = last {
                            li {
                                (coloured_icon("i-info", "is-off"))
                                span {
                                    "The last worker was " span.id { (last.identity) }
                                    @if let Some(at) = time(last.last_poll_time.as_ref()) { ", which polled at " (view.when(at)) }
                                }
                            }
                        } @else {
                            li { (coloured_icon("i-info", "is-off")) span { "The server remembers no worker that polled it" } }
                        }
                        (others(view, queue, part, all))
                    }
                }
                div {
                    h3 { "What to do" }
                    ol.todo {
                        li {
                            span {
                                b { "Start a worker for " code { (queue.name) } } " in the namespace " code { (view.namespace) } "."
                                @if let Some(build) = last.map(|last| &last.build_id).filter(|build| !build.is_empty()) {
                                    " The last build was " (build) "."
                                }
                            }
                        }
                        li { span { b { "Scaled to zero?" } " Check its deployment or autoscaler." } }
                    }
                }
            }
            (runbook(Runbook::GrowingBacklog))
        }
    }
}

/// Whether workers poll something else by mistake.
fn others(view: &View, queue: &Queue, part: &TaskQueue, all: &[Queue]) -> Html {
    // Numbers tell queues apart: shard-1 and shard-2.
    let without_digits = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "");
    let differs = |other: &&Queue| without_digits(&other.name) != without_digits(&queue.name);
    let polled = all.iter().filter(|other| other.workers() > 0).filter(differs);
    let polled = polled.map(|other| &other.name[..]);
    let alike = similar(&queue.name, polled);
    let is_polled = queue.workers() > 0;
    html! {
        @if is_polled {
            li {
                (coloured_icon("s-stuck", "is-warn"))
                span { "Workers poll it for other tasks, but not for " (tasks(part.task_queue_type())) }
            }
        } @else if let Some(name) = alike.first() {
            li {
                (coloured_icon("s-stuck", "is-warn"))
                span {
                    "Workers poll " a href=(view.link(["task-queues", name])) { code { (name) } }
                    ", which has a similar name. Is one of them a typo?"
                }
            }
        } @else {
            li {
                (coloured_icon("i-info", "is-off"))
                span { "Nobody polls a queue with a similar name, so a typo is unlikely" }
            }
        }
    }
}
