//! Which events a new wait looks back at (docs/reference/events.md#if-the-event-arrives-before-waitforevent). A reply may arrive before the step that has asked for it
//! has ended. So a wait counts the events since the beginning of the step before it, if that step did work.

use proto::steadfast::api::v1::function_step::Kind as StepKind;
use serde::Deserialize;

use super::state::State;
use crate::values::formats::function_run::{Call, StepEnded};
use crate::values::formats::functions::Wait;

/// The ids of one request count up from a random number, so they have at most two different beginnings of this length.
const PREFIX_LENGTH: usize = 23;
const PREFIXES_MAX: usize = 64;

/// The result of `step.sendEvent`.
#[derive(Deserialize)]
struct Sent<'j> {
    #[serde(borrow)]
    data: SentIds<'j>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum SentIds<'j> {
    TypeScript {
        #[serde(borrow)]
        ids: Vec<&'j str>,
    },
    Python(#[serde(borrow)] Vec<&'j str>),
}

impl State {
    /// A wait that begins now counts the events after this time.
    pub(super) fn waits_since(&self) -> i64 {
        if self.stored.waits_since == 0 { self.stored.last_end } else { self.stored.waits_since }
    }

    /// The earliest time at which the app can have begun the steps that a call reports now. An earlier attempt may have asked for the
    /// reply, too.
    pub(super) fn work_since(&self, call: &Call) -> i64 {
        if call.attempt == 0 { self.stored.last_end.max(call.due) } else { self.stored.last_end }
    }

    /// What [`Self::waits_since`] becomes when an open step ends. It never goes back, so no event ends two waits in a row.
    pub(super) fn waits_since_after(&self, ended: &StepEnded) -> i64 {
        let works = |kind| matches!(kind, StepKind::Run | StepKind::Fetch | StepKind::Invoke);
        let since = match self.open_step(&ended.id).filter(|step| works(step.kind())) {
            Some(_) if ended.waits_since > 0 => ended.waits_since,
            Some(step) => step.begin_time,
            None => ended.time,
        };
        since.max(self.waits_since())
    }

    /// What a wait for an event must know of the earlier steps.
    pub(super) fn look_back(&self) -> Wait {
        let waits = self.stored.steps.values().filter(|step| step.kind() == StepKind::WaitForEvent);
        let awaited = waits.filter_map(|step| Some(step.ended.as_ref()?.time));
        let triggers = self.start().events.iter().map(|event| event.time);
        let last_event = awaited.chain(triggers).max().unwrap_or_default();
        let since = self.nominal_waits_since();
        Wait { own_events: self.own_events(since), since, last_event, ..Wait::default() }
    }

    /// How the ids of the events begin that the run has sent since a time. They are no replies.
    fn own_events(&self, since: i64) -> Vec<String> {
        let ended = self.stored.steps.values().filter_map(|step| step.ended.as_ref());
        let recent = ended.filter(|ended| ended.time >= since);
        let ids = recent.flat_map(|ended| sent_ids(&ended.result));
        let mut prefixes = Vec::from_iter(ids.filter_map(|id| id.get(..PREFIX_LENGTH)));
        prefixes.dedup();
        prefixes.into_iter().take(PREFIXES_MAX).map(str::to_owned).collect()
    }
}

/// The ids of the events, if this is the result of `step.sendEvent`. The protocol does not mark such a step in all SDKs.
fn sent_ids(result: &[u8]) -> Vec<&str> {
    /// The size of a result with the most events that a request may have.
    const SIZE_MAX: usize = 160 << 10;
    match (result.len() <= SIZE_MAX).then(|| serde_json::from_slice(result)) {
        Some(Ok(Sent { data: SentIds::TypeScript { ids } | SentIds::Python(ids) })) => ids,
        _ => Vec::new(),
    }
}
