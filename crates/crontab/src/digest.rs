//! What the server gets in place of a text. Digests are stored, so the way to make them must not change.

use std::fmt;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

/// 48 bits, which each reader of JSON keeps exactly.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Digest(u64);

impl Digest {
    pub(crate) const NONE: Self = Self(0);

    pub(crate) fn of(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut context = Context::new(&SHA256);
        for part in parts {
            let part = part.as_ref();
            context.update(&(part.len() as u64).to_be_bytes());
            context.update(part);
        }
        let whole = context.finish();
        Self(whole.as_ref().iter().take(6).fold(0, |sum, byte| (sum << 8) | u64::from(*byte)))
    }

    pub(crate) fn combine(all: impl IntoIterator<Item = Self>) -> Self {
        Self::of(all.into_iter().map(|digest| digest.0.to_be_bytes()))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&format!("{:012x}", self.0))
    }
}
