//! The sessions of the web UI, in the [registry](node::registry) (docs/reference/security.md#sessions).
//!
//! A session remembers the [`Credential`] of its sign-in, and no stored role. Each request looks the credential up again, so
//! a changed password, a deleted user, a revoked key and a changed role need no change of a session.

use std::borrow::Borrow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use base::digest::Digest;
use base::secret::Secret;
use engine::values::time::Timestamp;
use node::registry::{Entries, Entry, Registries, Registry, Write};
use store::StoreError;

use super::token::{SessionId, SessionToken};
use crate::control::Credential;
use crate::jwt::Token;
use crate::principal::{Grant, Place};
use crate::schemas::sign_in::record::Proof;
use crate::schemas::sign_in::{ClaimedGrant, Claims, Record};

/// A further sign-in ends the session that was used least recently.
const OF_PRINCIPAL_MAX: usize = 20;
const SESSIONS_MAX: usize = 10_000;
/// How much older than the last use of a session its stored time may be, at most.
const STORED_USE_LAG: Duration = Duration::from_secs(300);

/// When sessions end.
#[derive(Debug, Clone, Copy)]
pub struct SessionOptions {
    /// After this time without a request of the visitor.
    pub idle_timeout: Duration,
    /// After this time since the sign-in.
    pub lifetime: Duration,
}

impl Default for SessionOptions {
    fn default() -> Self {
        const HOUR: Duration = Duration::from_secs(3600);
        Self { idle_timeout: 2 * HOUR, lifetime: 12 * HOUR }
    }
}

/// Tells kinds of browsers apart. It leaves out the versions, because browsers update themselves.
#[derive(Debug, Clone, Copy)]
pub struct Browser(Digest);

impl Browser {
    pub fn of(user_agent: &[u8]) -> Self {
        let letters = user_agent.iter().filter(|byte| byte.is_ascii_alphabetic());
        Self(Digest::of(&letters.map(|byte| char::from(*byte)).collect::<String>()))
    }
}

impl Proof {
    fn of(credential: &Credential, sso_settings: Option<Digest>) -> Option<Self> {
        let claimed = |grant: &Grant| {
            let namespace = match &grant.place {
                Place::All => None,
                Place::Name(name) => Some(name.clone()),
                Place::Id(_) => return None,
            };
            Some(ClaimedGrant { namespace, role: grant.role.into() })
        };
        Some(match credential {
            Credential::Password { hash, .. } => Self::Password(hash.as_str().to_owned()),
            Credential::Key(digest) => Self::Key(digest.as_str().to_owned()),
            Credential::Token(token) => Self::Sso(Claims {
                grants: token.grants.iter().filter_map(claimed).collect(),
                groups: token.groups.clone(),
                sso_settings: sso_settings?.as_str().to_owned(),
            }),
            _ => return None,
        })
    }

    fn credential(&self, name: Arc<str>) -> Option<Credential> {
        let grant = |claimed: &ClaimedGrant| Grant {
            place: claimed.namespace.clone().map_or(Place::All, Place::Name),
            role: claimed.role(),
        };
        Some(match self {
            Self::Password(hash) => Credential::Password { user: name, hash: Digest::read(hash)? },
            Self::Key(digest) => Credential::Key(Digest::read(digest)?),
            Self::Sso(Claims { grants, groups, .. }) => {
                let (grants, groups) = (grants.iter().map(grant).collect(), groups.clone());
                Credential::Token(Arc::new(Token {
                    name,
                    grants,
                    groups,
                    expires: None,
                    signer: None,
                }))
            }
        })
    }
}

#[derive(Clone)]
pub struct Session {
    record: Record,
    recent: Arc<Recent>,
}

/// What the server knows before the store does, and also if the store cannot be written.
#[derive(Default)]
struct Recent {
    use_time: AtomicI64,
    has_ended: AtomicBool,
}

impl Session {
    pub fn principal(&self) -> &str {
        &self.record.principal
    }

    /// What the visitor showed at the sign-in.
    pub fn credential(&self) -> Credential {
        let proof = self.record.proof.as_ref();
        proof
            .and_then(|proof| proof.credential(self.principal().into()))
            .unwrap_or(Credential::NONE)
    }

