//! The cluster: who is alive, who owns what, how safe is the database, and what has happened lately?

pub(super) mod sites;

use std::time::Duration;

use crate::kit::account::SERVER_READ;
use crate::kit::api::Failure;
use crate::kit::component::problem::advice;
use crate::kit::component::{icon, level_icon, runbook};
use crate::kit::view::View;
use crate::kit::words::{counted, size, span, span_text, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    ClusterEvent, ClusterEventKind as Kind, ClusterNode, ClusterProblem, DescribeClusterRequest,
    DescribeClusterResponse, Level, Replication,
};
use runbooks::Runbook;

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

const EVENTS_MAX: usize = 30;
/// Shards move a few at a time. Steps within this many seconds are one event.
const SAME_MOVE_S: i64 = 10;

pub(crate) fn routes() -> Routes {
    Routes::new().page("/nodes", SERVER_READ, show)
}

async fn show(view: View) -> Result<Response, Failure> {
    let cluster = view.call(DescribeClusterRequest::default()).await?;
    let main = html! {
        h1 { "Nodes" }
        (health(&view, &cluster))
        @if let Some(known) = &cluster.sites { section id="sites" data-live { h2.head { "Sites" } (sites::shown(&view, known)) } }
        section id="nodes" data-live { h2.head { "Shard ownership" } (nodes(&view, &cluster)) }
        @if cluster.is_cluster {
            div.cols {
                // Cassandra has no standbys. Its hosts are among the problems if they fail.
                @if cluster.replication.is_some() || !cluster.database_error.is_empty() {
                    section id="standbys" data-live {
                        h2.head { "Database standbys" }
                        @match &cluster.replication {
                            Some(replication) => (standbys(replication)),
                            None => p.soft { "Unknown: " (cluster.database_error) "." },
                        }
                    }
                }
                section id="events" data-live { h2.head { "Cluster events" } (events(&view, &cluster)) }
            }
        }
    };
    let title = match cluster.problems.first() {
        Some(worst) if worst.is_critical => "Work waits: nodes",
        Some(_) => "Needs attention: nodes",
        None => "Nodes",
    };
    Ok(Page::new(MenuItem::Nodes, title, main).show(&view).await)
}

fn health(view: &View, cluster: &DescribeClusterResponse) -> Html {
    let worst = cluster.problems.first();
    let (class, shape) = match worst {
        Some(worst) if worst.is_critical => ("is-bad", "s-bad"),
        Some(_) => ("is-warn", "s-stuck"),
        None => ("is-ok", "s-ok"),
    };
    // A single server has no node that could fail, but its disk can.
    let help = worst.map(Runbook::for_cluster).map(|help| match help {
        Runbook::FailingNode if !cluster.is_cluster => Runbook::FullDisk,
        other => other,
    });
    html! {
        section class={ "why " (class) } id="health" data-live {
            p.why-say {
                (icon(shape))
                span { (worst.map_or_else(|| all_is_well(cluster), |worst| problem(view, worst))) }
            }
            @if cluster.problems.len() > 1 {
                div.why-more {
                    h2.sr { "Details" }
                    h3 { "Also" }
                    ul.know {
                        @for other in &cluster.problems[1..] {
                            li {
                                (level_icon(if other.is_critical { Level::Error } else { Level::Warning }))
                                span { (problem(view, other)) }
                            }
                        }
                    }
                }
            }
            @if let Some(help) = help { (runbook(help)) }
        }
    }
}

fn problem(view: &View, problem: &ClusterProblem) -> Html {
    html! {
        b { (problem.summary) } " "
        @if let Some(since) = time(problem.since.as_ref()) { "First seen " (at(view.when(since))) ". " }
        (advice(problem))
    }
}

/// "at 02:31:04", but "yesterday 17:03".
fn at(when: String) -> String {
    if when.contains(' ') { when } else { format!("at {when}") }
}

