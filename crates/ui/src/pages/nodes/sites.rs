//! Which site works, and what its loss would cost.

use crate::kit::account::SERVER_READ;
use crate::kit::view::View;
use crate::kit::words::{span, span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{ClusterProblem, DescribeClusterRequest, OtherSite, Sites};

use super::{short, state};

pub(super) fn shown(view: &View, sites: &Sites) -> Html {
    let guard = span_text(span(sites.guard.as_ref()));
    html! {
        p {
            "Generation " (sites.generation)
            @if let Some(changed) = time(sites.change_time.as_ref()) { ", last changed " (super::at(view.when(changed))) } ". "
            @match sites.guard {
                None => { b { "No guard:" } " after a take-over, both sites work until this one reads the other's database." },
                Some(_) if sites.is_guard_paused => { b { "The guard of " (guard) " is paused" } " until the other site follows." },
                Some(_) => { b { "Guard of " (guard) ":" } " this site stops if the other one gets no commit for so long." },
            }
            @if sites.other.is_none() { " This node has no " code { "--other-site" } ", so it does not know the lag." }
        }
        table.cards {
            thead { tr { th { "Site" } th { "State" } th { "Replication lag" } } }
            tbody {
                tr { td.all.id { (sites.active_site) } td { (state("is-ok", "s-ok", "Active")) } td {} }
                @if let Some(other) = &sites.other { (row(view, other)) }
            }
        }
    }
}

fn row(view: &View, other: &OtherSite) -> Html {
    html! {
        tr {
            td.all { @if other.name.is_empty() { "The other site" } @else { span.id { (other.name) } } }
            td {
                @if let Some(since) = time(other.unreachable_time.as_ref()) {
                    (state("is-warn", "s-stuck", &format!("Unreachable since {}", view.when(since))))
                } @else if other.is_standby {
                    (state("is-off", "s-wait", "Follows"))
                } @else {
                    (state("is-warn", "s-stuck", "Not a standby"))
                }
            }
            td data-l="Replication lag" { (short(span(other.lag.as_ref()))) }
        }
    }
}

/// For the overview. None for a visitor who may not read the server's state.
pub(crate) async fn problems(view: &View) -> Vec<ClusterProblem> {
    if !view.may(SERVER_READ) {
        return Vec::new();
    }
    view.call(DescribeClusterRequest { sites_only: true }).await.unwrap_or_default().problems
}
