//! One event: what it has started, resumed and canceled, and its data.

use std::collections::BTreeMap;

use crate::kit::api::Failure;
use crate::kit::component::payload::{self, Room};
use crate::kit::component::{coloured_icon, copy, name};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::time;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{DescribeEventRequest, Event};
use serde_json::value::RawValue;

use super::outcome;
use crate::frame::{MenuItem, Page};
use crate::pages::functions::mentioned;

const DATA_BYTES: usize = 16_000;

pub(super) async fn read(view: &View, id: String) -> Result<Event, Failure> {
    let request = DescribeEventRequest { namespace: view.namespace.clone(), id };
    Ok(view.call(request).await?.event.unwrap_or_default())
}

/// The field `data`, as the sender wrote it. `None` if a list has left the event's JSON out.
pub(super) fn data(event: &Event) -> Option<String> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(&event.json).ok()?;
    Some(fields.get("data").map_or("{}", |data| data.get()).to_owned())
}

pub(super) async fn page(view: View, values: Values) -> Result<Response, Failure> {
    let event = read(&view, view.part(3)).await?;
    let (json, events) = (payload::json(&event.json), view.link(["events"]));
    if values.has("download") {
        return Ok(payload::download(json, &event.id));
    }
    let data = data(&event).unwrap_or_default();
    let mentions = mentioned(&view, vec![&data], &[&event.id]).await;
    let main = html! {
        p.crumb {
            a href=(events) { "Events" } " / "
            a href=(Values::of([("name", &*event.name)]).after(&events)) { (name::shown(&event.name, 200)) }
        }
        div.row {
            h1 { (name::shown(&event.name, 200)) " " span.id.soft { (event.id) } " " (copy(&event.id, "event id")) }
            span.row.end { a.btn href={ (events) "/send?like=" (event.id) } { "Resend…" } }
        }
        p.soft {
            "Received " @if let Some(time) = time(event.receive_time.as_ref()) { (view.when(time)) }
            @if !event.sender.is_empty() { " from " (name::shown(&event.sender, 100)) } "."
            @if !event.own_id.is_empty() { " Its sender has given it the id " span.id { (name::shown(&event.own_id, 200)) } "." }
        }
        (unknown_fields(&event))
        (mentions)
        section id="outcomes" data-live { h2 { "What it did" } (outcome::all(&view, &event)) }
        (payload::figures("Event", &[json], &format!("{events}/{}?download=event", event.id), &Room::new(DATA_BYTES)))
    };
    Ok(Page::new(MenuItem::Events, text::cut(&event.name, 100), main).show(&view).await)
}

/// A sender that writes `payload` or `Data` has most likely meant `data`.
fn unknown_fields(event: &Event) -> Html {
    let is_one = event.unknown_fields.len() == 1;
    html! {
        @if !event.unknown_fields.is_empty() {
            p.note id="unknown-fields" {
                (coloured_icon("s-stuck", "is-warn")) (if is_one { " It has an unknown field: " } else { " It has unknown fields: " })
                @for (index, field) in event.unknown_fields.iter().enumerate() { @if index > 0 { ", " } code { (name::shown(field, 100)) } }
                (if is_one { ". The server keeps it" } else { ". The server keeps them" })
                ", but functions and rules expect their input in " code { "data" } ", in lowercase."
            }
        }
    }
}