    /// Whether this kind of browser has signed in.
    pub fn is_of(&self, browser: Browser) -> bool {
        self.record.browser == browser.0.as_str()
    }

    pub fn access_token(&self, token: &SessionToken) -> Option<Secret> {
        token.open(self.record.access_token.as_ref()?)
    }

    fn use_time(&self) -> i64 {
        self.recent.use_time.load(Ordering::Relaxed).max(self.record.use_time)
    }

    fn is_live(&self, options: &SessionOptions, now: Timestamp) -> bool {
        let is_within = |since: i64, span| now.0.saturating_sub(since) < nanoseconds(span);
        !self.recent.has_ended.load(Ordering::Relaxed)
            && is_within(self.record.create_time, options.lifetime)
            && is_within(self.use_time(), options.idle_timeout)
    }
}

fn nanoseconds(span: Duration) -> i64 {
    i64::try_from(span.as_nanos()).unwrap_or(i64::MAX)
}

impl From<Record> for Session {
    fn from(record: Record) -> Self {
        Self { record, recent: Arc::default() }
    }
}

impl Borrow<Record> for Session {
    fn borrow(&self) -> &Record {
        &self.record
    }
}

impl Entry for Session {
    type Record = Record;
    const PREFIX: &'static str = "session/";
}

/// Who has signed in, and how.
pub struct NewSession<'a> {
    pub principal: &'a str,
    pub credential: &'a Credential,
    /// From single sign-on, for the codec server.
    pub access_token: Option<&'a Secret>,
    pub browser: Browser,
}

pub struct Sessions {
    registry: Registry<Session>,
    options: SessionOptions,
    /// `None` without single sign-on.
    sso_settings: Option<Digest>,
}

impl Sessions {
    /// Ends the sessions that single sign-on has begun with other settings. They have the roles of a provider that the
    /// operator may no longer trust.
    pub async fn open(
        registries: &Registries,
        options: SessionOptions,
        sso_settings: Option<Digest>,
    ) -> Result<Self, StoreError> {
        let sessions = Self { registry: Registry::open(registries).await?, options, sso_settings };
        let present = sso_settings.as_ref().map(Digest::as_str);
        let ended = sessions.end_where(|_, session| match &session.record.proof {
            Some(Proof::Sso(claims)) => present != Some(claims.sso_settings.as_str()),
            _ => false,
        });
        // A server must start with a full disk. The sessions have ended all the same, and the next start tries again.
        let _ = ended.await;
        Ok(sessions)
    }

    pub fn lifetime(&self) -> Duration {
        self.options.lifetime
    }

    /// The session with this token, unless it has ended.
    pub fn find(&self, token: &SessionToken, now: Timestamp) -> Option<Arc<Session>> {
        let session = self.registry.get(token.digest().as_str());
        session.filter(|session| session.is_live(&self.options, now))
    }

    pub fn is_live(&self, id: &SessionId, now: Timestamp) -> bool {
        self.registry.get(&id.0).is_some_and(|session| session.is_live(&self.options, now))
    }

    /// Begins a session in place of the one with the token `old`. It also removes the sessions that have expired, so no
    /// task needs to look for them.
    pub async fn begin(
        &self,
        NewSession { principal, credential, access_token, browser }: NewSession<'_>,
        old: Option<&SessionToken>,
        now: Timestamp,
    ) -> Result<SessionToken, StoreError> {
        let token = SessionToken::random();
        let session = Arc::new(Session::from(Record {
            principal: principal.to_owned(),
            create_time: now.0,
            use_time: now.0,
            browser: browser.0.as_str().to_owned(),
            proof: Proof::of(credential, self.sso_settings),
            access_token: access_token.and_then(|secret| token.seal(secret)),
        }));
        let (key, old) = (token.digest(), old.map(SessionToken::digest));
        let begin = |all: &Entries<Session>| {
            let stays = |(key, session): &(&str, &Arc<Session>)| {
                session.is_live(&self.options, now) && old.is_none_or(|old| old.as_str() != *key)
            };
            let (live, mut gone): (Vec<_>, Vec<_>) = all.from("").partition(stays);
            gone.extend(displaced(live, principal));
            let mut writes = removals(gone);
            writes.push((key.as_str().to_owned(), Some(Arc::clone(&session))));
            Ok::<_, StoreError>(((), writes))
        };
        self.registry.change(begin).await?;
        Ok(token)
    }

