//! Where chunks begin and end. Any cut is correct. A good one gives the same chunks wherever the same bytes are.

use std::ops::Range;

use fastcdc::v2020::FastCDC;

use crate::wire;

/// The sizes of a chunk.
const MIN: usize = 1 << 10;
const AVERAGE: usize = 4 << 10;
const MAX: usize = 16 << 10;

/// A field of this size begins and ends a chunk.
const FIELD_MIN: usize = 2 << 10;
/// The data of payloads is less deep in any record.
const DEPTH_MAX: usize = 12;

/// Cuts bytes into chunks. They are a protobuf message from `message_start` on.
///
/// The ids, times and lengths around a payload differ each time. So a chunk also ends where a payload's data begins or ends.
pub(crate) fn chunks(bytes: &[u8], message_start: usize) -> impl Iterator<Item = &[u8]> {
    let mut cuts = vec![0];
    cut_at_fields(bytes, message_start..bytes.len(), DEPTH_MAX, &mut cuts);
    cuts.push(bytes.len());
    let pieces = (1..cuts.len()).map(move |next| &bytes[cuts[next - 1]..cuts[next]]);
    pieces.flat_map(|piece| {
        FastCDC::new(piece, MIN, AVERAGE, MAX).map(move |it| &piece[it.offset..][..it.length])
    })
}

/// Adds the ends of the innermost large fields within a range, in their order.
fn cut_at_fields(bytes: &[u8], range: Range<usize>, depth: usize, cuts: &mut Vec<usize>) {
    let Some(message) = bytes.get(range.clone()).filter(|it| depth > 0 && wire::is_message(it))
    else {
        return;
    };
    for field in wire::fields(message).filter(|field| field.body.len() >= FIELD_MIN) {
        let body = range.start + field.body.start..range.start + field.body.end;
        let before = cuts.len();
        cut_at_fields(bytes, body.clone(), depth - 1, cuts);
        if cuts.len() == before {
            cuts.extend([body.start, body.end]);
        }
    }
}
