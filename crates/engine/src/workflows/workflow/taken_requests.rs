//! The ids of requests and updates that a run hands on to the next one. A caller that got no answer sends its request
//! again, and the run that accepted it may have closed since then.

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::record::{TakenRequest, TakenUpdate};
use super::state::{RequestIdSeen, State};
use crate::values::ids::EventId;

/// Bytes of the ids that a run has taken itself, and hands on (docs/reference/behaviour.md#signals). That is enough for all its
/// signals: in a burst, any of them may still be unanswered.
const OWN_BYTES_MAX: usize = 1 << 20;
/// The ids of earlier runs fill the messages up to this number, and so the requests of clients. As many updates are handed on.
const LATEST_MAX: usize = 256;
/// Bytes of their ids.
const LATEST_BYTES_MAX: usize = 16 << 10;

/// For the first run of the workflow id's next chain: only messages from other workflows, which are addressed to the
/// id.
pub(crate) fn for_next_chain(state: &State) -> Vec<TakenRequest> {
    handed_on(latest(state).filter(|(id, _)| is_message(id)))
}

/// For the next run of the chain: also signals of clients, and starts that attached themselves.
pub(crate) fn for_next_run(state: &State) -> Vec<TakenRequest> {
    let of_clients =
        latest(state).filter(|(id, seen)| !is_message(id) && (seen.signaled || seen.attached));
    let mut all: Vec<_> = for_next_chain(state);
    all.extend(handed_on(of_clients));
    // The chain always recognises the start that began it, so it must also recognise the signal that came with that
    // start.
    let first = &state.core.start.request_id;
    if !all.iter().any(|taken| *taken.request_id == **first)
        && let Some(seen) = state.request_ids.get(first)
        && seen.signaled
    {
        all.push(taken((first, seen)));
    }
    all
}

/// For a run that this one continues as new, with its state: the updates that are completed.
pub(crate) fn updates_for_next_run(state: &State) -> Vec<TakenUpdate> {
    let mut own: Vec<_> = state.completed_updates.iter().collect();
    own.sort_by_key(|(_, completed)| std::cmp::Reverse(completed.0));
    let run_id = Bytes::copy_from_slice(state.run_id.as_bytes());
    let own = own
        .into_iter()
        .map(|(id, _)| TakenUpdate { update_id: id.to_string(), run_id: run_id.clone() });
    // One that failed in an earlier run may have been carried out again in this one.
    let earlier = state.core.start.taken_updates.iter();
    let earlier = earlier.filter(|taken| !state.completed_updates.contains(&*taken.update_id));
    let mut bytes = 0;
    own.chain(earlier.cloned())
        .take(LATEST_MAX)
        .take_while(|taken| {
            bytes += taken.update_id.len();
            bytes <= LATEST_BYTES_MAX
        })
        .collect()
}

/// For a run that a reset opens: only what earlier runs took. The copied events tell the rest.
pub(crate) fn of_earlier_runs(state: &State) -> Vec<TakenRequest> {
    let earlier = latest(state).filter(|(_, seen)| seen.event_id < 0);
    earlier.map(taken).collect()
}

/// As many of these requests as the limits allow. The latest must come first.
fn handed_on<'a>(
    requests: impl Iterator<Item = (&'a Arc<str>, &'a RequestIdSeen)>,
) -> Vec<TakenRequest> {
    let (mut count, mut bytes) = (0, 0);
    let kept = requests.take_while(|(id, seen)| {
        count += 1;
        bytes += id.len();
        match seen.event_id {
            0.. => bytes <= OWN_BYTES_MAX,
            _ => count <= LATEST_MAX && bytes <= LATEST_BYTES_MAX,
        }
    });
    kept.map(taken).collect()
}

/// All requests, the latest first.
fn latest(state: &State) -> impl Iterator<Item = (&Arc<str>, &RequestIdSeen)> {
    let mut all: Vec<_> = state.request_ids.iter().collect();
    // What is buffered came last.
    let order = |seen: &RequestIdSeen| match seen.event_id {
        0 => EventId::MAX,
        id => id,
    };
    all.sort_by_key(|(_, seen)| std::cmp::Reverse(order(seen)));
    all.into_iter()
}

/// Whether it is the id of a message from another workflow: the run that sent it and its event.
fn is_message(id: &str) -> bool {
    let (run_id, event_id) = id.split_once(':').unwrap_or_default();
    let event_id = event_id.strip_suffix(":0").unwrap_or_default();
    Uuid::parse_str(run_id).is_ok() && event_id.parse::<EventId>().is_ok()
}

fn taken((id, seen): (&Arc<str>, &RequestIdSeen)) -> TakenRequest {
    TakenRequest {
        request_id: id.to_string(),
        event_type: seen.event_type,
        signaled: seen.signaled,
        attached: seen.attached,
    }
}
