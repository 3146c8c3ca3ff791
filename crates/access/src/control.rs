//! Finds out who a caller is, in two steps. [`AccessControl::credential`] checks what the caller presents, which may take
//! a while. [`AccessControl::principal`] looks up its roles, which is cheap and is repeated after each change of an
//! account. So a changed role or a revoked key takes effect at once.

use std::sync::Arc;

use base::digest::Digest;
use clock::wall_time;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use http::HeaderValue;
use node::outbound::callback_tokens::CallbackTokens;
use node::registry::{Registries, Registry};
use rpc::error::WireError;
use store::StoreError;
use uuid::Uuid;

use super::accounts::{Account, Accounts};
use super::changes::{USER, Writes};
use super::first_admin::{FirstAdmin, NewAdmin};
use super::jwt::{JwtOptions, Token, Tokens};
use super::passwords::Passwords;
use super::principal::{Principal, Unknown};
use super::revision::{Revision, Revisions};
use super::setting_error::SettingError;
use super::stream_tokens::StreamTokens;

const BEARER: &str = "Bearer ";

/// The settings of a server with access control.
#[derive(Debug, Clone, Default)]
pub struct AccessOptions {
    pub first_admin: FirstAdmin,
    /// Without them, the server accepts no JWTs.
    pub jwt: Option<JwtOptions>,
}

/// What a caller has presented. It contains no secret.
#[derive(Debug, Clone)]
pub enum Credential {
    /// The caller is this server, or the program that embeds it.
    InProcess,
    /// Nothing that the server accepts.
    Invalid(Unknown),
    /// Perhaps an API key.
    Key(Digest),
    /// An event key or a signing key, on a path that takes such keys.
    AppKey(Digest),
    /// A user's password. It is valid until the user's hash has another digest.
    Password {
        user: Arc<str>,
        hash: Digest,
    },
    Token(Arc<Token>),
    /// A client certificate that TLS has verified, as the name of its principal.
    Certificate(Arc<str>),
    /// Another node has checked the caller.
    Forwarded(Arc<Principal>),
    /// A token for the stream that the request reads.
    StreamToken(Arc<Principal>),
}

impl Credential {
    pub const NONE: Self = Self::Invalid(Unknown::NoCredential);
}

pub struct AccessControl {
    /// An operator can prepare accounts while access control is off.
    accounts: Registry<Account>,
    passwords: Passwords,
    revisions: Arc<Revisions>,
    /// They also count while access control is off, because they open a stream to pages of other origins.
    stream_tokens: StreamTokens,
    /// `None` if access control is off.
    on: Option<On>,
}

struct On {
    tokens: Option<Tokens>,
    callback_tokens: CallbackTokens,
}

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Setting(String),
}

impl From<SettingError> for OpenError {
    fn from(error: SettingError) -> Self {
        Self::Setting(error.to_string())
    }
}

