//! Finds events by their ids and names, for the search over all kinds of work.
//!
//! Each function gets the results of its queries so far. If it needs more, it returns the next query, and the caller calls it again.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message as _;
use text::search::Needle;

use super::keys::{self, Table};
use crate::events::functions::{Catalog, Event};
use crate::owned_rows::key::{just, signed_at};
use crate::owned_rows::{FoundRows, RowQuery};
use crate::values::formats::event_bus::EventId;

/// How many events one step of a search reads, and how many bytes.
const STEP: (usize, usize) = (1000, 2 << 20);
/// The same for the latest events, whose names are taken for the usual ones.
const LATEST: (usize, usize) = (50, 256 << 10);
/// How many events with one sender's id are read.
const EVENTS_MAX: usize = 10;

fn decoded(rows: &FoundRows) -> impl Iterator<Item = Event> {
    rows.iter().flatten().filter_map(|(_, row)| Event::decode(row.clone()).ok())
}

fn newest(before: i64, (count, bytes_max): (usize, usize)) -> RowQuery {
    let range = keys::event(0)..keys::event(before);
    RowQuery { reverse: true, bytes_max, ..RowQuery::of(vec![range], count) }
}

/// The names of the latest events, of triggers, and `of_rules`. The bus keeps no list of all names.
///
/// # Errors
/// The next query.
pub fn usual_names(
    catalog: &Catalog,
    of_rules: &[String],
    found: &[FoundRows],
) -> Result<Vec<String>, RowQuery> {
    let latest = decoded(found.first().ok_or_else(|| newest(i64::MAX, LATEST))?);
    let triggers = catalog.functions().flat_map(|function| &function.triggers);
    let awaited = triggers.map(|(name, _)| name).chain(of_rules).cloned();
    Ok(BTreeSet::from_iter(latest.map(|event| event.name).chain(awaited)).into_iter().collect())
}

/// The events to which the server or a sender has given one of these ids, the newest first. A sender's id may be in any letter case.
/// Events from before the index of these ids are only found by a [`search`].
///
/// # Errors
/// The next query.
pub fn with_ids(ids: &[String], found: &[FoundRows]) -> Result<Vec<Event>, RowQuery> {
    let of_server = ids.iter().map(|id| just(&Table::EventIds.row(id)));
    let of_sender = ids.iter().map(|id| Table::Filed.key().bytes(&keys::own_id_bucket(id)).range());
    let query = || RowQuery {
        reverse: true,
        ..RowQuery::of(of_server.chain(of_sender).collect(), EVENTS_MAX)
    };
    let time = |(key, row): &(Bytes, Bytes)| match Table::Filed.has(key) {
        true => Some(signed_at(key, keys::FILED_TIME_AT)),
        false => Some(EventId::decode(row.clone()).ok()?.time),
    };
    let times =
        BTreeSet::from_iter(found.first().ok_or_else(query)?.iter().flatten().filter_map(time));
    if times.is_empty() {
        return Ok(Vec::new());
    }
    let rows = times.iter().rev().map(|time| just(&keys::event(*time)));
    Ok(decoded(found.get(1).ok_or_else(|| RowQuery::of(rows.collect(), 1))?).collect())
}

/// Those of the names that an event has, each with the time of the latest one.
///
/// # Errors
/// The next query.
pub fn in_use(names: &[String], found: &[FoundRows]) -> Result<Vec<(String, i64)>, RowQuery> {
    let filed = names.iter().map(|name| Table::Filed.key().bytes(&keys::name_bucket(name)).range());
    let rows = found
        .first()
        .ok_or_else(|| RowQuery { reverse: true, ..RowQuery::of(filed.collect(), 1) })?;
    let latest = names.iter().zip(rows).filter_map(|(name, rows)| {
        Some((name.clone(), signed_at(&rows.first()?.0, keys::FILED_TIME_AT)))
    });
    Ok(latest.collect())
}

/// What one step of a search has found.
#[derive(Debug, Default)]
pub struct Searched {
    /// Those with the needle in one of their ids, or in their data if that is searched.
    pub events: Vec<Event>,
    /// The names with the needle, each with the time of its latest event in this step.
    pub names: Vec<(String, i64)>,
    pub examined: usize,
    /// The time of the last event that it has looked at, which is the `before` of the next step.
    pub reached: Option<i64>,
    pub is_complete: bool,
}

/// Looks at some of the events before a time, the newest first, until it has `found_max` events or names.
///
/// # Errors
/// The next query.
pub fn search(
    needle: &Needle,
    in_data: bool,
    before: i64,
    found_max: usize,
    found: &[FoundRows],
) -> Result<Searched, RowQuery> {
    let query = newest(before, STEP);
    let rows = found.first().ok_or_else(|| query.clone())?.first().map_or(&[][..], Vec::as_slice);
    let mut searched = Searched::default();
    for (key, row) in rows {
        if searched.events.len().max(searched.names.len()) >= found_max {
            return Ok(searched);
        }
        searched.examined += 1;
        searched.reached = Some(signed_at(key, 1));
        let Ok(event) = Event::decode(row.clone()) else { continue };
        if needle.is_in(&event.name) && searched.names.iter().all(|(name, _)| *name != event.name) {
            searched.names.push((event.name.clone(), event.time));
        }
        let has_id = needle.is_in(&event.id) || needle.is_in(&event.own_id);
        if has_id || (in_data && needle.is_in_json(event.data())) {
            searched.events.push(event);
        }
    }
    Ok(Searched { is_complete: !query.is_cut(rows), ..searched })
}
