//! Asks before a shorter retention removes runs that have already closed, and lets the visitor undo one that waits.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, hidden};
use crate::kit::component::problem::advice;
use crate::kit::view::View;
use crate::kit::words::{counted, span, span_text};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{
    DescribeStorageRequest, DescribeStorageResponse, EndGracePeriodRequest, StorageKind,
};

use crate::frame::{MenuItem, Page};

/// The field with the retention that the visitor has confirmed.
const CONFIRMED: &str = "confirmed";

/// `None` if the visitor has confirmed this retention, or if it cannot remove anything now.
pub(super) async fn question(
    view: &View,
    typed: &Typed,
    retention: proto::Duration,
    is_archived: bool,
) -> Result<Option<Response>, Failure> {
    if typed.get(CONFIRMED) == typed.get("retention") {
        return Ok(None);
    }
    let request = DescribeStorageRequest {
        namespace: view.namespace.clone(),
        accept_old: true,
        retention: Some(retention),
        ..Default::default()
    };
    let report = view.call(request).await?;
    let mut kinds = report.namespaces.iter().flat_map(|usage| &usage.kinds);
    let has_events = kinds.any(|it| it.kind() == StorageKind::Events && it.count > 0);
    if report.expired_runs == 0 && !has_events {
        return Ok(None);
    }
    let (runs, retention) =
        (counted(report.expired_runs, "closed run"), span_text(span(Some(&retention))));
    let (is_archived, back) = (is_archived && report.has_cold_store, view.link(["settings"]));
    let grace = Some(span(report.grace_period.as_ref())).filter(|grace| !grace.is_zero());
    let when = grace.map_or("at once".to_owned(), |grace| format!("in {}", span_text(grace)));
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } " / " a.id href=(back) { (view.namespace) } }
        h1 { "Keep closed runs for only " (retention) "?" }
        div.cols.main {
            form.box.flow method="post" action=(back) {
                p.note.is-bad role="alert" {
                    b { "This removes " (runs) " " (when) "." } " "
                    @if report.expired_runs == 0 {}
                    @else if is_archived { "They go to the archive. Lists and pages no longer show them." }
                    @else { "Their histories are deleted." }
                    @if has_events { " Events that are older than " (retention) " are deleted." }
                    @if grace.is_some() { " Until then, you can undo the change." } @else { " This cannot be undone." }
                }
                p { "The retention also applies to runs that have already closed: workflows, activities and function runs. Nothing has been changed yet." }
                (typed.hidden(&["description", "owner", "retention", "archival"]))
                (hidden([(CONFIRMED, typed.get("retention"))]))
                (buttons("kill", &format!("Save, and remove {runs} {when}"), &back))
            }
        }
    };
    Ok(Some(
        Page::new(
            MenuItem::Namespaces,
            format!("Shorten the retention of {}?", view.namespace),
            main,
        )
        .show(view)
        .await,
    ))
}

/// Says that a shorter retention waits. `report` is that of the namespace.
pub(super) fn notice(view: &View, report: &DescribeStorageResponse) -> Html {
    html! {
        @for waiting in &report.problems {
            section.why.is-warn id="grace-period" {
                p.why-say { b { (waiting.summary) } }
                p.why-more { (advice(waiting)) }
                form.why-more method="post" action=(view.link(["settings", "undo-retention"])) {
                    button.btn.go { "Undo, and keep them" }
                }
            }
        }
    }
}

pub(super) async fn undo(view: View) -> Result<Response, Failure> {
    view.call(EndGracePeriodRequest { namespace: view.namespace.clone(), ..Default::default() })
        .await?;
    Ok(Redirect::to(&view.link(["settings"])).into_response())
}