impl AccessControl {
    /// Without options, every caller may do everything.
    pub fn open<'a>(
        registries: &'a Registries,
        options: Option<&'a AccessOptions>,
    ) -> BoxFuture<'a, Result<Self, OpenError>> {
        Box::pin(async move {
            let revisions = Arc::<Revisions>::default();
            let changed = Arc::clone(&revisions);
            let accounts = Registry::open_with(registries, move |_, _| changed.advance());
            let accounts = accounts.await?;
            let (passwords, stream_tokens) =
                (Passwords::default(), StreamTokens::open(registries).await?);
            let mut control = Self { accounts, passwords, revisions, stream_tokens, on: None };
            if let Some(options) = options {
                let tokens = match options.jwt.clone() {
                    Some(jwt) => Some(Tokens::open(jwt, Arc::clone(&control.revisions)).await?),
                    None => None,
                };
                control.on =
                    Some(On { tokens, callback_tokens: CallbackTokens::open(registries).await? });
            }
            Ok(control)
        })
    }

    /// Creates the first admin if no account has that role, or if the operator asks for it.
    ///
    /// # Errors
    /// If the store cannot be written, or an account with other roles has its name.
    pub fn set_up<'a>(
        &'a self,
        first: &'a FirstAdmin,
    ) -> BoxFuture<'a, Result<Option<NewAdmin>, WireError>> {
        Box::pin(async move {
            if !first.reset && super::changes::has_admin(&self.accounts()) {
                return Ok(None);
            }
            let (admin, writes) = first.make(&self.passwords, wall_time()).await?;
            let create = |all: &Accounts| match writes
                .iter()
                .find(|(name, _)| all.get(name).is_some())
            {
                // Nodes start together, and another one was faster.
                _ if !first.reset && super::changes::has_admin(all) => Ok((false, Vec::new())),
                Some((name, _)) if !first.reset => Err(Rejection::FailedPrecondition(format!(
                    "the server has no admin, and {name} exists with other roles; --reset-admin replaces it"
                ))),
                _ => Ok((true, writes.clone())),
            };
            let is_created =
                self.accounts.change(|all| create(all).map_err(WireError::from)).await?;
            Ok(is_created.then_some(admin))
        })
    }

    /// Removes the API keys of a deleted namespace, and all roles in it. They allow nothing any more, so a failure can wait
    /// for the next start.
    pub async fn forget_namespace(&self, id: Uuid) {
        let forget = |all: &Accounts| Ok(super::changes::forget_namespace(all, id));
        if let Err(error) = self.change_if(|| true, forget).await {
            tracing::warn!(
                error = error.message,
                "the keys of a deleted namespace are still stored"
            );
        }
    }

    pub fn is_on(&self) -> bool {
        self.on.is_some()
    }

    /// Reads the keys for tokens again and again. Returns at once if there are none.
    pub fn keep_keys_fresh(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Some(On { tokens: Some(tokens), .. }) = &self.on {
                tokens.keep_fresh().await;
            }
        })
    }

    /// `None` if access control is off.
    pub fn callback_tokens(&self) -> Option<&CallbackTokens> {
        self.on.as_ref().map(|on| &on.callback_tokens)
    }

    pub fn stream_tokens(&self) -> &StreamTokens {
        &self.stream_tokens
    }

    /// What a request presents. The server uses a key or a token instead of the name in the client's certificate, so that
    /// callers can share a certificate.
    pub async fn credential(
        &self,
        authorization: Option<&HeaderValue>,
        certificate_name: Option<&Arc<str>>,
    ) -> Credential {
        let Some(on) = &self.on else { return Credential::NONE };
        let Some(header) = authorization else {
            let principal = certificate_name.map(|name| format!("cert:{name}").into());
            return principal.map_or(Credential::NONE, Credential::Certificate);
        };
        let parts = header.to_str().ok().and_then(|text| text.split_at_checked(BEARER.len()));
        let Some((_, secret)) = parts.filter(|(scheme, _)| scheme.eq_ignore_ascii_case(BEARER))
        else {
            return Credential::Invalid(Unknown::Scheme);
        };
        let secret = secret.trim_ascii();
        let digest = Digest::of(secret);
        // A JWT has three parts, and an API key has no dots.
        if !secret.contains('.') {
            return Credential::Key(digest);
        }
        let Some(tokens) = &on.tokens else { return Credential::Invalid(Unknown::NoJwtKeys) };
        let token = match tokens.remembered(&digest) {
            Some(token) => Ok(token),
            // Boxed, because few calls need it, and all calls would carry its future.
            None => Box::pin(tokens.check(secret, digest)).await,
        };
        token.map_or_else(Credential::Invalid, Credential::Token)
    }

    /// The credential of a user, named without `user:`, if the password is right.
    pub async fn check_password(&self, name: &str, password: &str) -> Option<Credential> {
        let account = self.accounts.get(&format!("{USER}{name}"));
        let hash = account.as_ref().and_then(|account| account.record.password_hash.as_deref());
        if !self.passwords.matches(password, hash).await {
            return None;
        }
        let hash = Digest::of(hash?);
        Some(Credential::Password { user: Arc::clone(&account?.principal.name), hash })
    }

    /// # Errors
    /// INVALID_ARGUMENT if the password is too short or too long.
    pub async fn hash_password(&self, password: &str) -> Result<String, Rejection> {
        super::passwords::check_new(password)?;
        self.passwords.hash(password).await
    }

    /// The caller with this credential, and its present roles.
    pub fn principal(&self, credential: &Credential) -> Arc<Principal> {
        match self.on {
            Some(_) => self.principal_at(credential, wall_time()),
            None => Principal::unrestricted(),
        }
    }

    /// The present roles of a caller that access control has admitted, also if its credential has expired since.
    pub fn admitted_principal(&self, credential: &Credential) -> Arc<Principal> {
        // Nothing has expired at this time, and it does not count as a use of the key.
        self.principal_at(credential, Timestamp(0))
    }

    fn principal_at(&self, credential: &Credential, time: Timestamp) -> Arc<Principal> {
        let accounts = self.accounts();
        match credential {
            Credential::InProcess => Principal::unrestricted(),
            Credential::Forwarded(principal) | Credential::StreamToken(principal) => {
                Arc::clone(principal)
            }
            Credential::Invalid(why) => Principal::unknown(*why),
            Credential::Key(digest) | Credential::AppKey(digest) => match accounts
                .named(digest.as_str())
            {
                None => Principal::unknown(Unknown::Key),
                // Its role is wider than its purpose, so only the paths of apps may accept it.
                Some(key) if key.record.is_of_app() && matches!(credential, Credential::Key(_)) => {
                    Principal::unknown(Unknown::Key)
                }
                Some(key) if key.record.expire_time.is_some_and(|end| end <= time.0) => {
                    Principal::rejected(Arc::clone(&key.principal.name), Unknown::KeyExpired)
                }
                Some(key) => {
                    key.used(time);
                    Arc::clone(&key.principal)
                }
            },
            Credential::Password { user, hash } => {
                let is_same = |account: &&Arc<Account>| {
                    account.record.password_hash.as_deref().map(Digest::of) == Some(*hash)
                };
                match accounts.get(user).filter(is_same) {
                    Some(account) => Arc::clone(&account.principal),
                    None => Principal::rejected(Arc::clone(user), Unknown::User),
                }
            }
            Credential::Token(token) if token.expires.is_some_and(|end| end <= time) => {
                Principal::rejected(Arc::clone(&token.name), Unknown::TokenExpired)
            }
            Credential::Token(token) if token.is_withdrawn() => {
                Principal::rejected(Arc::clone(&token.name), Unknown::TokenKey)
            }
            Credential::Token(token) => {
                let names = token.groups.iter().map(String::as_str).chain([&*token.name]);
                let stored = names.filter_map(|name| accounts.get(name));
                let stored = stored.flat_map(|account| &account.principal.grants);
                let grants = token.grants.iter().chain(stored).cloned().collect();
                Principal::known_until(Arc::clone(&token.name), grants, token.expires)
            }
            Credential::Certificate(name) => match accounts.get(name) {
                Some(account) => Arc::clone(&account.principal),
                None => Principal::known(Arc::clone(name), Vec::new()),
            },
        }
    }

    /// # Errors
    /// If no caller can have this name: it has no kind, or is that of a user or a key that does not exist.
    pub fn check_principal(&self, name: &str) -> Result<(), Rejection> {
        if self.accounts.get(name).is_some() || name == &*Principal::anonymous().name {
            return Ok(());
        }
        super::changes::check_foreign(name)
    }

    pub fn accounts(&self) -> arc_swap::Guard<Arc<Accounts>> {
        self.accounts.entries()
    }

    /// Makes the writes that a rule of [`super::changes`] decides on, if `is_allowed` holds. Returns whether it did. No account
    /// changes between that check and the writes.
    ///
    /// # Errors
    /// Those of the rule and of the store.
    pub async fn change_if(
        &self,
        is_allowed: impl Fn() -> bool,
        decide: impl Fn(&Accounts) -> Result<Writes, Rejection>,
    ) -> Result<bool, WireError> {
        let decide = |all: &Accounts| match is_allowed() {
            true => Ok((true, decide(all)?)),
            false => Ok((false, Vec::new())),
        };
        self.accounts.change(decide).await
    }

    /// Read it before [`Self::principal`], to wait for later changes.
    pub fn revision(&self) -> Revision {
        self.revisions.current()
    }

    /// Waits for the next change of an account, or until a provider withdraws a key.
    pub async fn revision_after(&self, seen: Revision) -> Revision {
        self.revisions.after(seen).await
    }
}
