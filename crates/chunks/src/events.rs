//! Takes the inputs of activities out of an encoded `History`, and puts them back. Nothing is decoded, so all other bytes stay as they are.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use engine::values::ids::EventId;
use engine::workflows::workflow::state::sizes::Filler;
use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};
use proto::temporal::api::common::v1::{Payload, Payloads};

use crate::wire::{self, Field};

/// The number of `History.events`.
const EVENTS: u32 = 1;
/// The numbers of fields of `HistoryEvent`.
const EVENT_ID: u32 = 1;
const EVENT_TYPE: u32 = 3;
const ACTIVITY_SCHEDULED: u32 = 15;
/// The number of `ActivityTaskScheduledEventAttributes.input`.
const INPUT: u32 = 6;

pub(crate) struct Event<'a> {
    pub(crate) id: EventId,
    pub(crate) bytes: &'a [u8],
    /// Its place in the history, with its key and its length.
    pub(crate) place: Range<usize>,
}

impl<'a> Event<'a> {
    pub(crate) fn filler(&self) -> Filler {
        Filler::of(i32::try_from(wire::integer(self.bytes, EVENT_TYPE)).unwrap_or(0))
    }

    /// Its encoded input, if it schedules an activity.
    pub(crate) fn input(&self) -> Option<&'a [u8]> {
        let (attributes, input) = self.input_fields()?;
        Some(&self.bytes[attributes.body][input.body])
    }

    /// Its size with another input.
    pub(crate) fn size_with(&self, input: &[u8]) -> usize {
        self.input_fields().map_or(self.bytes.len(), |(attributes, old)| {
            let attributes_size = size_with(attributes.body.len(), &old, input.len());
            size_with(self.bytes.len(), &attributes, attributes_size)
        })
    }

    fn put_with(&self, input: &[u8], history: &mut Vec<u8>) {
        put_header(EVENTS, self.size_with(input), history);
        let Some((attributes, old)) = self.input_fields() else {
            return history.extend_from_slice(self.bytes);
        };
        let within = &self.bytes[attributes.body.clone()];
        history.extend_from_slice(&self.bytes[..attributes.start]);
        put_header(ACTIVITY_SCHEDULED, size_with(within.len(), &old, input.len()), history);
        history.extend_from_slice(&within[..old.start]);
        put_header(INPUT, input.len(), history);
        history.extend_from_slice(input);
        history.extend_from_slice(&within[old.body.end..]);
        history.extend_from_slice(&self.bytes[attributes.body.end..]);
    }

    /// The field of its attributes, and that of the input within them.
    fn input_fields(&self) -> Option<(Field, Field)> {
        let attributes = wire::find(self.bytes, ACTIVITY_SCHEDULED)?;
        let input = wire::find(&self.bytes[attributes.body.clone()], INPUT)?;
        Some((attributes, input))
    }
}

pub(crate) fn events(history: &[u8]) -> impl Iterator<Item = Event<'_>> {
    let fields = wire::fields(history).filter(|field| field.number == EVENTS && field.has_length);
    fields.map(move |field| {
        let place = field.start..field.body.end;
        let bytes = &history[field.body];
        Event { id: wire::integer(bytes, EVENT_ID).cast_signed(), bytes, place }
    })
}

/// The history with other inputs in some events.
pub(crate) fn with_inputs(history: &Bytes, inputs: &BTreeMap<EventId, Bytes>) -> Bytes {
    if inputs.is_empty() {
        return history.clone();
    }
    let replaced = || events(history).filter_map(|event| Some((inputs.get(&event.id)?, event)));
    let size = replaced().fold(history.len(), |size, (input, event)| {
        size - event.place.len() + field_size(EVENTS, event.size_with(input))
    });
    let mut result = Vec::with_capacity(size);
    let mut at = 0;
    for (input, event) in replaced() {
        result.extend_from_slice(&history[at..event.place.start]);
        event.put_with(input, &mut result);
        at = event.place.end;
    }
    result.extend_from_slice(&history[at..]);
    result.into()
}

/// What a lean view has in place of an input of this many bytes. Each SDK can decode it.
pub(crate) fn placeholder(size: usize) -> Bytes {
    let metadata = [
        ("encoding".to_owned(), Bytes::from_static(b"binary/null")),
        (proto::LEFT_OUT_BYTES.to_owned(), size.to_string().into()),
    ];
    let payload = Payload { metadata: metadata.into(), ..Payload::default() };
    Payloads { payloads: vec![payload] }.encode_to_vec().into()
}

/// The size of the input that a lean view has replaced by these payloads. `None` if they are an ordinary input.
pub fn left_out_size(input: &Payloads) -> Option<u64> {
    let [payload] = input.payloads.as_slice() else { return None };
    std::str::from_utf8(payload.metadata.get(proto::LEFT_OUT_BYTES)?).ok()?.parse().ok()
}

/// The size of a message in which a field gets a body of another size.
fn size_with(message: usize, field: &Field, body: usize) -> usize {
    message - (field.body.end - field.start) + field_size(field.number, body)
}

fn field_size(number: u32, body: usize) -> usize {
    key_len(number) + encoded_len_varint(body as u64) + body
}

fn put_header(number: u32, body: usize, message: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, message);
    encode_varint(body as u64, message);
}
