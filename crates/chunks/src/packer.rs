//! Makes the envelopes of one run.

use std::collections::BTreeMap;

use bytes::Bytes;
use engine::values::ids::EventId;
use engine::workflows::workflow::record::Stored;
use engine::workflows::workflow::state::sizes::LARGE_INPUT;
use engine::workflows::workflow::{Record, State, lean_snapshot};
use ring::digest::{SHA256, digest};

use crate::cut;
use crate::envelope::{Block, Envelope, Hash, Input, OWN, Part, Segment};
use crate::events::{events, placeholder, with_inputs};
use crate::index::Index;
use crate::savings::{saved, signed};

/// A smaller part is stored as it is. So the usual lean view needs no block.
const LITERAL_MAX: usize = 2 << 10;
/// A shard waits for the compression.
const ZSTD_LEVEL: i32 = 1;

/// What a run's journal has, as far as new envelopes may refer to it.
///
/// It counts on each envelope that it has made. If one is not stored, the packer must be dropped; a [`Fold`](crate::Fold) gives a new one.
#[derive(Debug, Default)]
pub struct Packer {
    index: Index,
    /// The record of each input that is left out, by the scheduled event. A snapshot removes those of ended activities.
    pub(crate) input_records: BTreeMap<EventId, u64>,
}

/// A record in its envelope.
#[derive(Debug)]
pub struct Packed {
    pub bytes: Bytes,
    pub lean_history: Bytes,
    /// For [`State::note_stored`].
    pub stored: Stored,
}

impl Packer {
    /// Makes the envelope of the record with this number.
    pub fn pack(&mut self, seq: u64, record: &Record) -> Packed {
        let mut draft = Draft::new(&mut self.index, seq);
        let (mut envelope, mut placeholders) = (Envelope::default(), BTreeMap::new());
        for event in events(&record.history) {
            if envelope.event_count == 0 {
                envelope.first_event_id = event.id;
            }
            envelope.event_count += 1;
            let Some(input) = event.input().filter(|input| input.len() >= LARGE_INPUT) else {
                continue;
            };
            let placeholder = placeholder(input.len());
            envelope.inputs.push(Input {
                scheduled_event_id: event.id,
                left_out: signed(event.bytes.len() - event.size_with(&placeholder)),
                part: draft.part(input, 0),
            });
            placeholders.insert(event.id, placeholder);
        }
        let lean_history = with_inputs(&record.history, &placeholders);
        envelope.events = draft.part(&lean_history, 0);
        envelope.rest = draft.part(&rest_of(record), 0);
        envelope.blocks.extend(draft.into_block());
        envelope.saved = saved(&envelope, &lean_history, &record.changes);
        self.note(seq, &envelope);
        Packed { bytes: envelope.seal(), lean_history, stored: envelope.stored() }
    }

    /// The snapshot of the run, and of this packer. It refers to the journal for all large values.
    pub fn snapshot(&mut self, state: &State) -> Option<Bytes> {
        self.input_records.retain(|event_id, _| state.activities.contains(event_id));
        let lean = lean_snapshot(state, &|event_id| self.input_records.contains_key(&event_id))?;
        let mut draft = Draft::new(&mut self.index, state.core.seq);
        // The first byte is the version.
        let mut envelope = Envelope { rest: draft.part(&lean, 1), ..Envelope::default() };
        // The next snapshot replaces it, so nothing may refer to its chunks.
        let block = draft.into_block().map(|block| Block { hashes: Bytes::new(), ..block });
        envelope.blocks.extend(block);
        envelope.input_records.clone_from(&self.input_records);
        self.index.save(&mut envelope);
        Some(envelope.seal())
    }

    /// A rough estimate of its bytes in memory.
    pub fn weight(&self) -> usize {
        self.index.weight() + self.input_records.len() * 32
    }

    pub(crate) fn restore(snapshot: &Envelope) -> Self {
        Self { index: Index::restore(snapshot), input_records: snapshot.input_records.clone() }
    }

    /// Notes a record of the journal.
    pub(crate) fn note(&mut self, seq: u64, envelope: &Envelope) {
        self.index.add(seq, envelope);
        let inputs = envelope.inputs.iter().map(|input| (input.scheduled_event_id, seq));
        self.input_records.extend(inputs);
    }
}

/// A record's history is its first field. These bytes follow it.
pub(crate) fn rest_of(record: &Record) -> Bytes {
    Record { history: Bytes::new(), stored: None, ..record.clone() }.encode()
}

/// The chunks of an envelope that is being made.
struct Draft<'a> {
    index: &'a mut Index,
    seq: u64,
    own: BTreeMap<Hash, Segment>,
    chunks: Vec<u8>,
    lengths: Vec<u32>,
    hashes: Vec<u8>,
}

impl<'a> Draft<'a> {
    fn new(index: &'a mut Index, seq: u64) -> Self {
        let (chunks, lengths, hashes) = (Vec::new(), Vec::new(), Vec::new());
        Self { index, seq, own: BTreeMap::new(), chunks, lengths, hashes }
    }

    /// Adds bytes, which are a protobuf message from `message_start` on.
    fn part(&mut self, bytes: &[u8], message_start: usize) -> Part {
        if bytes.len() < LITERAL_MAX {
            return Part::literal(Bytes::copy_from_slice(bytes));
        }
        let mut segments: Vec<Segment> = Vec::new();
        for chunk in cut::chunks(bytes, message_start) {
            let segment = self.place(chunk);
            match segments.last_mut() {
                Some(last)
                    if (last.seq, last.offset + last.length) == (segment.seq, segment.offset) =>
                {
                    last.length += segment.length;
                }
                _ => segments.push(segment),
            }
        }
        Part::of_segments(bytes, segments)
    }

    /// Finds a chunk, or adds it.
    fn place(&mut self, chunk: &[u8]) -> Segment {
        let mut hash = Hash::default();
        hash.copy_from_slice(&digest(&SHA256, chunk).as_ref()[..size_of::<Hash>()]);
        if let Some(segment) =
            self.index.find(&hash, self.seq).or_else(|| self.own.get(&hash).copied())
        {
            return segment;
        }
        let segment =
            Segment { seq: OWN, offset: self.chunks.len() as u64, length: chunk.len() as u64 };
        self.own.insert(hash, segment);
        self.chunks.extend_from_slice(chunk);
        // A chunk has a few KiB.
        self.lengths.push(chunk.len() as u32);
        self.hashes.extend_from_slice(&hash);
        segment
    }

    fn into_block(self) -> Option<Block> {
        let Self { chunks, lengths, hashes, .. } = self;
        if chunks.is_empty() {
            return None;
        }
        let compressed = zstd::bulk::compress(&chunks, ZSTD_LEVEL).ok();
        let bytes = compressed.filter(|it| it.len() < chunks.len()).unwrap_or(chunks);
        Some(Block { bytes: bytes.into(), lengths, hashes: hashes.into() })
    }
}
