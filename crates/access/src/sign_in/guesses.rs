//! Slows down those who guess passwords, without locking the user out (docs/reference/security.md#wrong-passwords).
//!
//! Each guess uses up an allowance, which grows back with time. A right password gives its guess back. Names that do not
//! exist count like those that do. Sign-ins that succeed have an allowance, too, because each one writes to the disk.
//!
//! A node of a cluster tells the others what it has not given back, so more nodes allow no more guesses.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use base::hosts::network;
use base::secret::Secret;
use base::sync::{Mutex, lock};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node::peers::{Kind, PeerRequest};
use ring::hmac;
use tokio::time::Instant;

use crate::changes::USER;
use crate::control::AccessControl;
pub use crate::schemas::sign_in::Spent;

/// The allowances of one kind share this many places, by a hash that callers cannot predict. So strangers can neither make the table
/// grow nor push an entry out of it.
const PLACES: usize = 1 << 16;
const KINDS: usize = 5;

/// Who tries a password.
#[derive(Debug, Clone, Copy)]
pub struct Guesser<'a> {
    name: &'a str,
    network: Option<IpAddr>,
    /// The mark of a browser in which this user has signed in before.
    known_browser: Option<&'a str>,
}

#[derive(Debug, Clone, Copy, Hash)]
enum Allowance<'a> {
    NameFromNetwork(&'a str, Option<IpAddr>),
    Name(&'a str),
    Network(Option<IpAddr>),
    Browser(&'a str),
    /// The sign-ins of a principal, with any proof.
    SignIns(&'a str),
}

impl PeerRequest for Spent {
    const KIND: Kind = Kind::Spent;
    type Response = ();
}

impl Spent {
    pub fn guess(Guesser { name, network, known_browser }: Guesser<'_>) -> Self {
        Self {
            name: name.to_owned(),
            network: network.map(|network| network.to_string()),
            known_browser: known_browser.map(str::to_owned),
            is_sign_in: false,
        }
    }

    pub fn sign_in(principal: &str) -> Self {
        Self { name: principal.to_owned(), is_sign_in: true, ..Self::default() }
    }

    fn allowances(&self) -> Vec<Allowance<'_>> {
        if self.is_sign_in {
            return vec![Allowance::SignIns(&self.name)];
        }
        let network = self.network.as_ref().and_then(|network| network.parse().ok());
        Guesser { name: &self.name, network, known_browser: self.known_browser.as_deref() }
            .allowances()
    }
}

impl Allowance<'_> {
    /// Its part of the table. In a shared place, one that grows back slowly would keep a faster one empty.
    fn kind(self) -> usize {
        match self {
            Self::NameFromNetwork(..) => 0,
            Self::Name(_) => 1,
            Self::Network(_) => 2,
            Self::Browser(_) => 3,
            Self::SignIns(_) => 4,
        }
    }

    /// How many guesses it has, and after how many seconds one grows back. One network alone cannot use up that of a name.
    fn size(self) -> (u32, u32) {
        match self {
            Self::NameFromNetwork(..) | Self::Browser(_) => (5, 30),
            Self::Name(_) => (20, 6),
            Self::Network(_) => (30, 2),
            Self::SignIns(_) => (30, 10),
        }
    }
}

impl<'a> Guesser<'a> {
    /// `mark` is what the browser got from [`browser_mark`], if anything.
    pub fn new(
        access: &AccessControl,
        name: &'a str,
        address: Option<IpAddr>,
        mark: Option<&'a str>,
    ) -> Self {
        let is_valid = |mark: &&str| {
            let parts = mark.split_once('.').zip(mark_key(access, name));
            parts.is_some_and(|((id, tag), key)| {
                let tag = URL_SAFE_NO_PAD.decode(tag).unwrap_or_default();
                hmac::verify(&key, id.as_bytes(), &tag).is_ok()
            })
        };
        Self { name, network: address.map(network), known_browser: mark.filter(is_valid) }
    }

    pub fn has_known_browser(self) -> bool {
        self.known_browser.is_some()
    }

    fn allowances(self) -> Vec<Allowance<'a>> {
        match self.known_browser {
            Some(mark) => vec![Allowance::Browser(mark)],
            None => vec![
                Allowance::NameFromNetwork(self.name, self.network),
                Allowance::Name(self.name),
                Allowance::Network(self.network),
            ],
        }
    }
}

/// A cookie's value that shows later that this user has signed in with the browser. It is valid until the password changes.
pub fn browser_mark(access: &AccessControl, name: &str) -> Option<String> {
    let id = Secret::random::<16>();
    let tag = hmac::sign(&mark_key(access, name)?, id.expose().as_bytes());
    Some(format!("{}.{}", id.expose(), URL_SAFE_NO_PAD.encode(tag)))
}

/// The hash of the password has a random salt that only the server knows, so the mark tells nothing about the password.
fn mark_key(access: &AccessControl, name: &str) -> Option<hmac::Key> {
    let accounts = access.accounts();
    let hash = accounts.get(&format!("{USER}{name}"))?.record.password_hash.as_ref()?;
    Some(hmac::Key::new(hmac::HMAC_SHA256, hash.as_bytes()))
}

pub struct Guesses<H = RandomState> {
    start: Instant,
    hasher: H,
    /// For each place, when its allowance is whole again, in seconds since `start`.
    whole_at: Mutex<Vec<u32>>,
}

