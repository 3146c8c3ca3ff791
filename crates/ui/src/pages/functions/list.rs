//! All functions of a namespace, with what their flow control holds back, and their apps.

use crate::kit::api::Failure;
use crate::kit::component::count::ago;
use crate::kit::component::first_steps::{FirstSteps, Template};
use crate::kit::component::{condition, name};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{
    App, Condition, Function, HeldBack, ListFunctionsRequest, ListFunctionsResponse,
};

use crate::frame::{MenuItem, Page};

pub(super) async fn read(view: &View) -> Result<ListFunctionsResponse, Failure> {
    view.call(ListFunctionsRequest { namespace: view.namespace.clone(), includes_counts: true })
        .await
}

pub(super) async fn page(view: View) -> Result<Response, Failure> {
    let ListFunctionsResponse { apps, functions } = read(&view).await?;
    let main = html! {
        div.row {
            h1 { "Functions" }
            div.row.end {
                a.btn href=(view.link(["function-runs"])) { "All runs" }
                a.btn href=(view.link(["durable-endpoints"])) { "Durable endpoints" }
                a.btn href=(view.link(["apps", "sync"])) { "Add an app…" }
            }
        }
        div.flow id="functions" data-live {
            @if apps.is_empty() {
                (FirstSteps::read(&view).await.shown("No functions yet", Template::Function))
            } @else {
                table.cards {
                    thead { tr {
                        th { "Function" } th { "Trigger" } th.r { "Open" } th.r { "Stuck" } th.r { "Failed" } th.r { "Completed" }
                        th { "Flow control" } th { "Held back now" }
                    } }
                    tbody { @for function in &functions { (row(&view, function)) } }
                }
                h2 { "Apps" }
                table.cards {
                    thead { tr { th { "App" } th { "Address" } th { "SDK" } th { "Calls" } th { "Changed" } th { span.sr { "Actions" } } } }
                    tbody { @for app in &apps { (app_row(&view, app)) } }
                }
            }
        }
    };
    Ok(Page::new(MenuItem::Functions, "Functions", main).show(&view).await)
}

fn row(view: &View, function: &Function) -> Html {
    let path = view.link(["functions", &function.id]);
    let alarming = |count: i64, status: &str, class: &str| {
        html! {
            @if count > 0 { a href={ (path) "?status=" (status) } { b.c.(class) { (number(count)) } } } @else { "0" }
        }
    };
    html! {
        tr {
            td.all {
                a href=(path) { b { (name::shown(&function.id, 100)) } }
                @if function.is_paused { " " (condition::shown(Condition::Paused)) }
            }
            td.all { (lines(&function.triggers)) }
            td.r data-l="open" { (number(function.running_count)) }
            td.r data-l="stuck" { (alarming(function.stuck_count, "Stuck", "is-warn")) }
            td.r data-l="failed" { (alarming(function.failed_count, "Failed", "is-bad")) }
            td.r data-l="completed" { (number(function.completed_count)) }
            td.all { (lines(&function.flow_control)) }
            td.all { (lines(&held_back(function))) }
        }
    }
}

fn lines(lines: &[String]) -> Html {
    html! { @for line in lines { div { (text::cut(line, 120)) } } }
}

pub(super) fn held_back(function: &Function) -> Vec<String> {
    let HeldBack { waiting, debounced, batched, paused, .. } =
        function.held_back.unwrap_or_default();
    let all = [
        (waiting, "call", "in line"),
        (debounced, "event", "debounced"),
        (batched, "event", "collected"),
        (paused, "event", "held by a pause"),
    ];
    let some = all.into_iter().filter(|(count, ..)| *count > 0);
    some.map(|(count, thing, state)| format!("{} {state}", counted(count, thing))).collect()
}

fn app_row(view: &View, app: &App) -> Html {
    let address =
        |verb, field, value| Values::of([(field, value)]).after(&view.link(["apps", verb]));
    html! {
        tr {
            td.all { b { (name::shown(&app.name, 100)) } " " span.soft { (text::cut(&app.version, 40)) } }
            td.all { @if app.url.is_empty() { "Its workers connect to the server" } @else { code { (text::cut(&app.url, 120)) } } }
            td { (text::cut(&app.sdk, 40)) }
            td {
                @if !app.signing_key.is_empty() { "signed with " (name::shown(&app.signing_key, 60)) }
                @else if !app.url.is_empty() { "not signed" }
            }
            td.nw { @if let Some(time) = time(app.update_time.as_ref()) { (ago(view, time)) } }
            td.r.nw {
                @if !app.url.is_empty() { a.btn.bare href=(address("sync", "url", &*app.url)) { "Sync…" } }
                a.btn.bare href=(address("remove", "name", &*app.name)) { "Remove…" }
            }
        }
    }
}
