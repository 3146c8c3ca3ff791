//! A call that failed, or an address without a page: what happened, whether anything was changed, and what to do next.

use crate::kit::account::{Need, SERVER_READ};
use crate::kit::api::{FailedCalls, Failure, Server};
use crate::kit::component::failed_call::{
    Kind, is_harmless, kind, kind_of, names_the_cold_store, names_the_store,
};
use crate::kit::component::{coloured_icon, icon, runbook};
use crate::kit::view::{View, segment};
use crate::kit::words::{size, time};
use axum::RequestExt;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use proto::steadfast::api::v1::{DescribeServerRequest, DescribeServerResponse};
use proto::temporal::api::workflowservice::v1::{DescribeNamespaceRequest, ListNamespacesRequest};
use runbooks::Runbook;
use text::mistyped::similar;

use super::{refusal, sign_in};
use crate::frame::{MenuItem, Page};
use crate::routes::Lacks;

/// Shows failed calls as pages: what happened, that nothing was changed, and what to do.
pub(crate) async fn show_failures(
    State(server): State<Server>,
    mut request: Request,
    next: Next,
) -> Response {
    request.extensions_mut().insert(FailedCalls::default());
    let view = request.extract_parts_with_state::<View, _>(&server).await;
    let reads = request.method().is_safe();
    let response = next.run(request).await;
    if let (Some(Lacks(need)), Ok(view)) = (response.extensions().get().copied(), &view) {
        return refusal::lacks(view, need, reads, place(&view.address)).await;
    }
    let Some(failure) = response.extensions().get::<Failure>().cloned() else {
        return response;
    };
    let status = response.status();
    match view {
        // Somebody who has not signed in learns nothing about the server.
        Ok(view) if !view.may(Need::SignedIn) => {
            (status, sign_in::page(&view, "/", &failure.message)).into_response()
        }
        Ok(view) => {
            let page = page(&view, &failure, reads).await;
            (status, page.show(&view).await).into_response()
        }
        Err(never) => match never {},
    }
}

/// The page about a call that failed. `reads`: the address can be opened again.
async fn page(view: &View, failure: &Failure, reads: bool) -> Page {
    if failure.is_not_found()
        && let Some(page) = no_namespace(view).await
    {
        return page;
    }
    let method = view.failed_method(failure);
    if failure.code == Failure::PERMISSION_DENIED
        && method.is_some()
        && let Some(account) = view.account()
    {
        return refusal::by_server(view, account, failure, place(&view.address));
    }
    let harmless = is_harmless(failure, method);
    let refused = failure.code == Failure::PERMISSION_DENIED;
    let (class, shape) = if refused { ("is-off", "i-key") } else { ("is-bad", "s-bad") };
    let troubled = matches!(failure.code, Failure::UNAVAILABLE | Failure::RESOURCE_EXHAUSTED);
    // Without a check of the server, the page cannot tell why it is troubled.
    let troubled = troubled && !names_the_cold_store(failure) && view.may(SERVER_READ);
    let server = if troubled { view.call(DescribeServerRequest {}).await.ok() } else { None };
    let kind = if troubled { explained(failure, server.as_ref()) } else { kind_of(failure) };
    let main = html! {
        section class={ "why " (class) } {
            h2 { @if refused { "Not allowed" } @else { "This did not work" } }
            p.why-say {
                (icon(shape))
                span {
                    b { (kind.sentence) } " "
                    @if failure.code == Failure::DATA_LOSS { "This request has changed nothing." }
                    @else if harmless { "Nothing was changed or lost." }
                    @else { "It is not certain whether anything was changed: look before you repeat it." }
                }
            }
            div.why-cols {
                div {
                    h2.sr { "Details" }
                    h3 { "How we know" }
                    ul.know {
                        li { (coloured_icon(shape, class)) span { "The answer was: " code { (failure.message) } } }
                        @if let Some(server) = &server { (state(view, server)) }
                    }
                }
                div {
                    h3 { "What to do" }
                    ol.todo {
                        li {
                            span { (kind.next) }
                            span.row {
                                @if kind.may_repeat && reads { a.btn.go href=(view.address) { "Try again" } }
                                a.btn href=(view.link([])) { "Overview" }
                            }
                        }
                    }
                }
            }
            @if let Some(help) = help(failure, server.as_ref()) { (runbook(help)) }
        }
        details {
            summary.soft { "Details" }
            pre { (kind.code) " (" (failure.code) "): " (failure.message) "\n" (method.unwrap_or("")) " " (view.now) }
        }
    };
    Page::new(place(&view.address), format!("{} Error", kind.code), main)
}

