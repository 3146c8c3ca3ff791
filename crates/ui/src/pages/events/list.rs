//! The latest events of a namespace, with a search.

use axum::response::Response;
use jiff::Timestamp;
use maud::{Markup, html};
use proto::steadfast::api::v1::{Event, ListEventsRequest, ListEventsResponse};

use super::{event, outcome};
use crate::api::Failure;
use crate::component::first_steps::{FirstSteps, Template};
use crate::component::form::Typed;
use crate::component::{name, none};
use crate::frame::{Page, Place};
use crate::values::Values;
use crate::view::View;
use crate::words::{time, wire_time};

const ROWS: i32 = 50;
/// One call searches a limited number of events. The page makes so many calls at most.
const SEARCHES_MAX: usize = 10;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (path, mut typed) = (view.link(["events"]), Typed::from(values.clone()));
    let found = match find(&view, &values).await {
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT => {
            typed.refused(&failure);
            ListEventsResponse::default()
        }
        found => found?,
    };
    let older = time(found.next_before.as_ref())
        .map(|before| values.without(&["before"]).with("before", before.to_string()).after(&path));
    let is_search = ["q", "name", "before"].iter().any(|name| !values.get(name).is_empty());
    let main = html! {
        div.row {
            h1 { "Events" @if !values.get("name").is_empty() { " " span.soft { (name::shown(values.get("name"), 200)) } } }
            div.row.end {
                a.btn href=(view.link(["event-rules"])) { "Rules for workflows" }
                a.btn href={ (path) "/send" } { "Send an event…" }
            }
        }
        form.row action=(path) {
            (typed.hidden(&["name"]))
            label.sr for="ef" { "Find events" }
            input.code id="ef" name="q" size="56" value=(values.get("q")) autocomplete="off"
                placeholder="Any text, or event.data.order == '48339'";
            label { input type="checkbox" name="all" checked[values.has("all")]; " Also those of the server" }
            button.btn.go { "Find" }
        }
        (typed.problem())
        div id="rows" data-live {
            @if !found.events.is_empty() {
                table.cards {
                    thead { tr { th { "Time" } th { "Event" } th { "Data" } th { "What it did" } } }
                    tbody { @for event in &found.events { (row(&view, event)) } }
                }
            } @else if older.is_some() {
                (none("No event matches so far", "The search has not reached the oldest events yet."))
            } @else if is_search {
                (none("No such event", html! { a href=(path) { "Show the latest events" } }))
            } @else {
                (FirstSteps::read(&view).await.shown("No events yet", Template::Function))
            }
        }
        @if let Some(older) = older { p.row.pad { a.btn href=(older) { "Older" } } }
    };
    Ok(Page::new(Place::Events, "Events", main).show(&view).await)
}

async fn find(view: &View, values: &Values) -> Result<ListEventsResponse, Failure> {
    let text = values.get("q").to_owned();
    let is_expression = text.contains("event.") && text.contains(['=', '<', '>', '(']);
    let (condition, contains) =
        if is_expression { (text, String::new()) } else { (String::new(), text) };
    let mut request = ListEventsRequest {
        namespace: view.namespace.clone(),
        name: values.get("name").to_owned(),
        contains,
        condition,
        received_before: values.parsed::<Timestamp>("before").map(wire_time),
        includes_internal: values.has("all"),
        page_size: ROWS,
        ..ListEventsRequest::default()
    };
    let mut found = view.call(request.clone()).await?;
    for _ in 1..SEARCHES_MAX {
        if !found.events.is_empty() || found.next_before.is_none() {
            break;
        }
        request.received_before = found.next_before;
        found = view.call(request.clone()).await?;
    }
    Ok(found)
}

fn row(view: &View, event: &Event) -> Markup {
    html! {
        tr {
            td.nw { @if let Some(time) = time(event.receive_time.as_ref()) { (view.when(time)) } }
            td { a href=(view.link(["events", &event.id])) { b { (name::shown(&event.name, 100)) } } }
            td.all.soft { code { (prose::cut(&event::data(event).unwrap_or_else(|| "…".to_owned()), 80)) } }
            td.all { (outcome::first(view, event)) }
        }
    }
}