    /// Notes a request of the visitor. The store learns of it later, and not of each one.
    pub fn used(self: &Arc<Self>, token: &SessionToken, session: &Session, now: Timestamp) {
        let period = nanoseconds(STORED_USE_LAG.min(self.options.idle_timeout / 10)).max(1);
        let before = session.recent.use_time.fetch_max(now.0, Ordering::Relaxed);
        if before.max(session.record.use_time) / period >= now.0 / period {
            return;
        }
        let (this, key) = (Arc::clone(self), token.digest());
        tokio::spawn(async move {
            let store = |all: &Entries<Session>| {
                let changed = all.get(key.as_str()).map(|session| {
                    let record = Record { use_time: session.use_time(), ..session.record.clone() };
                    let changed = Session { record, recent: Arc::clone(&session.recent) };
                    (key.as_str().to_owned(), Some(Arc::new(changed)))
                });
                Ok::<_, StoreError>(((), changed.into_iter().collect()))
            };
            if let Err(error) = this.registry.change(store).await {
                tracing::debug!(%error, "the last use of a session is not stored");
            }
        });
    }

    /// Ends a session.
    ///
    /// # Errors
    /// If the store cannot be written. The session has ended all the same, until the server starts again.
    pub async fn end(&self, token: &SessionToken) -> Result<(), StoreError> {
        let digest = token.digest();
        self.end_where(|key, _| key == digest.as_str()).await
    }

    /// Ends all sessions of a principal.
    ///
    /// # Errors
    /// As [`Self::end`].
    pub async fn end_all(&self, principal: &str) -> Result<(), StoreError> {
        self.end_where(|_, session| session.principal() == principal).await
    }

    async fn end_where(&self, ends: impl Fn(&str, &Session) -> bool) -> Result<(), StoreError> {
        let end = |all: &Entries<Session>| {
            let found: Vec<_> = all.from("").filter(|(key, session)| ends(key, session)).collect();
            for (_, session) in &found {
                session.recent.has_ended.store(true, Ordering::Relaxed);
            }
            removals(found)
        };
        // If the store has failed before, the change fails before it decides.
        end(&self.registry.entries());
        self.registry.change(|all| Ok(((), end(all)))).await
    }
}

type Keyed<'a> = (&'a str, &'a Arc<Session>);

fn removals(sessions: Vec<Keyed<'_>>) -> Vec<Write<Session>> {
    sessions.into_iter().map(|(key, _)| (key.to_owned(), None)).collect()
}

/// The session that must make room for a new one of this principal.
fn displaced<'a>(live: Vec<Keyed<'a>>, principal: &str) -> Option<Keyed<'a>> {
    let own = live.iter().filter(|(_, session)| session.principal() == principal);
    if own.clone().count() >= OF_PRINCIPAL_MAX {
        return own.min_by_key(|(_, session)| session.use_time()).copied();
    }
    // The admin of any namespace can make many keys. They must not sign people out.
    let worth = |(_, session): &Keyed<'_>| {
        (!matches!(session.record.proof, Some(Proof::Key(_))), session.use_time())
    };
    (live.len() >= SESSIONS_MAX).then(|| live.into_iter().min_by_key(worth)).flatten()
}

#[cfg(test)]
mod tests {
    use store::{MemoryStore, Store};

    use super::*;

    fn minute(count: i64) -> Timestamp {
        Timestamp(count * 60_000_000_000)
    }

    async fn open(store: &Arc<dyn Store>) -> Arc<Sessions> {
        Arc::new(
            Sessions::open(&Registries::alone(Arc::clone(store)), SessionOptions::default(), None)
                .await
                .unwrap(),
        )
    }