/// What kind of failure it is, after a check of the server.
fn explained(failure: &Failure, server: Option<&DescribeServerResponse>) -> Kind {
    let kind = kind(failure.code);
    match server {
        Some(server) if failure.code == Failure::UNAVAILABLE && !server.fault.is_empty() => Kind {
            sentence: "The server runs, but it cannot store anything.",
            next: "Remove the cause, for example a full disk. The server then continues by itself.",
            ..kind
        },
        None if failure.code == Failure::UNAVAILABLE => Kind {
            sentence: "The server does not answer.",
            next: "Check that it runs, and look at its log. Then try again.",
            ..kind
        },
        _ => kind,
    }
}

/// The runbook for a failure that is the server's, and not the visitor's.
fn help(failure: &Failure, server: Option<&DescribeServerResponse>) -> Option<Runbook> {
    if names_the_cold_store(failure) {
        return Some(Runbook::ColdStore);
    }
    if names_the_store(&failure.message) || server.is_some_and(|server| !server.fault.is_empty()) {
        return Some(Runbook::FullDisk);
    }
    let is_servers = matches!(
        failure.code,
        Failure::UNAVAILABLE
            | Failure::RESOURCE_EXHAUSTED
            | Failure::DEADLINE_EXCEEDED
            | Failure::INTERNAL
    );
    is_servers.then_some(Runbook::SlowOrFailingServer)
}

/// The page for an address with a namespace that is not there.
async fn no_namespace(view: &View) -> Option<Page> {
    let request =
        DescribeNamespaceRequest { namespace: view.namespace.clone(), ..Default::default() };
    view.call(request).await.err().filter(Failure::is_not_found)?;
    let listed = view.call(ListNamespacesRequest::default()).await.unwrap_or_default().namespaces;
    let names: Vec<String> =
        listed.into_iter().filter_map(|namespace| Some(namespace.namespace_info?.name)).collect();
    let alike = similar(&view.namespace, names.iter().map(|name| &name[..]));
    let links =
        alike.into_iter().map(|name| (format!("/namespaces/{}", segment(name)), name.to_owned()));
    let main = html! {
        (missing("namespace", &view.namespace, &links.collect::<Vec<_>>()))
        p.row { a.btn href="/namespaces" { "Namespaces" } }
    };
    Some(Page::new(MenuItem::Namespaces, format!("No namespace {}", view.namespace), main))
}

/// What the server says about its store.
fn state(view: &View, server: &DescribeServerResponse) -> Html {
    let bytes = |count: i64| size(count.unsigned_abs());
    html! {
        @if !server.fault.is_empty() {
            li {
                (coloured_icon("s-bad", "is-bad"))
                span {
                    "It accepts no changes"
                    @if let Some(since) = time(server.fault_time.as_ref()) { " since " (view.when(since)) }
                    ": " code { (server.fault) }
                }
            }
        }
        @if server.disk_size > 0 {
            li {
                (coloured_icon("i-info", "is-off"))
                span {
                    (bytes(server.disk_free)) " of " (bytes(server.disk_size)) " are free on the disk that holds "
                    code { (server.database) }
                }
            }
        }
    }
}

