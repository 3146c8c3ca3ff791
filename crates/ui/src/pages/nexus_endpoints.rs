//! Nexus endpoints: names under which workflows call other teams or other systems.

mod callers;

use crate::kit::account::SERVER_ADMIN;
use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::component::{name, none, payload};
use crate::kit::listing::{from_hex, next_page};
use crate::kit::view::{View, segment};
use crate::kit::words::time;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::nexus::v1::endpoint_target::{External, Variant, Worker};
use proto::temporal::api::nexus::v1::{Endpoint, EndpointSpec, EndpointTarget};
use proto::temporal::api::operatorservice::v1::{
    CreateNexusEndpointRequest, DeleteNexusEndpointRequest, GetNexusEndpointRequest,
    ListNexusEndpointsRequest, UpdateNexusEndpointRequest,
};

use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

const LIST: &str = "/nexus-endpoints";
const PAGE_SIZE: i32 = 100;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page(LIST, SERVER_ADMIN, list)
        // The address in Temporal's web UI.
        .page("/nexus", SERVER_ADMIN, || async { Redirect::to(LIST) })
        .form("/new-nexus-endpoint", SERVER_ADMIN, new, create)
        .form("/nexus-endpoints/{id}", SERVER_ADMIN, show, save)
        .form("/nexus-endpoints/{id}/delete", SERVER_ADMIN, ask, delete)
        .form("/nexus-endpoints/{id}/callers", SERVER_ADMIN, callers::show, callers::save)
}

fn address(endpoint: &Endpoint) -> String {
    format!("{LIST}/{}", segment(&endpoint.id))
}

async fn list(view: View, typed: Typed) -> Result<Response, Failure> {
    let request = ListNexusEndpointsRequest {
        page_size: PAGE_SIZE,
        next_page_token: from_hex(typed.get("page")),
        ..ListNexusEndpointsRequest::default()
    };
    let listed = view.call(request).await?;
    let main = html! {
        div.row {
            h1 { "Nexus endpoints" }
            span.row.end { a.btn href="/new-nexus-endpoint" { "New endpoint…" } }
        }
        @if listed.endpoints.is_empty() {
            (none("No endpoints yet", &html! {
                "An endpoint is a name under which workflows call operations of another namespace or another system. "
                a href="/new-nexus-endpoint" { "Create one" }
            }))
        } @else {
            table.cards {
                thead { tr { th { "Endpoint" } th { "Target" } @if view.sign_in().is_some() { th { "May be called from" } } th { "Description" } th { "Changed" } th { span.sr { "Action" } } } }
                tbody {
                    @for endpoint in &listed.endpoints {
                        @let spec = endpoint.spec.clone().unwrap_or_default();
                        @let changed = endpoint.last_modified_time.as_ref().or(endpoint.created_time.as_ref());
                        tr {
                            td.all { a.id href=(address(endpoint)) { b { (spec.name) } } }
                            td.all { (target(&spec)) }
                            @if view.sign_in().is_some() {
                                td.all data-l="may be called from" { (callers::cell(&view, &spec.name, &address(endpoint)).await) }
                            }
                            td.all { (name::shown(&description(&spec), 1000)) }
                            td.nw { @if let Some(at) = time(changed) { (view.when(at)) } }
                            td.r { a.btn href=(address(endpoint)) { "Change…" } }
                        }
                    }
                }
            }
        }
        (next_page(LIST, &listed.next_page_token, PAGE_SIZE))
    };
    Ok(Page::new(MenuItem::NexusEndpoints, "Nexus endpoints", main).show(&view).await)
}

fn target(spec: &EndpointSpec) -> Html {
    let target = spec.target.as_ref().and_then(|target| target.variant.as_ref());
    html! {
        @match target {
            Some(Variant::Worker(worker)) => {
                "the task queue "
                a href={ "/namespaces/" (segment(&worker.namespace)) "/task-queues/" (segment(&worker.task_queue)) } {
                    (name::shown(&worker.task_queue, 1000))
                }
                " in " a href={ "/namespaces/" (segment(&worker.namespace)) } { (worker.namespace) }
            },
            Some(Variant::External(external)) => code { (external.url) },
            None => {},
        }
    }
}

/// The description as text. Clients store it as JSON.
fn description(spec: &EndpointSpec) -> String {
    let data = spec.description.as_ref().map(|payload| &payload.data[..]).unwrap_or_default();
    let text = serde_json::from_slice::<String>(data);
    text.unwrap_or_else(|_| String::from_utf8_lossy(data).into_owned())
}

async fn new(view: View) -> Response {
    let typed =
        Typed::new([("target", "worker".to_owned()), ("namespace", view.namespace.clone())]);
    form(&view, None, &typed).await
}

async fn create(view: View, mut typed: Typed) -> Response {
    let Some(spec) = spec(&mut typed) else { return form(&view, None, &typed).await };
    match typed.send(&view, CreateNexusEndpointRequest { spec: Some(spec) }, refused).await {
        Some(_) => Redirect::to(LIST).into_response(),
        None => form(&view, None, &typed).await,
    }
}

