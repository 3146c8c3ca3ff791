//! Reads of a bus that need nothing but the store, because all that was acknowledged is there. Any node can do them, and they delay no event.
//!
//! Each function gets the results of its queries so far. If it needs more, it returns the next query, and the caller calls it again.

use std::ops::Range;

use bytes::Bytes;
use prost::Message;
use proto::steadfast::api::v1 as api;

use super::gates::Demand;
use super::keys;
use super::keys::Table;
use crate::events::functions::event::INTERNAL;
use crate::events::functions::{Catalog, Event, Expression, Work};
use crate::owned_rows::key::{just, signed_at};
use crate::owned_rows::{FoundRows, RowQuery};
use crate::values::formats::event_bus::{Cancellation, Claim, EventId, Gate, Head};
use crate::values::formats::permits::Holder;
use crate::values::time::Timestamp;

/// A page of a search ends when it has looked at so many events, or so many bytes.
const EXAMINED_MAX: (usize, usize) = (2000, 4 << 20);
/// A page ends when its condition has done this amount of [`Work`].
const WORK_MAX: usize = 16 << 20;
/// Each event may have megabytes.
const READ_AT_A_TIME: usize = 8;
/// A list has the JSON of an event up to this size, unless the caller asks for all.
const LISTED_SIZE_MAX: usize = 4 << 10;
/// How many outcomes an event has in a list, and alone.
const OUTCOMES_MAX: (usize, usize) = (10, 1000);

pub type Read<T> = Result<T, RowQuery>;

/// The results so far, in the order of their queries.
pub struct Found<'f>(std::slice::Iter<'f, FoundRows>);

impl<'f> Found<'f> {
    pub fn new(results: &'f [FoundRows]) -> Self {
        Self(results.iter())
    }

    fn query(&mut self, query: RowQuery) -> Read<&'f FoundRows> {
        self.0.next().ok_or(query)
    }

    fn get<M: Message + Default>(&mut self, key: &Bytes) -> Read<Option<M>> {
        Ok(decoded(self.query(RowQuery::of(vec![just(key)], 1))?.iter().flatten()).next())
    }

    /// The last rows of a range, and whether it may have more.
    fn newest(&mut self, range: Range<Bytes>, count: usize) -> Read<(&'f [(Bytes, Bytes)], bool)> {
        let query = RowQuery {
            reverse: true,
            bytes_max: EXAMINED_MAX.1,
            ..RowQuery::of(vec![range], count)
        };
        let rows = self.query(query.clone())?.first().map_or(&[][..], Vec::as_slice);
        Ok((rows, query.is_cut(rows)))
    }
}

fn decoded<'r, M: Message + Default>(
    rows: impl IntoIterator<Item = &'r (Bytes, Bytes)>,
) -> impl Iterator<Item = M> {
    rows.into_iter().filter_map(|(_, row)| M::decode(row.clone()).ok())
}

/// Which events a list has.
#[derive(Debug)]
pub struct Search {
    pub request: api::ListEventsRequest,
    pub condition: Option<Expression>,
    pub count: usize,
    /// What `now()` gives in the condition.
    pub now: Timestamp,
}

impl Search {
    /// Adds the amount of [`Work`] to `spent`.
    fn matches(&self, event: &Event, spent: &mut usize) -> bool {
        let api::ListEventsRequest { name, contains, includes_internal, .. } = &self.request;
        let is_named = if name.is_empty() {
            *includes_internal || !event.name.starts_with(INTERNAL)
        } else {
            event.name == *name
        };
        let mut work = Work::at(self.now);
        let matches = is_named
            && (event.id == *contains || String::from_utf8_lossy(&event.json).contains(contains))
            && self
                .condition
                .as_ref()
                .is_none_or(|test| test.matches(&event.parsed(), &mut work) == Ok(true));
        *spent += work.amount();
        matches
    }

    /// A page without its outcomes, and where the next one begins.
    ///
    /// # Errors
    /// The next query.
    pub fn page(&self, found: &mut Found<'_>) -> Read<(Vec<Event>, Option<Timestamp>)> {
        let api::ListEventsRequest { name, contains, received_after, received_before, .. } =
            &self.request;
        let after = received_after
            .as_ref()
            .map_or(0, |time| Timestamp::from_proto(time).0.saturating_add(1));
        let mut before =
            received_before.as_ref().map_or(i64::MAX, |time| Timestamp::from_proto(time).0);
        let is_plain = contains.is_empty() && self.condition.is_none();
        let count = if is_plain { 4 * self.count } else { EXAMINED_MAX.0 };
        // The index finds the events of a rare name without a look at all others.
        if !name.is_empty() {
            let bucket = keys::name_bucket(name);
            let (filed, has_more) = found
                .newest(keys::filed(&bucket, after)..keys::filed(&bucket, before), self.count)?;
            let (mut events, mut size, mut chunks) =
                (Vec::<Event>::new(), 0, filed.chunks(READ_AT_A_TIME));
            while size < EXAMINED_MAX.1
                && let Some(chunk) = chunks.next()
            {
                let times = Vec::from_iter(
                    chunk.iter().map(|(key, _)| signed_at(key, keys::FILED_TIME_AT)),
                );
                let rows = found.query(RowQuery::of(
                    times.iter().map(|time| just(&keys::event(*time))).collect(),
                    1,
                ))?;
                size += rows.iter().flatten().map(|(_, row)| row.len()).sum::<usize>();
                events.extend(decoded(rows.iter().flatten()));
                before = times.last().copied().unwrap_or(before);
            }
            let rest = (has_more || chunks.next().is_some()).then_some(Timestamp(before));
            return Ok(self.select(events, rest));
        }
        let (rows, has_more) = found.newest(keys::event(after)..keys::event(before), count)?;
        let events = Vec::from_iter(decoded::<Event>(rows));
        let last = events.last().map_or(before, |event| event.time);
        Ok(self.select(events, has_more.then_some(Timestamp(last))))
    }