/// Something that is not there: `what` with this id. `similar` has the addresses and names of things with similar ids.
pub(crate) async fn not_found(
    view: &View,
    what: &str,
    id: &str,
    similar: &[(String, String)],
) -> Response {
    let main = html! {
        (missing(what, id, similar))
        p.row { a.btn href=(view.link([])) { "Overview" } }
    };
    let page = Page::new(place(&view.address), format!("No {what} {id}"), main);
    (StatusCode::NOT_FOUND, page.show(view).await).into_response()
}

fn missing(what: &str, id: &str, similar: &[(String, String)]) -> Html {
    html! {
        div.none {
            b { "No " (what) " " span.id { (id) } }
            @if similar.is_empty() { "It may have been deleted, or it has another name." }
            @else {
                "Did you mean "
                @for (index, (address, name)) in similar.iter().enumerate() {
                    @if index > 0 { " or " }
                    a.id href=(address) { (name) }
                }
                "?"
            }
        }
    }
}

/// An address without a page.
pub(crate) async fn unknown(view: View) -> Response {
    let main = html! {
        div.none {
            b { "There is no page at this address" }
            code { (view.address) }
        }
        p.row { a.btn href=(view.link([])) { "Overview" } a.btn href=(view.link(["workflows"])) { "Workflows" } }
    };
    let page = Page::new(place(&view.address), "No such page", main);
    (StatusCode::NOT_FOUND, page.show(&view).await).into_response()
}

/// Where in the navigation an address belongs.
fn place(address: &str) -> MenuItem {
    let path = address.split('?').next().unwrap_or_default();
    let parts: Vec<&str> = path.split('/').skip(1).collect();
    match parts[..] {
        ["namespaces", _, "workflows", ..] => MenuItem::Workflows,
        ["namespaces", _, "activities", ..] => MenuItem::Activities,
        ["namespaces", _, "job-queues", ..] => MenuItem::JobQueues,
        ["namespaces", _, "events" | "event-rules", ..] => MenuItem::Events,
        ["namespaces", _, "functions" | "function-runs" | "durable-endpoints" | "apps", ..] => {
            MenuItem::Functions
        }
        ["namespaces", _, "limit-rules", ..] => MenuItem::LimitRules,
        ["storage"] | ["namespaces", _, "storage"] => MenuItem::Storage,
        ["namespaces", _, "schedules" | "cron-workflows" | "cron-functions", ..] => {
            MenuItem::Schedules
        }
        ["namespaces", _, "batch-operations", ..] => MenuItem::Batches,
        ["namespaces", _, "task-queues", ..] => MenuItem::TaskQueues,
        ["namespaces", _, "worker-deployments", ..] => MenuItem::WorkerDeployments,
        ["namespaces"] => MenuItem::Namespaces,
        ["nexus-endpoints", ..] => MenuItem::NexusEndpoints,
        ["server", ..] => MenuItem::Server,
        ["nodes", ..] => MenuItem::Nodes,
        ["access" | "account" | "audit", ..] | ["namespaces", _, "audit", ..] => MenuItem::Access,
        ["runbooks", ..] => MenuItem::Runbooks,
        _ => MenuItem::Overview,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headline_names_the_true_cause() {
        let failure = Failure::new(Failure::UNAVAILABLE, "the store is unavailable");
        let sentence =
            |server: Option<&DescribeServerResponse>| explained(&failure, server).sentence;
        assert_eq!(sentence(None), "The server does not answer.");
        let mut server = DescribeServerResponse::default();
        assert_eq!(sentence(Some(&server)), "The server cannot do this at the moment.");
        server.fault = "the disk is full".to_owned();
        assert_eq!(sentence(Some(&server)), "The server runs, but it cannot store anything.");
    }

    #[test]
    fn only_failures_of_the_server_have_a_runbook() {
        let of = |code, message: &str| help(&Failure::new(code, message), None);
        assert_eq!(of(Failure::UNAVAILABLE, "the store is unavailable"), Some(Runbook::FullDisk));
        assert_eq!(of(Failure::DEADLINE_EXCEEDED, "no answer"), Some(Runbook::SlowOrFailingServer));
        assert_eq!(of(Failure::NOT_FOUND, "no such workflow"), None);
    }
}
