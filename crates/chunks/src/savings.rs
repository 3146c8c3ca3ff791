//! What an envelope counts for the limit of a history, and to which kinds of events it is charged (docs/internals/chunks.md#sizes).

use engine::workflows::workflow::record::{Change, ChangeKind};
use engine::workflows::workflow::state::sizes::{ByFiller, Filler, trimmed};
use prost::Message as _;

use crate::envelope::Envelope;
use crate::events::events;

/// The bytes of a record's events less those that are charged to them, for [`Envelope::saved`].
///
/// A buffered event is charged when it is stored. It is then nearly free when it becomes history. No envelope costs more than its events, so
/// heartbeats are free, as they are in a plain record.
pub(crate) fn saved(envelope: &Envelope, lean_history: &[u8], changes: &[Change]) -> Vec<i64> {
    const INPUTS: usize = Filler::ActivityInputs as usize;
    let mut saved = ByFiller::default();
    for event in events(lean_history) {
        saved[event.filler() as usize] += signed(event.bytes.len());
    }
    let mut lean = saved;
    for change in changes {
        if let Some(ChangeKind::Buffered(event)) = &change.kind {
            lean[Filler::of(event.event_type) as usize] += signed(event.encoded_len());
        }
    }
    let lean_size: i64 = lean.iter().sum();
    let left_out: i64 = envelope.inputs.iter().map(|input| input.left_out).sum();
    saved[INPUTS] += left_out;
    let charged = signed(envelope.stored_size()).min(lean_size + left_out);

    // The kinds share the charge by the bytes that the run did not have yet.
    let own =
        signed(envelope.events.own_size() + envelope.rest.own_size()).clamp(1, lean_size.max(1));
    let mut new = lean.map(|size| share(own, size, lean_size));
    new[INPUTS] += signed(envelope.inputs.iter().map(|input| input.part.own_size()).sum::<u64>());
    let all_new = new.iter().sum();
    let shares = new.map(|size| share(charged, size, all_new));
    saved.iter_mut().zip(shares).for_each(|(saved, share)| *saved -= share);
    saved[Filler::Other as usize] -= charged - shares.iter().sum::<i64>();
    trimmed(&saved)
}

fn share(amount: i64, part: i64, all: i64) -> i64 {
    signed(i128::from(amount) * i128::from(part) / i128::from(all.max(1)))
}

pub(crate) fn signed(size: impl TryInto<i64>) -> i64 {
    size.try_into().unwrap_or(i64::MAX)
}
