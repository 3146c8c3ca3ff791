//! Ranges of keys.

use bytes::Bytes;

pub(crate) type KeyRange = std::ops::Range<Bytes>;

/// The keys that begin with a prefix. No key begins with the byte 255.
pub(crate) fn prefixed(prefix: &[u8]) -> KeyRange {
    let end = match prefix.iter().rposition(|byte| *byte < u8::MAX) {
        Some(last) => [&prefix[..last], &[prefix[last] + 1]].concat(),
        None => vec![u8::MAX],
    };
    Bytes::copy_from_slice(prefix)..end.into()
}

/// The least key that is greater.
pub(crate) fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}
