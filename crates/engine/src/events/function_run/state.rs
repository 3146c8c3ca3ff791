//! The state of a function run: the durable part, folded from its journal, and the in-memory record
//! of the calls and the message that are in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use prost::{EncodeError, Message as _};
use uuid::Uuid;

use crate::machine::{Journaled, known};
pub(super) use crate::values::formats::function_run::change::Kind as ChangeKind;
use crate::values::formats::function_run::{
    Call, Change, FunctionStep, Metadata, MetadataChanged, StepEnded, Stored,
};
use crate::values::formats::functions::{Request, Start, request};
use crate::values::time::Timestamp;

/// The pseudo step id of a discovery call: a call that asks the app for the function's next steps,
/// rather than to execute one particular step.
pub(crate) const DISCOVERY: &str = "step";

/// A fixed overhead in bytes that each metadata change, span and stream part counts against its
/// size limit, so that the limit also bounds the number of tiny entries.
const ENTRY_BYTES: u64 = 64;

pub(super) type Step<'a> = crate::machine::Step<'a, State>;

#[derive(Clone, Debug)]
pub struct State {
    pub(super) id: Arc<str>,
    pub(super) run_id: Uuid,
    pub(crate) stored: Stored,
    /// The step ids of the calls that have been offered to the node and not yet claimed. Not
    /// durable.
    pub(super) offered: BTreeSet<String>,
    /// The calls that are in flight, by step id. Not durable: after a crash, they are all made
    /// again.
    pub(super) running: BTreeMap<String, Running>,
    /// The sequence number of the last request in the unacknowledged message to the event bus.
    /// `None` if no message is in flight.
    pub(super) sent: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Running {
    /// The fencing token of this call: responses and checkpoints with another token are rejected.
    pub(super) token: Uuid,
    pub(super) began: Timestamp,
    pub(super) has_checkpoint: bool,
    /// True if another step has ended since this discovery call was sent. The app has not seen that
    /// result, so another discovery call must follow.
    pub(super) is_outdated: bool,
}

/// What a call is waiting for: its due time, a permit from the event bus, a claim by the node, or
/// the app's response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum CallPhase {
    Due(Timestamp),
    Permit,
    /// Offered to the node, which makes the call once it has capacity and can reach the app.
    Offered,
    /// The call has been in flight since this time.
    Running(Timestamp),
}

impl State {
    /// Whether the run has a request that the event bus has not answered yet.
    pub fn awaits_bus(&self) -> bool {
        !self.stored.outbox.is_empty()
    }

    pub(crate) fn start(&self) -> &Start {
        &self.stored.created.start
    }

    /// The steps that have begun and not ended.
    pub(crate) fn open_steps(&self) -> impl Iterator<Item = &FunctionStep> {
        let count = self.stored.steps.len().saturating_sub(self.stored.ended_count as usize);
        self.stored.steps.values().filter(|step| step.ended.is_none()).take(count)
    }

    pub(super) fn open_step(&self, id: &str) -> Option<&FunctionStep> {
        self.stored.steps.get(id).filter(|step| step.ended.is_none())
    }

    /// Returns the most recently ended step if that step has failed, and otherwise `None`.
    pub(crate) fn last_failed_step(&self) -> Option<&FunctionStep> {
        let is_it =
            |ended: &StepEnded| ended.has_failed && ended.order + 1 == self.stored.ended_count;
        self.stored.steps.values().find(|step| step.ended.as_ref().is_some_and(is_it))
    }

    pub(crate) fn phase(&self, call: &Call) -> CallPhase {
        match self.running.get(&call.step_id) {
            Some(running) => CallPhase::Running(running.began),
            None if call.reservation > 0 && !call.is_granted => CallPhase::Permit,
            None if self.offered.contains(&call.step_id) => CallPhase::Offered,
            None => CallPhase::Due(Timestamp(call.due)),
        }
    }

    /// When the run's first call began; `None` before that. The start is often journaled only with
    /// the first response, so until then the time comes from the calls in flight.
    pub(crate) fn started(&self) -> Option<Timestamp> {
        let recorded = Some(Timestamp(self.stored.started)).filter(|time| time.0 > 0);
        recorded.or_else(|| self.running.values().map(|running| running.began).min())
    }
}

impl Start {
    /// The earliest time at which the run may start: the smallest `ts` of its events, or 0 if one
    /// has none. So an event dated in the future delays its run, but does not hold back the other
    /// events of a batch.
    pub(super) fn not_before(&self) -> i64 {
        self.events.iter().map(|event| event.not_before).min().unwrap_or_default()
    }
}

/// The bytes that a metadata change, span or stream part counts against its size limit: the encoded
/// length plus a fixed overhead.
pub(super) fn size_of_entry(entry: &impl prost::Message) -> u64 {
    entry.encoded_len() as u64 + ENTRY_BYTES
}

impl Metadata {
    /// The key of this entry in the run's metadata map. Step and span ids contain no spaces, so
    /// joining the parts with spaces is unambiguous.
    pub(super) fn key(&self) -> String {
        format!("{} {} {}", self.step_id, self.span_id, self.kind)
    }
}

impl Stored {
    fn change_metadata(&mut self, changed: MetadataChanged) {
        self.metadata_size += size_of_entry(&changed);
        let MetadataChanged { set, removed } = changed;
        let entry = self.metadata.entry(set.key()).or_default();
        let mut values = std::mem::take(&mut entry.values);
        removed.iter().for_each(|name| drop(values.remove(name)));
        values.extend(set.values);
        *entry = Metadata { values, ..set };
    }
}

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}

