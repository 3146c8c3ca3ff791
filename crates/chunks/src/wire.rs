//! Finds the fields of a protobuf message without decoding it.

use std::ops::Range;

use prost::encoding::{WireType, decode_key, decode_varint};

/// A field, by its place in its message.
#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) number: u32,
    /// Where its key begins.
    pub(crate) start: usize,
    /// Its content, without its key and its length.
    pub(crate) body: Range<usize>,
    /// Whether its content is bytes or a message.
    pub(crate) has_length: bool,
}

/// The fields of a message, up to the first that does not parse.
pub(crate) fn fields(message: &[u8]) -> impl Iterator<Item = Field> + '_ {
    std::iter::successors(field_at(message, 0), |last| field_at(message, last.body.end))
}

pub(crate) fn is_message(bytes: &[u8]) -> bool {
    fields(bytes).last().map_or(0, |last| last.body.end) == bytes.len()
}

/// The first field of this number that has a length.
pub(crate) fn find(message: &[u8], number: u32) -> Option<Field> {
    fields(message).find(|field| field.number == number && field.has_length)
}

/// The value of an integer field.
pub(crate) fn integer(message: &[u8], number: u32) -> u64 {
    let field = fields(message).find(|field| field.number == number);
    field.and_then(|field| decode_varint(&mut &message[field.body]).ok()).unwrap_or(0)
}

fn field_at(message: &[u8], start: usize) -> Option<Field> {
    let mut rest = message.get(start..).filter(|rest| !rest.is_empty())?;
    let (number, wire_type) = decode_key(&mut rest).ok()?;
    let length = match wire_type {
        WireType::LengthDelimited => usize::try_from(decode_varint(&mut rest).ok()?).ok()?,
        WireType::Varint => rest.iter().position(|byte| *byte < 0x80)? + 1,
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::StartGroup | WireType::EndGroup => return None,
    };
    let begin = message.len() - rest.len();
    let has_length = wire_type == WireType::LengthDelimited;
    (length <= rest.len()).then(|| Field { number, start, body: begin..begin + length, has_length })
}