fn refused(typed: &mut Typed, failure: &Failure) {
    match failure.code {
        Failure::ALREADY_EXISTS => typed.wrong("name", "There is an endpoint with this name."),
        Failure::INVALID_ARGUMENT if failure.message.contains("name") => {
            typed.wrong("name", &failure.message[..])
        }
        _ => typed.refused(failure),
    }
}

fn spec(typed: &mut Typed) -> Option<EndpointSpec> {
    let name = typed.required("name");
    let variant = if typed.get("target") == "external" {
        Variant::External(External { url: typed.required("url") })
    } else {
        let (namespace, task_queue) = (typed.required("namespace"), typed.required("queue"));
        Variant::Worker(Worker { namespace, task_queue })
    };
    let description = typed.get("description");
    let description = (!description.is_empty())
        .then(|| payload::json(serde_json::Value::from(description).to_string()));
    let target = Some(EndpointTarget { variant: Some(variant) });
    typed.is_fine().then_some(EndpointSpec { name, description, target })
}

async fn read(view: &View) -> Result<Endpoint, Failure> {
    let answer = view.call(GetNexusEndpointRequest { id: view.part(1) }).await?;
    Ok(answer.endpoint.unwrap_or_default())
}

async fn show(view: View) -> Result<Response, Failure> {
    let endpoint = read(&view).await?;
    let spec = endpoint.spec.clone().unwrap_or_default();
    let mut typed = Typed::new([
        ("name", spec.name.clone()),
        ("description", description(&spec)),
        ("version", endpoint.version.to_string()),
    ]);
    match spec.target.and_then(|target| target.variant) {
        Some(Variant::External(external)) => {
            typed.add("target", "external");
            typed.add("url", external.url);
        }
        Some(Variant::Worker(worker)) => {
            typed.add("target", "worker");
            typed.add("namespace", worker.namespace);
            typed.add("queue", worker.task_queue);
        }
        None => {}
    }
    Ok(form(&view, Some(&endpoint), &typed).await)
}

async fn save(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let endpoint = read(&view).await?;
    // The server refuses the change if somebody else has changed the endpoint since the page was opened.
    let version = typed.number("version").unwrap_or(endpoint.version);
    let Some(spec) = spec(&mut typed) else {
        return Ok(form(&view, Some(&endpoint), &typed).await);
    };
    let id = endpoint.id.clone();
    let request = UpdateNexusEndpointRequest { id, version, spec: Some(spec) };
    match typed.send(&view, request, refused).await {
        Some(_) => Ok(Redirect::to(LIST).into_response()),
        None => Ok(form(&view, Some(&endpoint), &typed).await),
    }
}

async fn form(view: &View, existing: Option<&Endpoint>, typed: &Typed) -> Response {
    let name = existing.and_then(|endpoint| endpoint.spec.as_ref()).map(|spec| &spec.name[..]);
    let title = name.map_or("New endpoint".to_owned(), |name| format!("Change {name}"));
    let targets = [("worker", "A task queue of this server"), ("external", "An external URL")];
    let main = html! {
        p.crumb { a href=(LIST) { "Nexus endpoints" } }
        div.row {
            h1 { (title) }
            @if let Some(endpoint) = existing {
                span.row.end { a.btn.kill href={ (address(endpoint)) "/delete" } { "Delete…" } }
            }
        }
        (typed.problem())
        div.cols.main {
            form.box.flow method="post" {
                (typed.text("name", "Name", "Workflows call it by this name: letters, digits and dashes."))
                (typed.text("description", "Description", ""))
                (typed.choice("target", "Target", targets, ""))
                (typed.text("namespace", "Namespace", "For a task queue."))
                (typed.text("queue", "Task queue", "Workers with Nexus services poll it."))
                (typed.text("url", "Address", "For an external URL, such as https://example.com/nexus."))
                @if existing.is_some() { input type="hidden" name="version" value=(typed.get("version")); }
                (buttons("", if existing.is_some() { "Save" } else { "Create" }, LIST))
            }
        }
    };
    Page::new(MenuItem::NexusEndpoints, title, main).show(view).await
}

async fn ask(view: View) -> Result<Response, Failure> {
    let endpoint = read(&view).await?;
    Ok(confirm(&view, &endpoint, &Typed::default()).await)
}

async fn confirm(view: &View, endpoint: &Endpoint, typed: &Typed) -> Response {
    let spec = endpoint.spec.clone().unwrap_or_default();
    let main = html! {
        p.crumb { a href=(LIST) { "Nexus endpoints" } }
        h1 { "Delete the endpoint " span.id { (spec.name) } "?" }
        p.note.is-bad { "Workflows that call it fail to do so until there is an endpoint with this name again." }
        (typed.problem())
        p { "It goes to " (target(&spec)) "." }
        form.row method="post" {
            input type="hidden" name="version" value=(endpoint.version);
            button.btn.go.kill { "Delete the endpoint" }
            a.btn href=(address(endpoint)) { "Back" }
        }
    };
    Page::new(MenuItem::NexusEndpoints, format!("Delete {}?", spec.name), main).show(view).await
}

async fn delete(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let endpoint = read(&view).await?;
    let version = typed.number("version").unwrap_or(endpoint.version);
    let request = DeleteNexusEndpointRequest { id: endpoint.id.clone(), version };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(Redirect::to(LIST).into_response()),
        None => Ok(confirm(&view, &endpoint, &typed).await),
    }
}
