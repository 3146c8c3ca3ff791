//! The latest events of a namespace, with a search.

use crate::kit::api::Failure;
use crate::kit::component::first_steps::{FirstSteps, Template};
use crate::kit::component::form::Typed;
use crate::kit::component::{coloured_icon, name, none, work_filter};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{time, wire_time};
use axum::response::Response;
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{Event, ListEventsRequest, ListEventsResponse, WorkFilter};

use super::{event, outcome};
use crate::frame::{MenuItem, Page};

const ROWS: i32 = 50;
/// One call searches a limited number of events. The page makes this many calls at most, as far as it has the time.
const SEARCHES_MAX: usize = 10;

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let (path, mut typed) = (view.link(["events"]), Typed::from(values.clone()));
    let filter = work_filter::read(&view, &values);
    let found = match find(&view, &values, &filter).await {
        Err(failure) if failure.code == Failure::INVALID_ARGUMENT => {
            typed.refused(&failure);
            ListEventsResponse::default()
        }
        found => found?,
    };
    let is_search = !filter.text.is_empty() || !filter.id.is_empty();
    let mut progress = found.progress.unwrap_or_default();
    progress.examined +=
        values.parsed::<i64>("examined").unwrap_or_default().clamp(0, i64::from(u32::MAX));
    let older = time(found.next_before.as_ref()).map(|before| {
        let next = values.without(&["page", "examined"]).with("page", before.to_string());
        if is_search { next.with("examined", progress.examined.to_string()) } else { next }
            .after(&path)
    });
    let main = html! {
        div.row {
            h1 { "Events" @if !filter.name.is_empty() { " " span.soft { (name::shown(&filter.name, 200)) } } }
            div.row.end {
                a.btn href=(view.link(["event-rules"])) { "Rules for workflows" }
                a.btn href={ (path) "/send" } { "Send an event…" }
            }
        }
        (form(&path, &typed))
        (typed.problem())
        div id="rows" data-live[!is_search] {
            @if !found.events.is_empty() || older.is_some() {
                table.cards {
                    thead { tr { th { "Time" } th { "Event" } th { "Data" } th { "What it did" } } }
                    tbody id="found" data-found { @for event in &found.events { (row(&view, event)) } }
                }
            } @else if filter != WorkFilter::default() || values.has("page") {
                (none("No such event", html! { a href=(path) { "Show the latest events" } }))
            } @else {
                (FirstSteps::read(&view).await.shown("No events yet", Template::Function))
            }
        }
        @if is_search {
            (work_filter::progress(&view, &progress, "event", older.as_deref()))
        } @else if let Some(older) = older {
            p.row.pad { a.btn href=(older) { "Older" } }
        }
    };
    Ok(Page::new(MenuItem::Events, "Events", main).show(&view).await)
}

fn form(path: &str, typed: &Typed) -> Html {
    let time = |name, label, example| {
        html! {
            label { (label) " " input name=(name) size="14" value=(typed.get(name)) autocomplete="off" placeholder=(example); }
        }
    };
    html! {
        form.row action=(path) {
            (typed.hidden(&["name", "id"]))
            label.sr for="ef" { "Find events" }
            input.code id="ef" name="q" size="44" value=(typed.get("q")) autocomplete="off" placeholder="Any text or id, or event.data.order == 48339";
            (time("after", "After", "1 hour ago"))
            (time("before", "Before", "yesterday"))
            label { input type="checkbox" name="all" checked[typed.has("all")]; " Include system events" }
            button.btn.go { "Find" }
        }
    }
}

/// Who searches for `event.data.order == '7'` cannot know whether the sender has written a text or a number. So this finds both.
fn with_either_type(condition: &str) -> String {
    let both = condition.split_once("==").and_then(|(field, value)| {
        let (field, digits) =
            (field.trim(), value.trim().trim_matches(['\'', '"', '‘', '’', '“', '”']));
        let is_field = field.chars().all(|it| it.is_ascii_alphanumeric() || "._".contains(it));
        let number =
            digits.parse::<i64>().ok().filter(|number| is_field && number.to_string() == digits)?;
        Some(format!("{field} == {number} || {field} == '{number}'"))
    });
    both.unwrap_or_else(|| condition.to_owned())
}

async fn find(
    view: &View,
    values: &Values,
    filter: &WorkFilter,
) -> Result<ListEventsResponse, Failure> {
    let WorkFilter { text, name, id, after, before, .. } = filter.clone();
    let is_expression = text.contains("event.") && text.contains(['=', '<', '>', '(']);
    let (condition, contains) = if is_expression {
        (with_either_type(&text), String::new())
    } else {
        (String::new(), text)
    };
    let mut request = ListEventsRequest {
        namespace: view.namespace.clone(),
        name,
        contains,
        condition,
        id_part: id,
        after,
        before,
        received_before: values.parsed::<Timestamp>("page").map(wire_time),
        includes_internal: values.has("all"),
        page_size: ROWS,
        ..ListEventsRequest::default()
    };
    let (found, exact) = tokio::join!(view.call(request.clone()), with_exact_id(view, &request));
    let mut found = found?;
    for _ in 1..SEARCHES_MAX {
        request.received_before = found.next_before;
        if !found.events.is_empty()
            || !exact.is_empty() && !values.has("page")
            || found.next_before.is_none()
        {
            break;
        }
        let Some(next) = view.in_time(view.call(request.clone())).await else { break };
        let examined = found.progress.unwrap_or_default().examined;
        found = next?;
        found.progress.get_or_insert_default().examined += examined;
    }
    found.events.retain(|event| exact.iter().all(|shown| shown.id != event.id));
    if !values.has("page") {
        found.events.splice(0..0, exact);
    }
    Ok(found)
}

/// The events whose id is the text of a search. They come first, however old they are.
async fn with_exact_id(view: &View, search: &ListEventsRequest) -> Vec<Event> {
    let id = search.contains.to_lowercase();
    if id.is_empty() || !search.id_part.is_empty() {
        return Vec::new();
    }
    let request = ListEventsRequest {
        id_part: id.clone(),
        contains: String::new(),
        received_before: None,
        page_size: 1,
        ..search.clone()
    };
    let mut events = view.call(request).await.unwrap_or_default().events;
    events.retain(|event| [&event.id, &event.own_id].iter().any(|its| its.to_lowercase() == id));
    events
}

fn row(view: &View, event: &Event) -> Html {
    html! {
        tr {
            td.nw { @if let Some(time) = time(event.receive_time.as_ref()) { (view.when(time)) } }
            td { a href=(view.link(["events", &event.id])) { b { (name::shown(&event.name, 100)) } } }
            td.all.soft {
                code { (text::cut(&event::data(event).unwrap_or_else(|| "…".to_owned()), 80)) }
                @if let Some(field) = event.unknown_fields.first() { " " (coloured_icon("s-stuck", "is-warn")) " unknown field " code { (name::shown(field, 40)) } }
            }
            td.all { (outcome::first(view, event)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_match_a_number_and_a_text() {
        for typed in ["event.data.n == '7'", "event.data.n==7", "event.data.n == “7”"] {
            assert_eq!(with_either_type(typed), "event.data.n == 7 || event.data.n == '7'");
        }
        for typed in
            ["event.data.n == '07'", "event.data.a > 1 && event.data.n == 7", "event.data.n == 'x'"]
        {
            assert_eq!(with_either_type(typed), typed);
        }
    }
}
