//! One function: its triggers, its flow control and its runs. And the runs of all durable endpoints.

use axum::response::Response;
use maud::{Markup, html};
use proto::steadfast::api::v1::{
    Condition, Function, FunctionRun, FunctionRunStatus, ListFunctionRunsRequest,
};

use super::list;
use crate::api::Failure;
use crate::component::condition::of_status;
use crate::component::count::since;
use crate::component::{Look, icon, look, name, none, st};
use crate::frame::{Page, Place};
use crate::listing::{from_hex, to_hex};
use crate::values::Values;
use crate::view::View;
use crate::words::{number, span_between, time};

const ROWS: i32 = 50;
const STATUSES: [FunctionRunStatus; 4] = [
    FunctionRunStatus::Running,
    FunctionRunStatus::Failed,
    FunctionRunStatus::Canceled,
    FunctionRunStatus::Completed,
];

/// A list does not know whether an open run runs, waits or is stuck.
fn look_of(status: FunctionRunStatus) -> Look {
    match status {
        FunctionRunStatus::Running => Look { word: "Open", ..look(Condition::Running) },
        ended => look(of_status(ended.as_str_name())),
    }
}

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let id = view.part(3);
    let status = STATUSES.into_iter().find(|status| look_of(*status).word == values.get("status"));
    let request = ListFunctionRunsRequest {
        namespace: view.namespace.clone(),
        function_id: id.clone(),
        status: status.unwrap_or_default().into(),
        page_size: ROWS,
        next_page_token: from_hex(values.get("page")),
        only_endpoints: false,
    };
    let found = view.call(request).await?;
    let function = list::read(&view).await?.functions.into_iter().find(|known| known.id == id);
    let path = view.link(["functions", &id]);
    let main = html! {
        p.crumb { a href=(view.link(["functions"])) { "Functions" } }
        div.row {
            h1 { (name::shown(&id, 200)) }
            @if function.is_some() {
                div.row.end {
                    a.btn href=(Values::of([("function", &*id)]).after(&view.link(["events", "send"]))) { "Run it…" }
                    a.btn href={ (path) "/cancel" } { "Cancel open runs…" }
                }
            }
        }
        div.flow id="runs" data-live {
            @match &function {
                Some(function) => { (facts(function)) (tabs(&path, function, status)) }
                None => p.note { "No app has this function now." },
            }
            (runs(&view, &found.runs, false))
        }
        (more(&values, &path, &found.next_page_token))
    };
    Ok(Page::new(Place::Functions, prose::cut(&id, 100), main).show(&view).await)
}

pub(super) async fn endpoints(view: View, values: Values) -> Result<Response, Failure> {
    let request = ListFunctionRunsRequest {
        namespace: view.namespace.clone(),
        page_size: ROWS,
        next_page_token: from_hex(values.get("page")),
        only_endpoints: true,
        ..ListFunctionRunsRequest::default()
    };
    let found = view.call(request).await?;
    let main = html! {
        p.crumb { a href=(view.link(["functions"])) { "Functions" } }
        h1 { "Durable endpoints" }
        div.flow id="runs" data-live { (runs(&view, &found.runs, true)) }
        (more(&values, &view.link(["durable-endpoints"]), &found.next_page_token))
    };
    Ok(Page::new(Place::Functions, "Durable endpoints", main).show(&view).await)
}

fn runs(view: &View, runs: &[FunctionRun], has_names: bool) -> Markup {
    html! {
        @if runs.is_empty() {
            (none("No such runs", "The server keeps a run that has ended for as long as the namespace says."))
        } @else {
            table.cards {
                thead { tr { th { "Status" } th { "Run" } th { "Created" } th.r { "Duration" } } }
                tbody { @for run in runs { (row(view, run, has_names)) } }
            }
        }
    }
}

fn more(values: &Values, path: &str, token: &[u8]) -> Markup {
    html! {
        @if !token.is_empty() {
            p.row.pad { a.btn href=(values.without(&["page"]).with("page", to_hex(token)).after(path)) { "More" } }
        }
    }
}

fn facts(function: &Function) -> Markup {
    let all = [
        ("Trigger", function.triggers.join("; ")),
        ("Flow control", function.flow_control.join("; ")),
        ("Held back now", list::held_back(function).join("; ")),
    ];
    html! {
        @for (title, text) in all.iter().filter(|(_, text)| !text.is_empty()) {
            p { span.soft { (title) ": " } (prose::cut(text, 1000)) }
        }
    }
}

fn tabs(path: &str, function: &Function, current: Option<FunctionRunStatus>) -> Markup {
    let counts = [
        function.running_count,
        function.failed_count,
        function.canceled_count,
        function.completed_count,
    ];
    html! {
        nav.tabs aria-label="Status" {
            a href=(path) aria-current=[current.is_none().then_some("page")] { "All" }
            @for (status, count) in STATUSES.into_iter().zip(counts) {
                @let look = look_of(status);
                a.(look.class) href={ (path) "?status=" (look.word) } aria-current=[(current == Some(status)).then_some("page")] {
                    (icon(look.icon)) " " (look.word) " " (number(count))
                }
            }
        }
    }
}

fn row(view: &View, run: &FunctionRun, has_name: bool) -> Markup {
    let (look, created) =
        (look_of(run.status()), time(run.create_time.as_ref()).unwrap_or(view.now));
    html! {
        tr {
            td { (st(&look, look.word)) }
            td.all {
                @if has_name { b { (name::shown(&run.function_id, 100)) } " " span.soft { (prose::cut(&run.app, 100)) } " " }
                a.id href=(view.link(["function-runs", &run.id])) { (run.id) }
            }
            td.nw { (view.when(created)) }
            td.r.nw {
                @match time(run.close_time.as_ref()) {
                    Some(closed) => (span_between(created, closed)),
                    None => (since(view, created)),
                }
            }
        }
    }
}