fn all_is_well(cluster: &DescribeClusterResponse) -> Html {
    let staying = cluster.nodes.iter().filter(|node| !node.is_leaving && !node.address.is_empty());
    html! {
        @match staying.count() {
            _ if !cluster.is_cluster => {
                b { "This is the only server, and it accepts work." }
                " While it is down, all workflows wait. For nodes that replace each other, start several with "
                code { "--store postgres://…" } "."
            },
            0 | 1 => {
                b { "One node does all the work." }
                " While it is down, all workflows wait. Start more with the same " code { "--store" } "."
            },
            count => {
                b { "All is well: " (count) " nodes share the work." } " If one fails, the others take its shards within seconds."
            },
        }
    }
}

fn nodes(view: &View, cluster: &DescribeClusterResponse) -> Html {
    html! {
        table.cards {
            thead {
                tr {
                    th { "Node" } th { "State" } th { "Shards" } th { "Commit latency" } th { "p99" }
                    th { "Version" } th { "Started" }
                }
            }
            tbody {
                @for node in &cluster.nodes { (row(view, node, cluster.is_cluster)) }
                @if !cluster.shards_without_owner.is_empty() {
                    tr {
                        td.all { b { "No owner" } }
                        td.all { (state("is-bad", "s-bad", "Waiting")) }
                        td.all colspan="5" data-l="Shards" { (shards(&cluster.shards_without_owner)) }
                    }
                }
            }
        }
    }
}

fn row(view: &View, node: &ClusterNode, is_cluster: bool) -> Html {
    let commit = |wire: Option<proto::Duration>| html! { @if wire.is_some() { (short(span(wire.as_ref()))) } };
    html! {
        tr {
            td.all {
                span.id { (node.name) }
                @if !node.name.contains(&node.address) { " " span.id.soft { (node.address) } }
                @if node.is_this_node && is_cluster { " " span.tag { "shows this page" } }
            }
            td.all {
                @if let Some(since) = time(node.unreachable_time.as_ref()) {
                    (state("is-bad", "s-bad", &format!("Unreachable since {}", view.when(since))))
                } @else if node.is_leaving {
                    (state("is-off", "s-wait", "Leaving"))
                } @else if !node.fault.is_empty() {
                    (state("is-bad", "s-bad", "Accepts no changes"))
                } @else if is_cluster && node.address.is_empty() {
                    (state("is-off", "i-info", "A tool"))
                } @else {
                    (state("is-ok", "s-ok", "Working"))
                }
            }
            td.all data-l="Shards" { (shards(&node.shards)) }
            td data-l="Commit latency" {
                (commit(node.commit_p50))
                // Only a node that has answered reports its memory.
                @if node.commit_p50.is_none() && node.memory > 0 { span.soft { "nothing written yet" } }
            }
            td data-l="p99" { (commit(node.commit_p99)) }
            td data-l="Version" { (node.version) }
            td data-l="Started" { @if let Some(started) = time(node.start_time.as_ref()) { (view.when(started)) } }
        }
    }
}

fn state(class: &str, shape: &str, word: &str) -> Html {
    html! { span class={ "st " (class) } { (icon(shape)) (word) } }
}

/// Commits and lags are often shorter than a millisecond.
fn short(span: Duration) -> String {
    match span.as_millis() {
        0..10 if !span.is_zero() => format!("{:.1} ms", span.as_secs_f64() * 1000.0),
        _ => span_text(span),
    }
}

fn shards(numbers: &[u32]) -> Html {
    html! { (numbers.len()) @if !numbers.is_empty() { " " span.soft { "(" (ranges(numbers)) ")" } } }
}

/// "0–7, 9, 22–34"
fn ranges(numbers: &[u32]) -> String {
    let ranges = numbers.chunk_by(|one, next| one + 1 == *next).map(|range| match range {
        [first, .., last] => format!("{first}–{last}"),
        only => only.iter().map(u32::to_string).collect(),
    });
    Vec::from_iter(ranges).join(", ")
}

