//! One event: what it has started, resumed and canceled, and its data.

use std::collections::BTreeMap;

use axum::response::Response;
use maud::html;
use proto::steadfast::api::v1::{DescribeEventRequest, Event};
use serde_json::value::RawValue;

use super::outcome;
use crate::api::Failure;
use crate::component::payload::{self, Room};
use crate::component::{copy, name};
use crate::frame::{Page, Place};
use crate::values::Values;
use crate::view::View;
use crate::words::time;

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
    let main = html! {
        p.crumb {
            a href=(events) { "Events" } " / "
            a href=(Values::of([("name", &*event.name)]).after(&events)) { (name::shown(&event.name, 200)) }
        }
        div.row {
            h1 { (name::shown(&event.name, 200)) " " span.id.soft { (event.id) } " " (copy(&event.id, "event id")) }
            span.row.end { a.btn href={ (events) "/send?like=" (event.id) } { "Send it again…" } }
        }
        p.soft {
            "Received " @if let Some(time) = time(event.receive_time.as_ref()) { (view.when(time)) }
            @if !event.sender.is_empty() { " from " (name::shown(&event.sender, 100)) } "."
        }
        section id="outcomes" data-live { h2 { "What it did" } (outcome::all(&view, &event)) }
        (payload::figures("Event", &[json], &format!("{events}/{}?download=event", event.id), &Room::new(DATA_BYTES)))
    };
    Ok(Page::new(Place::Events, prose::cut(&event.name, 100), main).show(&view).await)
}
