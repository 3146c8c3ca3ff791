//! The buckets, the mover and the packs.

use std::time::Duration;

use crate::kit::component::chart::fine;
use crate::kit::component::coloured_icon;
use crate::kit::view::View;
use crate::kit::words::{counted, span, span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{ColdStore, ColdTrouble, DescribeStorageResponse, PackPurpose};

use super::bytes;
use super::usage::purpose;

/// The mover works in rounds, so it is always a little behind.
const UP_TO_DATE: Duration = Duration::from_secs(60);
const UNREADABLE_MAX: usize = 10;

pub(super) fn section(view: &View, report: &DescribeStorageResponse) -> Html {
    html! {
        section id="cold-store" {
            h2.head { "Cold store" }
            @if let Some(cold) = &report.cold_store {
                div.cols { (state(view, cold)) (packs(cold, report)) }
            } @else {
                p.soft { "There is none. With " code.nw { "--cold-store" } ", the histories of closed runs move to object storage. That needs SQLite or PostgreSQL." }
            }
        }
    }
}

fn state(view: &View, cold: &ColdStore) -> Html {
    html! {
        dl.list {
            @for bucket in &cold.buckets {
                dt { "Bucket" }
                dd {
                    code { (bucket.url) } br;
                    @if let Some(it) = &bucket.trouble { (trouble(view, it)) } @else { (fine("No errors")) }
                }
            }
            dt { "Mover" } dd { (mover(view, cold)) }
            @for pack in cold.unreadable_packs.iter().take(UNREADABLE_MAX) { dt { "Unreadable" } dd { (trouble(view, pack)) } }
        }
    }
}

fn mover(view: &View, cold: &ColdStore) -> Html {
    let (behind, after) = (span(cold.behind.as_ref()), span(cold.after.as_ref()));
    let can_move = cold.obstacle.is_none() && cold.buckets.iter().all(|it| it.trouble.is_none());
    html! {
        @if cold.is_recalling { b { "A recall is on." } " Histories come back into the database, and none leave it." }
        @else if cold.is_read_only { b { "Read-only." } " This server moves and deletes nothing." }
        @else {
            @if behind >= UP_TO_DATE { b { (span_text(behind)) " behind." } }
            @else if can_move { (fine("Up to date.")) }
            @else { b { "It waits." } }
            " A history moves " @if after.is_zero() { "as soon as" } @else { (span_text(after)) " after" } " its run has closed."
        }
        @if let Some(obstacle) = &cold.obstacle { br; (trouble(view, obstacle)) }
    }
}

fn trouble(view: &View, trouble: &ColdTrouble) -> Html {
    html! {
        (coloured_icon("s-stuck", "is-warn")) " " (trouble.text) " "
        span.soft {
            @if let Some(since) = time(trouble.since.as_ref()) { "since " (view.when(since)) }
            @if !trouble.node.is_empty() { ", on " (trouble.node) }
        }
    }
}

fn packs(cold: &ColdStore, report: &DescribeStorageResponse) -> Html {
    let sums = |wanted: PackPurpose| {
        let all = report
            .namespaces
            .iter()
            .flat_map(|usage| &usage.packs)
            .filter(|it| it.purpose() == wanted);
        all.fold([0; 3], |[packs, runs, size], it| {
            [packs + it.packs, runs + it.runs, size + it.bytes]
        })
    };
    html! {
        dl.list {
            @for it in [PackPurpose::ColdRuns, PackPurpose::Archive, PackPurpose::Retired] {
                @let [packs, runs, size] = sums(it);
                dt { (purpose(it)) }
                dd {
                    @if packs == 0 { span.soft { "none" } }
                    @else {
                        (bytes(size)) ": " (counted(runs, "run")) " in " (counted(packs, "pack"))
                        @if it == PackPurpose::Retired { ", for " (span_text(span(cold.keep.as_ref()))) }
                    }
                }
            }
        }
    }
}