impl From<request::Kind> for Change {
    fn from(kind: request::Kind) -> Self {
        ChangeKind::Requested(Box::new(Request { kind: Some(kind) })).into()
    }
}

impl Journaled for State {
    type Change = Change;
    const SNAPSHOT_VERSION: u8 = 1;

    fn create(id: Arc<str>, run_id: Uuid, first: &Change, _time: Timestamp) -> Option<Self> {
        matches!(first.kind, Some(ChangeKind::Created(_)))
            .then(|| Self::of(id, run_id, Stored::default()))
    }

    fn admits(&self, change: &Change) -> bool {
        let stored = &self.stored;
        match known(change.kind.as_ref()) {
            ChangeKind::Created(_) => stored.seq == 0,
            ChangeKind::StepBegun(step) => !stored.steps.contains_key(&step.id),
            ChangeKind::StepEnded(end) => {
                stored.steps.get(&end.id).is_some_and(|it| it.ended.is_none())
            }
            ChangeKind::CallEnded(id) => stored.calls.contains_key(id),
            ChangeKind::Answered(last) => {
                (stored.answered..=stored.answered + stored.outbox.len() as u64).contains(last)
            }
            ChangeKind::Closed(_) => stored.closed.is_none(),
            _ => true,
        }
    }

    fn apply(&mut self, change: &Change, now: Timestamp) {
        let stored = &mut self.stored;
        match known(change.kind.clone()) {
            ChangeKind::Created(created) => {
                stored.last_end =
                    created.start.events.iter().map(|event| event.time).max().unwrap_or_default();
                stored.created = *created;
            }
            ChangeKind::Started(time) => stored.started = time,
            ChangeKind::Version(version) => stored.version = Some(version),
            ChangeKind::StepBegun(step) => {
                stored.size += step.encoded_len() as u64;
                let number = stored.steps.len() as u32;
                stored.steps.insert(step.id.clone(), FunctionStep { number, ..*step });
            }
            ChangeKind::StepEnded(ended) => {
                let Some(step) = stored.steps.get_mut(&ended.id) else { return };
                stored.size += ended.result.len() as u64;
                stored.last_end = stored.last_end.max(ended.time);
                stored.waits_since = ended.waits_since;
                step.ended = Some(StepEnded { order: stored.ended_count, ..ended });
                // Drop the step's HTTP request, which is no longer needed: its headers may contain
                // an API key.
                step.fetch = None;
                stored.ended_count += 1;
                stored.reports.remove(&step.id);
            }
            ChangeKind::Call(call) => {
                stored.last_reservation = stored.last_reservation.max(call.reservation);
                stored.calls.insert(call.step_id.clone(), call);
            }
            ChangeKind::CallEnded(id) => drop(stored.calls.remove(&id)),
            ChangeKind::Requested(request) => stored.outbox.push(*request),
            ChangeKind::Answered(last) => {
                let count =
                    usize::try_from(last.saturating_sub(stored.answered)).unwrap_or(usize::MAX);
                stored.outbox.drain(..count.min(stored.outbox.len()));
                stored.answered = last;
            }
            ChangeKind::Closed(closed) => stored.closed = Some(closed),
            ChangeKind::Deleting(is_deleting) => stored.is_deleting = is_deleting,
            ChangeKind::Deferred(new) => {
                match stored.deferred.iter_mut().find(|known| known.shown.id == new.shown.id) {
                    Some(known) => *known = *new,
                    None => stored.deferred.push(*new),
                }
            }
            ChangeKind::MetadataChanged(changed) => stored.change_metadata(*changed),
            ChangeKind::Span(span) => {
                stored.spans_size += size_of_entry(&*span);
                stored.spans.insert(span.id.clone(), *span);
            }
            ChangeKind::AttemptFailed(attempt) => stored.add_attempt(*attempt),
            ChangeKind::Reported(report) => {
                drop(stored.reports.insert(report.to.step_id.clone(), *report))
            }
            ChangeKind::Superseded(news) => {
                let start = &mut stored.created.start;
                start.nominal_cancel = start.nominal_cancel.max(news.nominal_cancel);
                stored.unmet_waits.extend(news.unmet_waits);
            }
            ChangeKind::Queued(span) => {
                stored.queued += span;
                stored.queued_until = now.0;
            }
            ChangeKind::Warning(warning) => stored.warnings.push(warning),
            ChangeKind::RequestEnded(has_ended) => stored.has_request_ended = has_ended,
            ChangeKind::Streamed(part) => {
                stored.stream_size += size_of_entry(&part);
                stored.stream_writers.insert(part.writer, part.number);
                stored.stream.push(part.text);
            }
        }
    }

    fn count(&mut self, _bytes: usize) {
        self.stored.seq += 1;
    }

    fn same_durable(&self, other: &Self) -> bool {
        self.stored == other.stored
    }

    fn write_snapshot(&self, bytes: &mut Vec<u8>) -> Result<(), EncodeError> {
        self.stored.encode(bytes)
    }

    fn read_snapshot(id: Arc<str>, run_id: Uuid, bytes: Bytes) -> Option<Self> {
        Some(Self::of(id, run_id, Stored::decode(bytes).ok()?))
    }
}

impl State {
    pub(super) fn of(id: Arc<str>, run_id: Uuid, stored: Stored) -> Self {
        Self { id, run_id, stored, offered: BTreeSet::new(), running: BTreeMap::new(), sent: None }
    }
}
