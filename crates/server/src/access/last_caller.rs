//! Who made the last call on a gRPC connection. A client sends the same credential with each call. To hash it and to look up its
//! roles each time was a quarter of the cost of access control.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use subtle::ConstantTimeEq as _;
use tokio::time::Instant;

use super::control::Credential;
use super::principal::Principal;
use super::revision::Revision;
use crate::clock::wall_time;
use crate::sync::{Mutex, lock};

/// Only a lookup counts as a use of an API key, so the time of its last use may be early by this much.
const AGE_MAX: Duration = Duration::from_millis(100);
/// The connection does not keep a longer header, because nothing counts that memory.
const HEADER_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct LastCaller(Mutex<Option<Checked>>);

struct Checked {
    /// The header `authorization`. Without one, the caller is the connection's certificate.
    header: Option<Box<[u8]>>,
    credential: Credential,
    principal: Arc<Principal>,
    revision: Revision,
    valid_until: Instant,
}

impl LastCaller {
    /// The last caller, if it has sent the same header, has not expired, and `revision` shows no change since its lookup.
    pub(crate) fn recognise(
        &self,
        header: Option<&HeaderValue>,
        revision: Revision,
        now: Instant,
    ) -> Option<(Credential, Arc<Principal>)> {
        let last = lock(&self.0);
        let last = last.as_ref().filter(|it| it.revision == revision && now < it.valid_until)?;
        let is_same = match (&last.header, header) {
            (Some(known), Some(header)) => is_same_secret(known, header.as_bytes()),
            (known, header) => known.is_none() && header.is_none(),
        };
        is_same.then(|| (last.credential.clone(), Arc::clone(&last.principal)))
    }

    /// Keeps a caller that the server has accepted. `revision` and `now` must be from before the lookup of `principal`.
    pub(crate) fn remember(
        &self,
        header: Option<&HeaderValue>,
        (credential, principal): (&Credential, &Arc<Principal>),
        revision: Revision,
        now: Instant,
    ) {
        if principal.unknown.is_some() || header.is_some_and(|header| header.len() > HEADER_MAX) {
            return;
        }
        let left = principal.expires.map_or(AGE_MAX, |end| end.since(wall_time()).min(AGE_MAX));
        *lock(&self.0) = Some(Checked {
            header: header.map(|header| header.as_bytes().into()),
            credential: credential.clone(),
            principal: Arc::clone(principal),
            revision,
            valid_until: now + left,
        });
    }
}

/// Behind a proxy, a stranger may share the connection. The time that this takes must not show where the two differ.
fn is_same_secret(one: &[u8], other: &[u8]) -> bool {
    // `ct_eq` of slices would handle one byte at a time.
    let difference = one.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other));
    one.len() == other.len() && bool::from(difference.ct_eq(&0))
}

#[cfg(test)]
mod tests {
    use super::super::principal::Unknown;
    use super::super::revision::Revisions;
    use super::*;

    const KEY: &str = "Bearer steadfast_0123456789";

    /// Whether a connection that has seen `principal` with [`KEY`] recognises a later call.
    fn recognises(principal: &Arc<Principal>, header: Option<&str>, later: Duration) -> bool {
        let (last, revision, now) = (LastCaller::default(), Revision::default(), Instant::now());
        let key = HeaderValue::from_static(KEY);
        last.remember(Some(&key), (&Credential::NONE, principal), revision, now);
        let header = header.map(|header| HeaderValue::from_str(header).unwrap());
        last.recognise(header.as_ref(), revision, now + later).is_some()
    }

    #[test]
    fn only_the_same_header_is_the_same_caller() {
        let known = Principal::known("key:ci".into(), Vec::new());
        assert!(recognises(&known, Some(KEY), Duration::ZERO));
        assert!(!recognises(&known, None, Duration::ZERO));
        let changed = (0..KEY.len()).map(|at| format!("{}#{}", &KEY[..at], &KEY[at + 1..]));
        for other in changed.chain([String::new(), KEY[..10].to_owned(), format!("{KEY}0")]) {
            assert!(!recognises(&known, Some(&other), Duration::ZERO), "{other}");
        }
    }

    #[test]
    fn an_old_expired_or_refused_caller_is_checked_again() {
        assert!(!recognises(&Principal::known("key:ci".into(), Vec::new()), Some(KEY), AGE_MAX));
        let end = wall_time().after(AGE_MAX / 2);
        let expiring = Principal::known_until("key:ci".into(), Vec::new(), Some(end));
        assert!(!recognises(&expiring, Some(KEY), AGE_MAX / 2));
        assert!(!recognises(&Principal::unknown(Unknown::KeysUnread), Some(KEY), Duration::ZERO));
    }

    #[test]
    fn a_certificate_is_checked_again_after_a_change_and_never_stands_for_a_header() {
        let (last, revisions, now) = (LastCaller::default(), Revisions::default(), Instant::now());
        let known = Principal::known("cert:ci".into(), Vec::new());
        last.remember(None, (&Credential::NONE, &known), revisions.current(), now);
        assert!(last.recognise(None, revisions.current(), now).is_some());
        let empty = HeaderValue::from_static("");
        assert!(last.recognise(Some(&empty), revisions.current(), now).is_none());
        revisions.advance();
        assert!(last.recognise(None, revisions.current(), now).is_none());
    }
}