impl Guesses {
    pub fn new(start: Instant) -> Self {
        Self::with(start, RandomState::new())
    }
}

impl<H: BuildHasher> Guesses<H> {
    fn with(start: Instant, hasher: H) -> Self {
        Self { start, hasher, whole_at: Mutex::new(vec![0; KINDS * PLACES]) }
    }

    fn place(&self, allowance: Allowance<'_>) -> usize {
        allowance.kind() * PLACES + self.hasher.hash_one(allowance) as usize % PLACES
    }

    /// Takes a guess before the password is checked, so that guesses at the same time count, too.
    ///
    /// # Errors
    /// How long the guesser must wait. Such a try takes nothing.
    pub fn take(&self, guesser: Guesser<'_>, now: Instant) -> Result<(), Duration> {
        self.take_all(&guesser.allowances(), now)
    }

    /// Takes a sign-in, after its proof was right. So only the principal itself can use up this allowance.
    ///
    /// # Errors
    /// As [`Self::take`].
    pub fn take_sign_in(&self, principal: &str, now: Instant) -> Result<(), Duration> {
        self.take_all(&[Allowance::SignIns(principal)], now)
    }

    fn take_all(&self, allowances: &[Allowance<'_>], now: Instant) -> Result<(), Duration> {
        let now = self.second(now);
        let mut whole_at = lock(&self.whole_at);
        let wait = |allowance: &Allowance<'_>| {
            let (count, seconds) = allowance.size();
            whole_at[self.place(*allowance)].saturating_sub(now + (count - 1) * seconds)
        };
        if let Some(wait @ 1..) = allowances.iter().map(wait).max() {
            return Err(Duration::from_secs(wait.into()));
        }
        self.spend(&mut whole_at, allowances, now);
        Ok(())
    }

    /// Counts what another node has allowed, even if nothing is left: those who guess on all nodes at once wait longer.
    pub fn hear(&self, spent: &Spent, now: Instant) {
        self.spend(&mut lock(&self.whole_at), &spent.allowances(), self.second(now));
    }

    fn second(&self, now: Instant) -> u32 {
        u32::try_from((now - self.start).as_secs()).unwrap_or(u32::MAX)
    }

    fn spend(&self, whole_at: &mut [u32], allowances: &[Allowance<'_>], now: u32) {
        for &allowance in allowances {
            let whole_at = &mut whole_at[self.place(allowance)];
            *whole_at = now.max(*whole_at) + allowance.size().1;
        }
    }

    /// The password was right, or was not checked.
    pub fn give_back(&self, guesser: Guesser<'_>) {
        let mut whole_at = lock(&self.whole_at);
        for allowance in guesser.allowances() {
            let whole_at = &mut whole_at[self.place(allowance)];
            *whole_at = whole_at.saturating_sub(allowance.size().1);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasherDefault, DefaultHasher, Hasher};

    use super::*;

    /// With a random hash, two allowances would sometimes share a place.
    fn guesses(start: Instant) -> Guesses<BuildHasherDefault<DefaultHasher>> {
        Guesses::with(start, BuildHasherDefault::new())
    }

    fn from(name: &str, host: u8) -> Guesser<'_> {
        Guesser { name, network: Some([10, 0, 0, host].into()), known_browser: None }
    }

    #[test]
    fn a_stranger_waits_and_the_user_does_not() {
        let start = Instant::now();
        let guesses = guesses(start);
        let at = |second| start + Duration::from_secs(second);
        let taken = (0..600).filter(|second| guesses.take(from("a", 1), at(*second)).is_ok());
        assert_eq!(taken.count(), 5 + 19);
        assert_eq!(guesses.take(from("a", 1), at(599)), Err(Duration::from_secs(1)));
        for _ in 0..100 {
            assert_eq!(guesses.take(from("a", 2), at(599)), Ok(()));
            guesses.give_back(from("a", 2));
        }
    }

    #[test]
    fn allowances_of_different_kinds_never_share_a_place() {
        #[derive(Default)]
        struct Colliding;

        impl Hasher for Colliding {
            fn write(&mut self, _: &[u8]) {}

            fn finish(&self) -> u64 {
                0
            }
        }

        let now = Instant::now();
        let guesses = Guesses::with(now, BuildHasherDefault::<Colliding>::new());
        let taken = |guesser| (0..99).filter(|_| guesses.take(guesser, now).is_ok()).count();
        assert_eq!(taken(from("a", 1)), 5);
        assert_eq!(taken(Guesser { known_browser: Some("b"), ..from("a", 1) }), 5);
        assert_eq!((0..99).filter(|_| guesses.take_sign_in("user:a", now).is_ok()).count(), 30);
    }

    #[test]
    fn many_networks_or_many_names_do_not_help() {
        let now = Instant::now();
        let guesses = guesses(now);
        let taken = (0..=255).filter(|host| guesses.take(from("a", *host), now).is_ok());
        assert_eq!(taken.count(), 20);
        assert_eq!(guesses.take(Guesser { known_browser: Some("b"), ..from("a", 1) }, now), Ok(()));
        let names = (0..100).map(|number| number.to_string());
        assert_eq!(names.filter(|name| guesses.take(from(name, 255), now).is_ok()).count(), 30);
    }
}
