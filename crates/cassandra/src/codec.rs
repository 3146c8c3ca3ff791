//! The encoding of all that is stored or sent to a peer. The order of fields and variants is part of the format.

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use crate::error::{Result, unavailable};

pub(crate) type Digest = [u8; 16];

#[expect(clippy::expect_used, reason = "it fails only for a sequence without a length")]
pub(crate) fn encode<T: Serialize + ?Sized>(value: &T) -> Bytes {
    let bytes = postcard::to_vec(value).expect("each sequence has a length");
    bytes.into_boxed_slice().into()
}

pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    postcard::from_bytes(bytes).map_err(|error| {
        unavailable(format!(
            "a value of the type {} is damaged: {error}",
            std::any::type_name::<T>()
        ))
    })
}

/// The first half of the SHA-256 of the encoded value.
pub(crate) fn digest_of<T: Serialize + ?Sized>(value: &T) -> Digest {
    digest(&SHA256, &encode(value)).as_ref().first_chunk().copied().unwrap_or_default()
}
