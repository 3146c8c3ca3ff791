//! The digest of the first API key on a connection. A client sends the same key with each call, and to hash it again and again
//! would be the largest part of the cost of access control.

use std::fmt::{self, Debug, Formatter};
use std::sync::OnceLock;

use subtle::ConstantTimeEq as _;

use crate::digest::Digest;

/// The length of a header, and its bytes. The server's own keys fit.
type Words = [u64; 9];

/// It says nothing about the key's validity or its roles.
#[derive(Default)]
pub(crate) struct FirstKey(OnceLock<(Words, Digest)>);

impl FirstKey {
    /// The digest, if the first key came in this header.
    pub(crate) fn digest(&self, header: &[u8]) -> Option<Digest> {
        let (first, digest) = self.0.get()?;
        // Behind a proxy, a stranger may share the connection, and must learn nothing from the time that this takes.
        let difference =
            first.iter().zip(words(header)?).fold(0, |all, (one, other)| all | (one ^ other));
        bool::from(difference.ct_eq(&0)).then_some(*digest)
    }

    pub(crate) fn remember(&self, header: &[u8], digest: Digest) {
        if let Some(words) = words(header) {
            self.0.get_or_init(|| (words, digest));
        }
    }
}

impl Debug for FirstKey {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("FirstKey")
    }
}

/// `None` if the header is too long.
fn words(header: &[u8]) -> Option<Words> {
    let mut bytes = [[0; 8]; 9];
    bytes[0] = (header.len() as u64).to_ne_bytes();
    bytes[1..].as_flattened_mut().get_mut(..header.len())?.copy_from_slice(header);
    Some(bytes.map(u64::from_ne_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_header_has_the_same_digest() {
        let (key, header) = (FirstKey::default(), [b'k'; 64]);
        key.remember(&header[..60], Digest::of("first"));
        key.remember(b"second", Digest::of("second"));
        assert_eq!(key.digest(&header[..60]), Some(Digest::of("first")));
        let changed = (0..60).map(|at| [&header[..at], b"x", &header[at + 1..60]].concat());
        let others =
            [&header[..59], &header, &[b'k'; 65], b"second", &[&header[..60], b"\0"].concat()];
        for other in changed.chain(others.map(<[u8]>::to_vec)) {
            assert_eq!(key.digest(&other), None);
        }
    }
}
