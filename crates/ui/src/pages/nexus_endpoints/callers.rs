//! Which namespaces may call a Nexus endpoint.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::role::scope;
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{GetEndpointCallersRequest, SetEndpointCallersRequest};

use super::{LIST, read};
use crate::frame::{MenuItem, Page};

async fn callers(view: &View, endpoint: &str) -> Result<Vec<String>, Failure> {
    let request = GetEndpointCallersRequest { endpoint: endpoint.to_owned() };
    Ok(view.call(request).await?.namespaces)
}

/// The callers, for the list of endpoints. `address` is the endpoint's page.
pub(super) async fn cell(view: &View, endpoint: &str, address: &str) -> Html {
    let Ok(callers) = callers(view, endpoint).await else { return html! {} };
    html! {
        @if callers.is_empty() { span.soft { "no other namespace" } }
        @for (index, namespace) in callers.iter().enumerate() { @if index > 0 { ", " } (scope(namespace)) }
        " " a.btn.bare href={ (address) "/callers" } { "Choose…" }
    }
}

async fn name(view: &View) -> Result<String, Failure> {
    Ok(read(view).await?.spec.unwrap_or_default().name)
}

pub(super) async fn show(view: View) -> Result<Response, Failure> {
    let name = name(&view).await?;
    let typed = Typed::new([("namespaces", callers(&view, &name).await?.join("\n"))]);
    Ok(form(&view, &name, &typed).await)
}

pub(super) async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let name = name(&view).await?;
    let lines = typed.get("namespaces").lines().map(str::trim).filter(|line| !line.is_empty());
    let namespaces = lines.map(str::to_owned).collect();
    let request = SetEndpointCallersRequest { endpoint: name.clone(), namespaces };
    Ok(match typed.send(&view, request, Typed::refused).await {
        Some(_) => Redirect::to(LIST).into_response(),
        None => form(&view, &name, &typed).await,
    })
}

async fn form(view: &View, name: &str, typed: &Typed) -> Response {
    let main = html! {
        p.crumb { a href=(LIST) { "Nexus endpoints" } }
        h1 { "Who may call " span.id { (name) } "?" }
        p.note { "Workflows of these namespaces can start its operations, without a role in the namespace behind it." }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.area("namespaces", "Namespaces", 6, "One on each line. * means all."))
                (buttons("", "Save", LIST))
            }
        }
    };
    Page::new(MenuItem::NexusEndpoints, format!("Callers of {name}"), main).show(view).await
}
