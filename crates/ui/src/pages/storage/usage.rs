//! What takes the room: in one namespace by kind, and in the whole server by namespace.

use std::cmp::Reverse;

use crate::kit::component::chart::bar;
use crate::kit::view::{View, segment};
use crate::kit::words::{counted, number, span, span_text, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    DescribeStorageResponse, KindUsage, NamespaceUsage, PackPurpose, StorageKind,
};
use proto::temporal::api::namespace::v1::NamespaceConfig;

use super::bytes;
use crate::pages::namespaces::settings::is_archived;

/// The others are one row.
const NAMESPACES_MAX: usize = 20;

pub(super) fn of_namespace(
    view: &View,
    report: &DescribeStorageResponse,
    config: &NamespaceConfig,
) -> Html {
    let usage = report.namespaces.iter().find(|usage| usage.namespace == view.namespace);
    let NamespaceUsage { mut kinds, packs, database_bytes, .. } =
        usage.cloned().unwrap_or_default();
    kinds.sort_by_key(|kind| Reverse(kind.bytes));
    let retention = span_text(span(config.workflow_execution_retention_ttl.as_ref()));
    html! {
        section.flow id="kinds" {
            div.head { h2 { "In " span.id { (view.namespace) } } (measured(view, report)) }
            @if !kinds.is_empty() {
                table {
                    thead { tr { th { "Kind" } th.r { "Number" } th.r { "In the database" } } }
                    tbody { @for kind in &kinds { (row(view, kind, database_bytes)) } }
                }
            } @else if report.measure_time.is_some() {
                p.soft { "This namespace has no data." }
            }
            @for it in &packs {
                p { (purpose(it.purpose())) ": " b { (bytes(it.bytes)) } " in each bucket, with " (counted(it.runs, "run")) "." }
            }
            p.soft {
                (fate(is_archived(config), report.has_cold_store, &retention))
                " " a href=(view.link(["settings"])) { "Settings" }
            }
        }
    }
}

/// What becomes of closed runs at the end of their retention.
fn fate(is_archived: bool, has_cold_store: bool, retention: &str) -> String {
    match (is_archived, has_cold_store) {
        (false, _) => format!("Closed runs are deleted after {retention}."),
        (true, true) => format!("Closed runs are only in the archive after {retention}."),
        (true, false) => format!(
            "Closed runs stay beyond their retention of {retention}, because archival is on and the server has no cold store."
        ),
    }
}

fn measured(view: &View, report: &DescribeStorageResponse) -> Html {
    html! {
        " " span.soft {
            @match time(report.measure_time.as_ref()) {
                Some(time) => { "as of " (view.when(time)) },
                None => "the server is still measuring",
            }
        }
    }
}

fn row(view: &View, usage: &KindUsage, all: i64) -> Html {
    let (name, page) = match usage.kind() {
        StorageKind::OpenWorkflows => ("Open workflows", Some("workflows")),
        StorageKind::ClosedWorkflows => ("Closed workflows", Some("workflows")),
        StorageKind::Activities => ("Activities", Some("activities")),
        StorageKind::Jobs => ("Jobs", Some("job-queues")),
        StorageKind::FunctionRuns => ("Function runs", Some("functions")),
        StorageKind::Events => ("Events", Some("events")),
        StorageKind::Schedules => ("Schedules", Some("schedules")),
        StorageKind::Other | StorageKind::Unspecified => {
            ("Bulk actions and Nexus operations", None)
        }
        StorageKind::Streams => ("Streams", None),
        StorageKind::AuditLog => ("Audit log", None),
    };
    let is_sampled = matches!(usage.kind(), StorageKind::Events | StorageKind::AuditLog);
    html! {
        tr {
            td { @if let Some(page) = page { a href=(view.link([page])) { (name) } } @else { (name) } }
            td.r.nw { (about(usage.is_estimate && is_sampled)) (number(usage.count)) }
            (share(usage.bytes, all, usage.is_estimate))
        }
    }
}

fn about(is_estimate: bool) -> Html {
    html! { @if is_estimate { span.soft title="An estimate from a sample" { "about " } } }
}

fn share(part: i64, all: i64, is_estimate: bool) -> Html {
    html! { td.r.nw { (about(is_estimate)) (bytes(part)) span.wideonly { " " (bar(part as f64, all as f64)) } } }
}

pub(super) fn purpose(purpose: PackPurpose) -> &'static str {
    match purpose {
        PackPurpose::ColdRuns | PackPurpose::Unspecified => "Cold histories",
        PackPurpose::Archive => "Archive",
        PackPurpose::Retired => "Kept for backups",
    }
}

pub(super) fn of_all(view: &View, report: &DescribeStorageResponse) -> Html {
    let all = report.namespaces.iter().map(|usage| usage.database_bytes).sum();
    let (shown, rest) = report.namespaces.split_at(report.namespaces.len().min(NAMESPACES_MAX));
    let sums = |usages: &[NamespaceUsage]| {
        let is_estimate = usages.iter().flat_map(|usage| &usage.kinds).any(|kind| kind.is_estimate);
        let in_buckets: i64 =
            usages.iter().flat_map(|usage| &usage.packs).map(|packs| packs.bytes).sum();
        html! {
            @if report.has_cold_store { td.r.nw { @if in_buckets > 0 { (bytes(in_buckets)) } } }
            (share(usages.iter().map(|usage| usage.database_bytes).sum(), all, is_estimate))
        }
    };
    html! {
        @if !shown.is_empty() {
            section id="namespaces" {
                h2.head { "All namespaces" }
                table {
                    thead { tr { th { "Namespace" } @if report.has_cold_store { th.r { "In each bucket" } } th.r { "In the database" } } }
                    tbody {
                        @for usage in shown { tr { td { (name(view, &usage.namespace)) } (sums(std::slice::from_ref(usage))) } }
                        @if !rest.is_empty() { tr { td.soft { (rest.len()) " more" } (sums(rest)) } }
                    }
                }
            }
        }
    }
}

fn name(view: &View, namespace: &str) -> Html {
    html! {
        @if namespace.is_empty() { span.soft { "The server's own, and deleted namespaces" } }
        @else if namespace == view.namespace { b.id { (namespace) } }
        @else { a.id href={ "/namespaces/" (segment(namespace)) "/storage" } { (namespace) } }
    }
}

#[cfg(test)]
mod tests {
    use super::fate;

    #[test]
    fn runs_that_wait_for_an_archive_are_not_called_deleted() {
        assert!(fate(false, false, "3 days").contains("deleted after 3 days"));
        assert!(fate(true, true, "3 days").contains("in the archive after 3 days"));
        assert!(fate(true, false, "3 days").contains("stay beyond their retention"));
    }
}
