//! Where a run is in its pack, and the body of its pointer.

use std::ops::Range;

use bytes::Bytes;
use prost::encoding::encode_varint;

use super::take_number;

/// The first byte of a pointer's body.
const VERSION: u8 = 1;

/// The blocks that have a run's records. They have the same numbers in each generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    pub(super) first: u32,
    pub(super) count: u32,
}

impl Place {
    #[must_use]
    pub fn pointer_body(self, stub: &[u8]) -> Bytes {
        let mut body = vec![VERSION];
        encode_varint(self.first.into(), &mut body);
        encode_varint(self.count.into(), &mut body);
        body.extend_from_slice(stub);
        body.into()
    }

    /// The place and the stub in the body of a pointer. `None` if it is damaged.
    #[must_use]
    pub fn read(body: &Bytes) -> Option<(Self, Bytes)> {
        let mut rest = body.starts_with(&[VERSION]).then(|| body.slice(1..))?;
        let first = take_number(&mut rest)?.try_into().ok()?;
        let count = take_number(&mut rest)?.try_into().ok()?;
        Some((Self { first, count }, rest))
    }

    pub(super) fn blocks(self) -> Range<usize> {
        self.first as usize..self.first.saturating_add(self.count) as usize
    }
}
