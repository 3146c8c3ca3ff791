//! The hashes by which the server recognises secrets.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};

/// The SHA-256 hash of a secret, as text. Keys and tokens are too long to guess, so a fast hash is enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digest([u8; 43]);

impl Digest {
    pub fn of(secret: &str) -> Self {
        let mut text = [0; 43];
        // 32 bytes are 43 characters, so they fit.
        let _ = URL_SAFE_NO_PAD.encode_slice(digest(&SHA256, secret.as_bytes()), &mut text);
        Self(text)
    }

    /// The digest whose [`Self::as_str`] is this text.
    pub fn read(text: &str) -> Option<Self> {
        text.as_bytes().try_into().ok().map(Self)
    }

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

pub fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored keys depend on this.
    #[test]
    fn a_digest_is_sha_256() {
        assert_eq!(Digest::of("abc").as_str(), "ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0");
    }
}
