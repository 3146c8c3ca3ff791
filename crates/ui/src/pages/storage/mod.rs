//! Storage: when is the disk full, what takes the room, and does the cold store work?
//!
//! A visitor with a role in only one namespace sees what that namespace has.

mod cold_store;
mod growth;
mod usage;

use crate::kit::account::{READ, SERVER_READ};
use crate::kit::api::Failure;
use crate::kit::component::failed_call::full_stop;
use crate::kit::component::problem::advice;
use crate::kit::component::{icon, runbook};
use crate::kit::view::{View, segment};
use crate::kit::words::size;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{ClusterProblem, DescribeStorageRequest, DescribeStorageResponse};
use proto::temporal::api::workflowservice::v1::DescribeNamespaceRequest;
use runbooks::Runbook;

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new().page("/storage", SERVER_READ, show).page(
        "/namespaces/{namespace}/storage",
        READ,
        show,
    )
}

async fn show(view: View) -> Result<Response, Failure> {
    let namespace = view.namespace.clone();
    let config = view
        .call(DescribeNamespaceRequest { namespace: namespace.clone(), ..Default::default() })
        .await?
        .config;
    let is_whole = view.may(SERVER_READ);
    let request = DescribeStorageRequest {
        namespace: if is_whole { String::new() } else { namespace },
        accept_old: view.is_refresh(),
        ..Default::default()
    };
    let report = view.call(request).await?;
    let main = html! {
        h1 { "Storage" }
        div id="storage" data-live {
            @for it in &report.problems { (problem(it)) }
            @if is_whole && report.problems.is_empty() && report.error.is_empty() { (growth::outlook(&report)) }
            (incomplete(&report))
            (growth::section(&view, &report))
            div.cols {
                (usage::of_namespace(&view, &report, &config.unwrap_or_default()))
                @if is_whole { (usage::of_all(&view, &report)) }
            }
            @if is_whole { (cold_store::section(&view, &report)) }
        }
    };
    let title = if report.problems.is_empty() { "Storage" } else { "Needs attention: storage" };
    Ok(Page::new(MenuItem::Storage, title, main).show(&view).await)
}

/// For the overview, which is useful without them.
pub(crate) async fn problems(view: &View) -> Vec<ClusterProblem> {
    if !view.may(SERVER_READ) {
        return Vec::new();
    }
    let report = view.call(DescribeStorageRequest { skip_namespaces: true, ..Default::default() });
    view.in_time(report).await.and_then(Result::ok).unwrap_or_default().problems
}

fn problem(problem: &ClusterProblem) -> Html {
    let (class, shape) =
        if problem.is_critical { ("is-bad", "s-bad") } else { ("is-warn", "s-stuck") };
    html! {
        section class={ "why " (class) } {
            p.why-say { (icon(shape)) b { (problem.summary) } }
            p.why-more { (advice(problem)) }
            // That of the audit log has no subject.
            @if problem.reason == "RetentionShortened" && !problem.subject.is_empty() {
                p.why-more { a.btn href={ "/namespaces/" (segment(&problem.subject)) "/settings" } { "Undo…" } }
            }
            (runbook(Runbook::for_storage(problem)))
        }
    }
}

fn incomplete(report: &DescribeStorageResponse) -> Html {
    html! {
        @if !report.error.is_empty() {
            p.note.is-warn role="status" { "Some figures are missing or old: " (full_stop(&report.error)) }
        }
    }
}

fn bytes(count: i64) -> String {
    size(count.unsigned_abs())
}
