//! The settings of a namespace, and its deletion.

use std::time::Duration;

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons, span_field};
use crate::kit::listing::count;
use crate::kit::view::View;
use crate::kit::words::{counted, number, span};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::DescribeStorageRequest;
use proto::temporal::api::enums::v1::ArchivalState;
use proto::temporal::api::namespace::v1::{NamespaceConfig, UpdateNamespaceInfo};
use proto::temporal::api::operatorservice::v1::DeleteNamespaceRequest;
use proto::temporal::api::workflowservice::v1::{
    CountSchedulesRequest, DescribeNamespaceRequest, DescribeNamespaceResponse,
    UpdateNamespaceRequest,
};

use super::{RETENTION, attributes};
use crate::frame::{MenuItem, Page};

/// How long the namespace keeps closed workflows.
pub(crate) async fn retention(view: &View) -> Result<Duration, Failure> {
    let config = describe(view).await?.config.unwrap_or_default();
    Ok(span(config.workflow_execution_retention_ttl.as_ref()))
}

async fn describe(view: &View) -> Result<DescribeNamespaceResponse, Failure> {
    let request =
        DescribeNamespaceRequest { namespace: view.namespace.clone(), ..Default::default() };
    view.call(request).await
}

/// Whether the namespace asks for its runs to be archived.
pub(crate) fn is_archived(config: &NamespaceConfig) -> bool {
    [config.history_archival_state(), config.visibility_archival_state()]
        .contains(&ArchivalState::Enabled)
}

/// [`is_archived`] for a hint, which a page can do without.
pub(crate) async fn has_archival(view: &View) -> bool {
    describe(view).await.is_ok_and(|described| is_archived(&described.config.unwrap_or_default()))
}

pub(super) async fn show(view: View) -> Result<Response, Failure> {
    let described = describe(&view).await?;
    let (info, config) =
        (described.namespace_info.unwrap_or_default(), described.config.unwrap_or_default());
    let typed = Typed::new([
        ("description", info.description),
        ("owner", info.owner_email),
        ("retention", span_field(config.workflow_execution_retention_ttl.as_ref())),
        ("archival", if is_archived(&config) { "on" } else { "off" }.to_owned()),
    ]);
    page(&view, &typed).await
}

pub(super) async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (retention, before) =
        (typed.span("retention"), describe(&view).await?.config.unwrap_or_default());
    let archival = match (typed.get("archival"), is_archived(&before)) {
        ("on", false) => ArchivalState::Enabled,
        ("off", true) => ArchivalState::Disabled,
        _ => ArchivalState::Unspecified,
    };
    let is_shorter = |new: &proto::Duration| {
        span(Some(new)) < span(before.workflow_execution_retention_ttl.as_ref())
    };
    let is_archived =
        if typed.has("archival") { typed.get("archival") == "on" } else { is_archived(&before) };
    if let Some(shorter) = retention.filter(is_shorter)
        && let Some(question) =
            super::retention::question(&view, &typed, shorter, is_archived).await?
    {
        return Ok(question);
    }
    let request = UpdateNamespaceRequest {
        namespace: view.namespace.clone(),
        update_info: Some(UpdateNamespaceInfo {
            description: typed.get("description").to_owned(),
            owner_email: typed.get("owner").to_owned(),
            ..UpdateNamespaceInfo::default()
        }),
        config: Some(NamespaceConfig {
            workflow_execution_retention_ttl: retention,
            history_archival_state: archival.into(),
            visibility_archival_state: archival.into(),
            ..NamespaceConfig::default()
        }),
        ..UpdateNamespaceRequest::default()
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(&view.link(["settings"])).into_response()),
        None => page(&view, &typed).await,
    }
}

/// Without a cold store, there is nothing to choose, unless the namespace still asks for an archive.
fn archival(typed: &Typed, has_cold_store: bool) -> Html {
    let help = match has_cold_store {
        true => {
            "The archive is in the cold store. Deleting a workflow does not remove it from there."
        }
        false => "The server has no cold store, so it archives nothing.",
    };
    let options = [("off", "Delete them"), ("on", "Keep them in the archive")];
    html! {
        @if has_cold_store || typed.get("archival") == "on" { (typed.choice("archival", "After that time", options, help)) }
        @else { p.soft { (help) } }
    }
}

async fn page(view: &View, typed: &Typed) -> Result<Response, Failure> {
    let request = DescribeStorageRequest {
        namespace: view.namespace.clone(),
        accept_old: true,
        ..Default::default()
    };
    let (attributes, report) =
        (attributes::list(view).await?, view.call(request).await.unwrap_or_default());
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } }
        div.row {
            h1 { span.id { (view.namespace) } }
            span.row.end { a.btn.kill href=(view.link(["settings", "delete"])) { "Delete…" } }
        }
        (typed.problem())
        (super::retention::notice(view, &report))
        div.cols {
            form.box.flow method="post" {
                h2 { "Settings" }
                (typed.text("description", "Description", "An empty field keeps the old text."))
                (typed.text("owner", "Owner", "An empty field keeps the old text."))
                (typed.text("retention", "Keep closed workflows for", RETENTION))
                (archival(typed, report.has_cold_store))
                (buttons("", "Save", "/namespaces"))
            }
            section { (attributes::table(view, &attributes)) }
        }
    };
    let title = format!("{}, settings", view.namespace);
    Ok(Page::new(MenuItem::Namespaces, title, main).show(view).await)
}

/// A link must not type the confirmation for the visitor.
pub(super) async fn ask(view: View) -> Result<Response, Failure> {
    confirmation(view, Typed::default()).await
}

async fn confirmation(view: View, typed: Typed) -> Result<Response, Failure> {
    let view = &view;
    describe(view).await?;
    let running = count(view, "ExecutionStatus = 'Running'").await?;
    let all = count(view, "").await?;
    let request = CountSchedulesRequest { namespace: view.namespace.clone(), query: String::new() };
    let schedules = view.call(request).await?.count;
    let back = view.link(["settings"]);
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } " / " a.id href=(back) { (view.namespace) } }
        h1 { "Delete the namespace " span.id { (view.namespace) } "?" }
        p.note.is-bad {
            b { "Everything in it is deleted, including running workflows, jobs, functions and streams." }
            " They stop at once and cannot clean up. This cannot be undone."
        }
        (typed.problem())
        div.cols.main {
            section {
                div.head { h2 { "What this affects" } " " span.soft { "nothing has been changed yet" } }
                dl.list {
                    dt { "Running" } dd { b { (counted(running, "workflow")) } }
                    dt { "Closed" } dd { (number(all - running)) }
                    dt { "Schedules" } dd { (number(schedules)) }
                }
            }
            form.box.flow method="post" {
                (typed.text("name", format!("Type {} to confirm", view.namespace), ""))
                (buttons("kill", "Delete the namespace", &back))
            }
        }
    };
    Ok(Page::new(MenuItem::Namespaces, format!("Delete {}?", view.namespace), main)
        .show(view)
        .await)
}

pub(super) async fn delete(view: View, mut typed: Typed) -> Result<Response, Failure> {
    if typed.raw("name") != view.namespace {
        typed.wrong("name", "This is not the name of the namespace. Nothing was deleted.");
        return confirmation(view, typed).await;
    }
    let request =
        DeleteNamespaceRequest { namespace: view.namespace.clone(), ..Default::default() };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to("/namespaces").into_response()),
        None => confirmation(view, typed).await,
    }
}