    /// The page from these events, which are the newest first. `rest` is where older ones begin.
    fn select(&self, all: Vec<Event>, rest: Option<Timestamp>) -> (Vec<Event>, Option<Timestamp>) {
        let (mut events, mut spent) = (Vec::new(), 0);
        for event in all {
            if events.len() == self.count || spent >= WORK_MAX {
                return (events, Some(Timestamp(event.time + 1)));
            }
            events.extend(self.matches(&event, &mut spent).then_some(event));
        }
        (events, rest)
    }
}

/// # Errors
/// The next query.
pub fn event(id: &str, found: &mut Found<'_>) -> Read<Option<Event>> {
    match found.get::<EventId>(&Table::EventIds.row(id))? {
        Some(EventId { time, .. }) => found.get(&keys::event(time)),
        None => Ok(None),
    }
}

/// Events as the API shows them. The statuses of their runs are not set. Unless they are `whole`, large parts are left out.
///
/// # Errors
/// The next query.
pub fn describe(events: &[Event], whole: bool, found: &mut Found<'_>) -> Read<Vec<api::Event>> {
    let count = if whole && events.len() == 1 { OUTCOMES_MAX.1 } else { OUTCOMES_MAX.0 };
    let head: Head = found.get(&Table::Head.row([]))?.unwrap_or_default();
    let outcomes = found.query(RowQuery::of(
        events.iter().map(|event| keys::outcomes(event.time).range()).collect(),
        count + 1,
    ))?;
    let described = events.iter().zip(outcomes).map(|(event, rows)| {
        let mut outcomes = Vec::<api::EventOutcome>::from_iter(decoded(rows).take(count));
        outcomes.sort_by(|one, other| {
            (one.kind, &one.function_id, &one.run_id).cmp(&(
                other.kind,
                &other.function_id,
                &other.run_id,
            ))
        });
        api::Event {
            id: event.id.clone(),
            receive_time: Some(Timestamp(event.time).to_proto()),
            name: event.name.clone(),
            json: if whole || event.json.len() <= LISTED_SIZE_MAX {
                String::from_utf8_lossy(&event.json).into_owned()
            } else {
                String::new()
            },
            size: event.json.len() as i64,
            sender: event.sender.clone(),
            outcomes,
            has_more_outcomes: rows.len() > count,
            is_pending: event.time > head.dispatched,
        }
    });
    Ok(described.collect())
}

/// What flow control holds back, by function id.
///
/// # Errors
/// The next query.
pub fn held_back(found: &mut Found<'_>) -> Read<Vec<(String, api::HeldBack)>> {
    let (rows, _) = found.newest(Table::Counts.key().range(), usize::MAX)?;
    let counts = rows.iter().map(|(key, row)| {
        (
            String::from_utf8_lossy(&key[1..]).into_owned(),
            Message::decode(row.clone()).unwrap_or_default(),
        )
    });
    Ok(counts.collect())
}

/// # Errors
/// The next query.
pub fn cancellations(found: &mut Found<'_>) -> Read<Vec<api::Cancellation>> {
    let (rows, _) = found.newest(Table::Cancellations.key().range(), 1000)?;
    Ok(decoded::<Cancellation>(rows).map(|stored| stored.cancellation).collect())
}

/// The line in which a claim waits.
#[derive(Clone, Debug)]
pub struct Line {
    /// Empty if the limit is that of a function.
    pub(crate) rule: String,
    /// In words.
    pub(crate) limit: String,
    pub(crate) is_rate: bool,
    pub(crate) key: String,
    pub(crate) held: u32,
    pub(crate) waiting: u32,
}

/// # Errors
/// The next query.
pub fn line(
    run_id: &str,
    number: u64,
    catalog: &Catalog,
    found: &mut Found<'_>,
) -> Read<Option<Line>> {
    line_at(&keys::claim(run_id, number), catalog, found)
}

/// As [`fn@line`], for a workflow or an activity.
///
/// # Errors
/// The next query.
pub fn line_of(holder: &Holder, catalog: &Catalog, found: &mut Found<'_>) -> Read<Option<Line>> {
    line_at(&holder.claim_key(), catalog, found)
}

/// How many wait for a limit rule, in the result of [`held_back`].
pub fn waiting_for(rule: &str, held_back: &[(String, api::HeldBack)]) -> i64 {
    let id = keys::of_rule(rule);
    held_back.iter().find(|(of, _)| *of == id).map_or(0, |(_, counts)| counts.waiting)
}

fn line_at(claim: &Bytes, catalog: &Catalog, found: &mut Found<'_>) -> Read<Option<Line>> {
    let claim: Claim = found.get(claim)?.unwrap_or_default();
    let Some(used) = claim.next_gate() else { return Ok(None) };
    let Gate { held, waiting, .. } = found.get(&Table::Gates.row(&used.gate))?.unwrap_or_default();
    let (limit, is_rate) = match used.demand(&claim.function_id, catalog) {
        Demand::Permits(limit) => (format!("concurrency: {limit}"), false),
        Demand::Pace { pause, .. } => (format!("throttle: one start in {pause:.1?}"), true),
    };
    Ok(Some(Line { rule: used.rule.clone(), limit, is_rate, key: used.key.clone(), held, waiting }))
}
