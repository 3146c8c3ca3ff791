//! Asks before a shorter retention removes runs that have already closed.

use axum::response::Response;
use maud::html;
use proto::steadfast::api::v1::{DescribeStorageRequest, StorageKind};
use ui_kit::api::Failure;
use ui_kit::component::form::{Typed, buttons, hidden};
use ui_kit::view::View;
use ui_kit::words::{counted, span, span_text};

use crate::frame::{Page, Place};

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
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } " / " a.id href=(back) { (view.namespace) } }
        h1 { "Keep closed runs for only " (retention) "?" }
        div.cols.main {
            form.box.flow method="post" action=(back) {
                p.note.is-bad role="alert" {
                    b { "This removes " (runs) " at once." } " "
                    @if report.expired_runs == 0 {}
                    @else if is_archived { "They go to the archive. Lists and pages no longer show them." }
                    @else { "Their histories are deleted. This cannot be undone." }
                    @if has_events { " Events that are older than " (retention) " are deleted for good." }
                }
                p { "The retention also applies to runs that have already closed: workflows, activities and function runs. Nothing has been changed yet." }
                (typed.hidden(&["description", "owner", "retention", "archival"]))
                (hidden([(CONFIRMED, typed.get("retention"))]))
                (buttons("kill", &format!("Save, and remove {runs}"), &back))
            }
        }
    };
    Ok(Some(
        Page::new(Place::Namespaces, format!("Shorten the retention of {}?", view.namespace), main)
            .show(view)
            .await,
    ))
}
