//! Namespaces: which there are, how long they keep closed workflows, and their search attributes.

pub(crate) mod attributes;
mod retention;
pub(crate) mod settings;

use crate::kit::account::{ADMIN, Need, READ, SERVER_ADMIN};
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::name;
use crate::kit::listing::{from_hex, next_page};
use crate::kit::view::{View, segment};
use crate::kit::words::{span, span_text};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::enums::v1::NamespaceState;
use proto::temporal::api::workflowservice::v1::{
    DescribeNamespaceResponse, ListNamespacesRequest, RegisterNamespaceRequest,
};

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

const PAGE_SIZE: i32 = 100;
const RETENTION: &str = "A shorter retention also applies to workflows that have already closed, after a grace period. Running ones are always kept.";

pub(crate) fn routes() -> Routes {
    let settings = "/namespaces/{namespace}/settings";
    Routes::new()
        .page("/namespaces", Need::SignedIn, list)
        .form("/new-namespace", SERVER_ADMIN, new, register)
        .page(settings, READ, settings::show)
        .action(settings, ADMIN, settings::save)
        .action(&format!("{settings}/undo-retention"), ADMIN, retention::undo)
        .form(&format!("{settings}/delete"), ADMIN, settings::ask, settings::delete)
        .form(&format!("{settings}/add-attribute"), ADMIN, attributes::new, attributes::add)
        .form(&format!("{settings}/remove-attribute"), ADMIN, attributes::ask, attributes::remove)
}

async fn list(view: View, typed: Typed) -> Result<Response, Failure> {
    let request = ListNamespacesRequest {
        page_size: PAGE_SIZE,
        next_page_token: from_hex(typed.get("page")),
        ..ListNamespacesRequest::default()
    };
    let listed = view.call(request).await?;
    let main = html! {
        div.row { h1 { "Namespaces" } span.row.end { a.btn href="/new-namespace" { "New namespace…" } } }
        table.cards {
            thead { tr { th { "Namespace" } th { "Description" } th { "Owner" } th.r { "Retention" } th { span.sr { "Action" } } } }
            tbody { @for namespace in &listed.namespaces { (line(&view, namespace)) } }
        }
        (next_page("/namespaces", &listed.next_page_token, PAGE_SIZE))
    };
    Ok(Page::new(MenuItem::Namespaces, "Namespaces", main).show(&view).await)
}

fn line(view: &View, namespace: &DescribeNamespaceResponse) -> Html {
    let info = namespace.namespace_info.clone().unwrap_or_default();
    let retention = namespace
        .config
        .as_ref()
        .and_then(|config| config.workflow_execution_retention_ttl.as_ref());
    let path = format!("/namespaces/{}", segment(&info.name));
    html! {
        tr {
            td.all {
                a.id href=(path) { b { (info.name) } }
                @if info.name == view.namespace { " " span.soft { "open now" } }
                @if info.state() == NamespaceState::Deprecated { " " span.soft { "deprecated" } }
            }
            td.all { (name::shown(&info.description, 1000)) }
            td { (name::shown(&info.owner_email, 1000)) }
            td.r data-l="keeps closed workflows" { (span_text(span(retention))) }
            td.r { a.btn href={ (path) "/settings" } { "Settings…" } }
        }
    }
}

async fn register(view: View, mut typed: Typed) -> Response {
    let namespace = typed.required("name");
    let retention = typed.span("retention");
    let request = RegisterNamespaceRequest {
        namespace: namespace.clone(),
        description: typed.get("description").to_owned(),
        owner_email: typed.get("owner").to_owned(),
        workflow_execution_retention_period: retention,
        ..RegisterNamespaceRequest::default()
    };
    let refused = |typed: &mut Typed, failure: &Failure| match failure.code {
        Failure::ALREADY_EXISTS => typed.wrong("name", "There is a namespace with this name."),
        _ => typed.refused(failure),
    };
    match typed.send(&view, request, refused).await {
        Some(_) => Redirect::to(&format!("/namespaces/{}", segment(&namespace))).into_response(),
        None => new(view, typed).await,
    }
}

async fn new(view: View, mut typed: Typed) -> Response {
    typed.preset("retention", "3 days");
    let main = html! {
        p.crumb { a href="/namespaces" { "Namespaces" } }
        h1 { "New namespace" }
        p.note { "Workflows of one namespace do not see those of another one. Their ids may be the same." }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.text("name", "Name", "It cannot be changed later."))
                (typed.text("description", "Description", ""))
                (typed.text("owner", "Owner", "An email address, for example."))
                (typed.text("retention", "Keep closed workflows for", RETENTION))
                (buttons("", "Create", "/namespaces"))
            }
        }
    };
    Page::new(MenuItem::Namespaces, "New namespace", main).show(&view).await
}
