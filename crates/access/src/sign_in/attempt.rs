//! One sign-in with the provider, from the browser's departure to its return.
//!
//! The browser keeps the attempt in a cookie, and `state`, `nonce` and the PKCE verifier are derived from its secret. So all
//! three belong to this browser, any server can finish the attempt, and strangers who begin attempts use no memory.

use std::time::Duration;

use base::digest::Digest;
use base::secret::Secret;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use engine::values::time::Timestamp;

/// How long a visitor may take at the provider.
pub const ATTEMPT_TIME: Duration = Duration::from_secs(600);

/// A secret, the second of the beginning, and the page that the visitor wants, with dots between them.
#[derive(Debug)]
pub struct Attempt(Secret);

impl Attempt {
    pub fn new(next: &str, now: Timestamp) -> Self {
        let (secret, next) = (Secret::random::<32>(), URL_SAFE_NO_PAD.encode(next));
        Self(format!("{}.{}.{next}", secret.expose(), seconds(now)).into())
    }

    /// The attempt in a cookie, if it has this state and is not too old.
    pub fn resume(cookie: &str, state: &str, now: Timestamp) -> Option<Self> {
        let attempt = Self(cookie.to_owned().into());
        let age = seconds(now).abs_diff(Self::began(cookie)?);
        (attempt.state().as_str() == state && age < ATTEMPT_TIME.as_secs()).then_some(attempt)
    }

    /// The second in which the attempt in a cookie began.
    pub fn began(cookie: &str) -> Option<i64> {
        part(cookie, 1).parse().ok()
    }

    pub fn cookie(&self) -> &str {
        self.0.expose()
    }

    /// The page that the visitor wants. The browser may have changed it.
    pub fn next(&self) -> Option<String> {
        String::from_utf8(URL_SAFE_NO_PAD.decode(part(self.cookie(), 2)).ok()?).ok()
    }

    fn derive(&self, purpose: &str) -> Digest {
        Digest::of(&format!("{purpose}:{}", self.cookie()))
    }

    pub fn state(&self) -> Digest {
        self.derive("state")
    }

    pub(super) fn nonce(&self) -> Digest {
        self.derive("nonce")
    }

    pub(super) fn verifier(&self) -> Digest {
        self.derive("verifier")
    }

    /// By the method S256 of RFC 7636.
    pub(super) fn challenge(&self) -> Digest {
        Digest::of(self.verifier().as_str())
    }
}

fn part(cookie: &str, number: usize) -> &str {
    cookie.split('.').nth(number).unwrap_or_default()
}

fn seconds(time: Timestamp) -> i64 {
    time.0 / 1_000_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attempt_needs_its_own_state_and_ends() {
        let second = |count: i64| Timestamp(count * 1_000_000_000);
        let (attempt, other) = (Attempt::new("/a.b", second(0)), Attempt::new("/a.b", second(0)));
        let resume =
            |cookie: &str, at| Attempt::resume(cookie, attempt.state().as_str(), second(at));
        assert_eq!(resume(attempt.cookie(), 599).unwrap().next().unwrap(), "/a.b");
        assert!(resume(attempt.cookie(), 600).is_none());
        assert!(resume(other.cookie(), 0).is_none());
        assert!(resume(&attempt.cookie().replace(".0.", ".600."), 600).is_none());
    }
}