fn standbys(replication: &Replication) -> Html {
    let Replication { synchronous_count, standbys, idle_slots } = replication;
    html! {
        p {
            @match synchronous_count {
                0 => {
                    b { "The database has no synchronous standby." }
                    " Unless its storage is replicated, a failover or a lost disk can lose acknowledged work."
                },
                count => { "Each commit waits until it is on " (counted((*count).into(), "standby")) "." },
            }
        }
        @if !standbys.is_empty() || !idle_slots.is_empty() {
            table.cards {
                thead { tr { th { "Standby" } th { "State" } th { "Replication lag" } } }
                tbody {
                    @for standby in standbys {
                        tr {
                            td.all.id { (standby.name) }
                            td {
                                @if standby.state.is_empty() { "connected" }
                                @else { (standby.state) @if standby.is_synchronous { ", synchronous" } }
                            }
                            td data-l="Replication lag" {
                                @if standby.lag.is_some() {
                                    (short(span(standby.lag.as_ref()))) ", " (size(standby.lag_bytes.unsigned_abs()))
                                } @else { span.soft { "unknown" } }
                            }
                        }
                    }
                    @for slot in idle_slots {
                        tr { td.all.id { (slot) } td { (state("is-warn", "s-stuck", "Not connected")) } td {} }
                    }
                }
            }
        }
        @if standbys.iter().any(|standby| standby.state.is_empty()) {
            p.soft { "To see states and lags, grant " code { "pg_monitor" } " to the server's role in the database." }
        }
    }
}

fn events(view: &View, cluster: &DescribeClusterResponse) -> Html {
    let events = folded(&cluster.events);
    html! {
        @if !cluster.database_error.is_empty() { p.soft { "Events may be missing: " (cluster.database_error) "." } }
        dl.list {
            @for event in events.iter().take(EVENTS_MAX) {
                dt { @if let Some(time) = time(event.time.as_ref()) { (view.when(time)) } }
                dd { (sentence(event)) }
            }
        }
    }
}

fn sentence(event: &ClusterEvent) -> Html {
    let [node, other] = [&event.node, &event.other_node].map(|name| html! { span.id { (name) } });
    let shards = counted(event.shard_count.into(), "shard");
    html! {
        @match event.kind() {
            Kind::Join => { (node) " joined." },
            Kind::Leave => { (node) " left." },
            Kind::HandOver => { (node) " handed " (shards) " over to " (other) "." },
            Kind::Takeover => { (node) " took " (shards) " without an owner." },
            Kind::Fence => { (other) " " b.c.is-warn { "was fenced" } " by " (node) "." },
            Kind::Unspecified => {},
        }
    }
}

/// Adds up the steps of each move.
fn folded(events: &[ClusterEvent]) -> Vec<ClusterEvent> {
    let seconds = |event: &ClusterEvent| event.time.map_or(0, |time| time.seconds);
    let is_move = |event: &ClusterEvent| matches!(event.kind(), Kind::HandOver | Kind::Takeover);
    let mut folded: Vec<ClusterEvent> = Vec::new();
    for event in events.iter().filter(|event| event.kind() != Kind::Unspecified) {
        let later = folded.iter_mut().rev();
        let mut later =
            later.take_while(|it| is_move(it) && seconds(it) - seconds(event) <= SAME_MOVE_S);
        match later.find(|it| {
            (it.kind, &it.node, &it.other_node) == (event.kind, &event.node, &event.other_node)
        }) {
            Some(same) => same.shard_count += event.shard_count,
            None => folded.push(event.clone()),
        }
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_that_follow_each_other_are_a_range() {
        assert_eq!(ranges(&[0, 1, 2, 4, 6, 7]), "0–2, 4, 6–7");
    }

    #[test]
    fn the_steps_of_a_move_are_one_event() {
        let event = |(seconds, kind, node): (i64, Kind, &str)| ClusterEvent {
            time: Some(proto::Timestamp { seconds, nanos: 0 }),
            kind: kind.into(),
            node: node.to_owned(),
            shard_count: 8,
            ..ClusterEvent::default()
        };
        let events = [
            (60, Kind::HandOver, "a"),
            (60, Kind::HandOver, "b"),
            (59, Kind::HandOver, "a"),
            (59, Kind::Join, "c"),
            (58, Kind::HandOver, "a"),
            (1, Kind::HandOver, "a"),
        ];
        let counts = folded(&events.map(event)).into_iter().map(|event| event.shard_count);
        assert_eq!(Vec::from_iter(counts), [16, 8, 8, 8, 8]);
    }
}
