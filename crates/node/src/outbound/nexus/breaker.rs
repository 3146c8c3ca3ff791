//! A circuit breaker for each destination. If a destination does not answer, the server stops calling it for a while.
//! So the destination can recover, and calls that wait for it do not crowd out the others.

use std::time::Duration;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use tokio::time::Instant;
use uuid::Uuid;

/// More failures in a row than this open a breaker.
const FAILURES_MAX: u32 = 5;
/// How long a breaker stays open before one request may try again.
const OPEN_FOR: Duration = Duration::from_secs(60);
/// If there are more breakers than this, those that are not open are forgotten.
const KNOWN_MAX: usize = 4096;

/// The caller's namespace, and where its request goes: the name of an endpoint, or the address of a server.
pub(super) type Destination = (Uuid, String);

/// The destination of a request to an endpoint or a URL. All URLs of a server are one destination: each callback may
/// have its own URL.
pub(super) fn destination(namespace: Uuid, to: &str) -> Destination {
    let server = to.find("://").map_or(0, |at| at + 3);
    let end = to[server..].find(['/', '?']);
    let end = end.map_or(to.len(), |at| server + at);
    (namespace, to[..end].to_owned())
}

#[derive(Debug, Default)]
pub struct Breakers {
    known: Mutex<HashMap<Destination, Breaker>>,
}

#[derive(Debug, Default)]
struct Breaker {
    failures: u32,
    /// Set while the breaker is open. From this time on, one request may try.
    retry_at: Option<Instant>,
}

impl Breakers {
    /// Whether the server holds back requests to this destination.
    pub fn is_open(&self, namespace: Uuid, to: &str) -> bool {
        let known = lock(&self.known);
        let breaker = known.get(&destination(namespace, to));
        breaker.is_some_and(|breaker| breaker.retry_at.is_some())
    }

    /// Waits until a request may be made. Returns false if the request is no longer wanted. This is checked before the
    /// request gets its turn: a destination that was down is tried with only one request per minute, which must not be
    /// wasted.
    pub(super) async fn wait_for_turn<F>(
        &self,
        destination: &Destination,
        is_wanted: impl Fn() -> F,
    ) -> bool
    where
        F: Future<Output = bool>,
    {
        while let Some(until) = self.held_until(destination, Instant::now()) {
            tokio::time::sleep_until(until).await;
            if !is_wanted().await {
                return false;
            }
        }
        true
    }

    /// `Some` is the time until which a request must wait, and `None` lets it proceed. When the
    /// wait is over, the first request becomes the probe, and the breaker stays open for the others
    /// for another [`OPEN_FOR`].
    fn held_until(&self, destination: &Destination, now: Instant) -> Option<Instant> {
        let mut known = lock(&self.known);
        let retry_at = known.get_mut(destination)?.retry_at.as_mut()?;
        if *retry_at > now {
            return Some(*retry_at);
        }
        *retry_at = now + OPEN_FOR;
        None
    }

    /// Records whether the destination has answered a request.
    pub(super) fn record(&self, destination: &Destination, answered: bool) {
        self.record_at(destination, answered, Instant::now());
    }

    fn record_at(&self, destination: &Destination, answered: bool, now: Instant) {
        let mut known = lock(&self.known);
        if answered {
            if let Some(breaker) = known.get_mut(destination) {
                *breaker = Breaker::default();
            }
            return;
        }
        if known.len() >= KNOWN_MAX {
            known.retain(|_, breaker| breaker.retry_at.is_some());
        }
        let breaker = known.entry(destination.clone()).or_default();
        breaker.failures = breaker.failures.saturating_add(1);
        if breaker.failures > FAILURES_MAX {
            breaker.retry_at = Some(now + OPEN_FOR);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_urls_of_a_server_are_one_destination() {
        let to = |to| destination(Uuid::nil(), to).1;
        for url in ["http://a:1", "http://a:1/", "http://a:1/b/c", "http://a:1?b"] {
            assert_eq!(to(url), "http://a:1");
        }
        assert_eq!(to("endpoint"), "endpoint");
    }

    #[tokio::test(start_paused = true)]
    async fn an_unwanted_request_leaves_its_turn_to_the_next() {
        let breakers = Breakers::default();
        let to = destination(Uuid::nil(), "endpoint");
        for _ in 0..=FAILURES_MAX {
            breakers.record(&to, false);
        }
        let [unwanted, wanted] = [false, true].map(|wanted| {
            let (breakers, to) = (&breakers, &to);
            async move { breakers.wait_for_turn(to, async || wanted).await }
        });
        let both = async { tokio::join!(biased; unwanted, wanted) };
        let admitted = tokio::time::timeout(OPEN_FOR * 3 / 2, both).await;
        assert_eq!(admitted, Ok((false, true)));
    }

    #[test]
    fn it_opens_after_many_failures_and_lets_one_try() {
        let breakers = Breakers::default();
        let to = (Uuid::nil(), "ep".to_owned());
        let now = Instant::now();
        for _ in 0..FAILURES_MAX {
            breakers.record_at(&to, false, now);
        }
        assert_eq!(breakers.held_until(&to, now), None);
        breakers.record_at(&to, false, now);
        assert!(breakers.is_open(Uuid::nil(), "ep"));
        assert!(!breakers.is_open(Uuid::nil(), "other"));
        let later = now + OPEN_FOR;
        assert_eq!(breakers.held_until(&to, now), Some(later));
        assert_eq!(breakers.held_until(&to, later), None);
        // The next request waits for the result of the first.
        assert_eq!(breakers.held_until(&to, later), Some(later + OPEN_FOR));
        breakers.record_at(&to, true, later);
        assert!(!breakers.is_open(Uuid::nil(), "ep"));
        assert_eq!(breakers.held_until(&to, later), None);
    }
}
