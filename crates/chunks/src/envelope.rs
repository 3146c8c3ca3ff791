//! The stored form of a large record, and of the snapshot of a run that has one (docs/internals/chunks.md#the-envelope).

use std::collections::BTreeSet;
use std::ops::Range;

use bytes::Bytes;
use engine::values::ids::EventId;
use engine::workflows::workflow::record::{LeftOut, Stored};
use prost::Message;
use prost::encoding::{decode_varint, encode_varint};

pub(crate) use crate::schemas::envelope::{Block, Envelope, Input, Part};
use crate::{Error, View};

/// No protobuf begins with 0, and no snapshot has this version.
const MAGIC: &[u8] = b"\0chunks";
/// The magic, and the checksum of all that follows.
const HEADER: usize = MAGIC.len() + 4;

/// The record of a segment that lies in the envelope itself.
pub(crate) const OWN: u64 = 0;

/// The first 16 bytes of the SHA-256 of a chunk.
pub(crate) type Hash = [u8; 16];

/// Bytes in the chunks of one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    pub(crate) seq: u64,
    pub(crate) offset: u64,
    pub(crate) length: u64,
}

/// Whether a stored record or snapshot is an envelope.
pub fn is_envelope(stored: &[u8]) -> bool {
    stored.starts_with(MAGIC)
}

/// The ids of an envelope's events. `None` for a plain record or a damaged envelope.
pub fn event_ids(stored: &Bytes) -> Option<Range<EventId>> {
    let envelope = is_envelope(stored).then(|| Envelope::open(0, stored).ok())??;
    let first = envelope.first_event_id;
    Some(first..first.saturating_add(envelope.event_count.into()))
}

/// About the bytes of a view of a stored record.
pub fn size_of(stored: &Bytes, view: View) -> usize {
    let Some(Ok(envelope)) = is_envelope(stored).then(|| Envelope::open(0, stored)) else {
        return stored.len();
    };
    let inputs = envelope.inputs.iter().filter(|_| view == View::Whole).map(|input| &input.part);
    let parts = [&envelope.events, &envelope.rest].into_iter().chain(inputs);
    claimed_size(parts)
}

/// A damaged envelope may claim any size, so the sum has a bound.
fn claimed_size<'a>(parts: impl Iterator<Item = &'a Part>) -> usize {
    parts.map(Part::size).fold(0, u64::saturating_add).min(256 << 20) as usize
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

impl Envelope {
    pub(crate) fn open(seq: u64, stored: &Bytes) -> Result<Self, Error> {
        let Some((expected, body)) =
            stored.strip_prefix(MAGIC).and_then(|it| it.split_first_chunk::<4>())
        else {
            return Err(Error::damaged(seq, "it is no envelope"));
        };
        if checksum(body) != u32::from_le_bytes(*expected) {
            return Err(Error::damaged(seq, "the checksum of its envelope is wrong"));
        }
        Self::decode(stored.slice(HEADER..)).map_err(|error| Error::damaged(seq, error))
    }

    pub(crate) fn seal(&self) -> Bytes {
        let mut stored = Vec::with_capacity(self.stored_size());
        stored.extend_from_slice(MAGIC);
        stored.resize(HEADER, 0);
        self.encode_raw(&mut stored);
        let checksum = checksum(&stored[HEADER..]);
        stored[MAGIC.len()..HEADER].copy_from_slice(&checksum.to_le_bytes());
        stored.into()
    }

    pub(crate) fn stored_size(&self) -> usize {
        HEADER + self.encoded_len()
    }

    /// The bytes of the inputs of these scheduled events.
    pub(crate) fn size_of_inputs(&self, events: &BTreeSet<i64>) -> usize {
        let inputs = self.inputs.iter().filter(|input| events.contains(&input.scheduled_event_id));
        claimed_size(inputs.map(|input| &input.part))
    }

    /// The bytes of its chunks.
    pub(crate) fn chunks_size(&self) -> u64 {
        self.blocks.iter().map(Block::size).sum()
    }

    /// What its lean view says of it.
    pub(crate) fn stored(&self) -> Stored {
        let left_out = |input: &Input| LeftOut {
            scheduled_event_id: input.scheduled_event_id,
            size: input.left_out,
        };
        Stored { left_out: self.inputs.iter().map(left_out).collect(), saved: self.saved.clone() }
    }

    pub(crate) fn parts_mut(&mut self) -> impl Iterator<Item = &mut Part> {
        let inputs = self.inputs.iter_mut().map(|input| &mut input.part);
        [&mut self.events, &mut self.rest].into_iter().chain(inputs)
    }
}

impl Block {
    /// The bytes of its chunks.
    pub(crate) fn size(&self) -> u64 {
        self.lengths.iter().copied().map(u64::from).sum()
    }
}

impl Part {
    pub(crate) fn literal(bytes: Bytes) -> Self {
        Self { literal: bytes, ..Self::default() }
    }

    /// The part whose segments give these bytes.
    pub(crate) fn of_segments(bytes: &[u8], segments: impl IntoIterator<Item = Segment>) -> Self {
        let mut part =
            Self { size: bytes.len() as u64, checksum: checksum(bytes), ..Self::default() };
        part.set_segments(segments);
        part
    }

    /// Its bytes, unless it has segments.
    pub(crate) fn as_literal(&self) -> Option<&[u8]> {
        self.segments.is_empty().then_some(&self.literal[..])
    }

    pub(crate) fn size(&self) -> u64 {
        self.as_literal().map_or(self.size, |literal| literal.len() as u64)
    }

    /// How many of its bytes its own envelope has.
    pub(crate) fn own_size(&self) -> u64 {
        let own =
            self.segments().filter(|segment| segment.seq == OWN).map(|segment| segment.length);
        own.fold(self.literal.len() as u64, u64::saturating_add)
    }

    /// Whether its segments must give these bytes.
    pub(crate) fn is(&self, bytes: &[u8]) -> bool {
        bytes.len() as u64 == self.size && checksum(bytes) == self.checksum
    }

    pub(crate) fn segments(&self) -> impl Iterator<Item = Segment> + '_ {
        let mut rest = &self.segments[..];
        std::iter::from_fn(move || {
            let mut next = || decode_varint(&mut rest).ok();
            Some(Segment { seq: next()?, offset: next()?, length: next()? })
        })
    }

    pub(crate) fn set_segments(&mut self, segments: impl IntoIterator<Item = Segment>) {
        let mut encoded = Vec::new();
        for Segment { seq, offset, length } in segments {
            [seq, offset, length].into_iter().for_each(|it| encode_varint(it, &mut encoded));
        }
        self.segments = encoded.into();
    }

    /// The part that has only its first bytes, which are these.
    pub(crate) fn beginning(&self, bytes: &[u8]) -> Self {
        if self.as_literal().is_some() {
            return Self::literal(Bytes::copy_from_slice(bytes));
        }
        let mut left = bytes.len() as u64;
        let segments = self.segments().map_while(|segment| {
            let length = segment.length.min(left);
            left -= length;
            (length > 0).then_some(Segment { length, ..segment })
        });
        Self::of_segments(bytes, segments)
    }
}
