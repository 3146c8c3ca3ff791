//! Random secrets.

use std::convert::Infallible;
use std::fmt::{self, Debug, Formatter};
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::{SecureRandom, SystemRandom};

/// Scanners for leaked secrets can look for this.
const KEY_PREFIX: &str = "steadfast_";

/// A text that must not reach a log. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The text itself.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// A text of `BYTES` random bytes, in characters that need no escaping.
    pub fn random<const BYTES: usize>() -> Self {
        Self(URL_SAFE_NO_PAD.encode(random_bytes::<BYTES>()))
    }

    pub fn password() -> Self {
        Self::random::<18>()
    }

    pub fn api_key() -> Self {
        Self(format!("{KEY_PREFIX}{}", Self::random::<32>().0))
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl FromStr for Secret {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.to_owned()))
    }
}

impl Debug for Secret {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("(secret)")
    }
}

pub fn random_bytes<const BYTES: usize>() -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    // This fails only on a system without a source of random numbers. There the server cannot start: its ids need one.
    #[allow(clippy::expect_used)]
    SystemRandom::new().fill(&mut bytes).expect("the system has random numbers");
    bytes
}