    async fn begin(sessions: &Sessions, name: &str, at: i64) -> SessionToken {
        let (credential, browser) = (&Credential::Key(Digest::of(name)), Browser::of(b""));
        let new = NewSession { principal: name, credential, access_token: None, browser };
        sessions.begin(new, None, minute(at)).await.unwrap()
    }

    #[tokio::test]
    async fn use_keeps_a_session_until_its_lifetime_is_over() {
        let sessions = open(&(Arc::new(MemoryStore::new()) as _)).await;
        let (idle, busy) = (begin(&sessions, "a", 0).await, begin(&sessions, "a", 0).await);
        assert!(sessions.find(&idle, minute(119)).is_some());
        assert!(sessions.find(&idle, minute(120)).is_none());
        for now in (0..720).step_by(100).map(minute) {
            sessions.used(&busy, &sessions.find(&busy, now).unwrap(), now);
        }
        assert!(sessions.find(&busy, minute(720)).is_none());
        begin(&sessions, "b", 720).await;
        assert_eq!(sessions.registry.entries().from("").count(), 1);
    }

    #[tokio::test]
    async fn a_principal_only_displaces_its_own_sessions() {
        let sessions = open(&(Arc::new(MemoryStore::new()) as _)).await;
        let (other, first) = (begin(&sessions, "b", 0).await, begin(&sessions, "a", 1).await);
        for _ in 0..OF_PRINCIPAL_MAX {
            assert!(sessions.find(&first, minute(2)).is_some());
            begin(&sessions, "a", 2).await;
        }
        assert!(sessions.find(&first, minute(2)).is_none());
        assert!(sessions.find(&other, minute(2)).is_some());
    }

    #[tokio::test]
    async fn a_session_ends_although_the_store_cannot_be_written() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let sessions = open(&store).await;
        let (token, later) = (begin(&sessions, "a", 0).await, begin(&sessions, "b", 0).await);
        store.close().await.unwrap();
        assert!(sessions.end_all("a").await.is_err());
        assert!(sessions.find(&token, minute(0)).is_none());
        // After that failure, the registry fails before it decides.
        assert!(sessions.find(&later, minute(0)).is_some());
        assert!(sessions.end(&later).await.is_err());
        assert!(sessions.find(&later, minute(0)).is_none());
    }

    #[tokio::test]
    async fn single_sign_on_ends_with_its_settings() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let open = async |settings: Option<&str>| {
            let settings = settings.map(Digest::of);
            Sessions::open(
                &Registries::alone(Arc::clone(&store)),
                SessionOptions::default(),
                settings,
            )
            .await
            .unwrap()
        };
        let claims = Token {
            name: "sso:a".into(),
            grants: vec![],
            groups: vec![],
            expires: None,
            signer: None,
        };
        let (credential, browser) = (&Credential::Token(Arc::new(claims)), Browser::of(b""));
        for (then, stays) in [(Some("one"), true), (Some("other"), false), (None, false)] {
            let sessions = open(Some("one")).await;
            let new = NewSession { principal: "sso:a", credential, access_token: None, browser };
            let sso = sessions.begin(new, None, minute(0)).await.unwrap();
            let key = begin(&sessions, "key:b", 0).await;
            // The old settings do not bring a session back.
            for settings in [then, Some("one")] {
                let sessions = open(settings).await;
                assert_eq!(sessions.find(&sso, minute(0)).is_some(), stays, "{then:?}");
                assert!(sessions.find(&key, minute(0)).is_some());
            }
        }
    }

    #[test]
    fn keys_do_not_sign_people_out() {
        let session = |proof, use_time| {
            Arc::new(Session::from(Record { proof: Some(proof), use_time, ..Record::default() }))
        };
        let people = [Proof::Password(String::new()), Proof::Sso(Claims::default())];
        let people = people.map(|proof| session(proof, 0));
        let [old, new] = [1, 2].map(|use_time| session(Proof::Key(String::new()), use_time));
        let mut live = vec![("person", &people[0]), ("person", &people[1]), ("old key", &old)];
        live.resize(SESSIONS_MAX - 1, ("new key", &new));
        assert!(displaced(live.clone(), "key:next").is_none());
        live.push(("new key", &new));
        assert_eq!(displaced(live, "key:next").unwrap().0, "old key");
    }
}
