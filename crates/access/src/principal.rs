//! A caller whose identity the server has checked, with its roles.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use engine::Namespace;
use engine::values::time::Timestamp;
pub use node::registry::namespaces::ALL;
pub use proto::steadfast::api::v1::Role;
use uuid::Uuid;

pub const ANONYMOUS: &str = "anonymous";
/// A handler of a Nexus operation that has only its callback token.
pub const NEXUS_HANDLER: &str = "nexus-handler";

/// The kind of those who sign in with OpenID Connect.
pub const SSO: &str = "sso:";

/// The one spelling of a principal's name. People and providers write e-mail addresses in any case, so those of single
/// sign-on are in lower case.
pub fn normal_name(name: &str) -> Cow<'_, str> {
    match name.starts_with(SSO) && name.contains('@') {
        true => name.to_ascii_lowercase().into(),
        false => name.into(),
    }
}

/// Who calls.
#[derive(Debug)]
pub struct Principal {
    /// Its kind and its name, such as `key:ci`.
    pub name: Arc<str>,
    pub grants: Vec<Grant>,
    /// Why the server does not accept the caller's credential. Such a caller has no roles.
    pub unknown: Option<Unknown>,
    /// When its API key or its token expires.
    pub expires: Option<Timestamp>,
}

/// A role in a place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub place: Place,
    pub role: Role,
}

/// Where a role applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// In all namespaces, and on the server itself.
    All,
    /// For stored roles. They do not pass to a later namespace with the same name.
    Id(Uuid),
    /// For the roles in a token. The namespace need not exist yet.
    Name(String),
}

/// Where a call needs a role.
#[derive(Debug, Clone, Copy)]
pub enum Target<'t> {
    Server,
    Namespace(&'t Namespace),
    /// A namespace that does not exist. The name is empty if the call gives an id.
    Name(&'t str),
}

impl<'t> Target<'t> {
    pub fn name(self) -> &'t str {
        match self {
            Self::Server => ALL,
            Self::Namespace(namespace) => &namespace.name,
            Self::Name(name) => name,
        }
    }
}

/// Why the server does not know a caller. The caller and the audit log get these texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unknown {
    #[error("the request has no API key or token")]
    NoCredential,
    #[error("the header `authorization` must be `Bearer` and an API key or a token")]
    Scheme,
    #[error("the API key is not known; it may have been revoked")]
    Key,
    #[error("the API key has expired")]
    KeyExpired,
    #[error("the user was deleted, or the password was changed")]
    User,
    #[error("this server accepts no JWTs; --jwt-keys names the keys that may sign them")]
    NoJwtKeys,
    #[error("the token is not a well-formed JWT with `kid` and a supported `alg`")]
    TokenMalformed,
    #[error(
        "the token has no valid subject (`sub`, unless --jwt-subject-claim names another claim)"
    )]
    TokenSubject,
    /// The token may be valid, so the caller should try again.
    #[error("the server cannot check the token yet, because it could not read all --jwt-keys")]
    KeysUnread,
    #[error("no key of this server has the token's `kid`")]
    TokenKey,
    #[error("the token's signature is not valid")]
    TokenSignature,
    #[error("the token has expired")]
    TokenExpired,
    #[error("the token is not valid yet")]
    TokenEarly,
    #[error("the token is for another audience")]
    TokenAudience,
    #[error("the token is from another issuer")]
    TokenIssuer,
}

impl Unknown {
    pub fn is_expiry(self) -> bool {
        matches!(self, Self::KeyExpired | Self::TokenExpired)
    }
}

impl Principal {
    /// Every caller of a server without access control, and the server itself.
    pub fn unrestricted() -> Arc<Self> {
        static ONE: LazyLock<Arc<Principal>> = LazyLock::new(|| {
            let grants = vec![Grant { place: Place::All, role: Role::Admin }];
            Principal::known(ANONYMOUS.into(), grants)
        });
        Arc::clone(&ONE)
    }

    /// A caller without a credential.
    pub fn anonymous() -> Arc<Self> {
        static ONE: LazyLock<Arc<Principal>> =
            LazyLock::new(|| Principal::unknown(Unknown::NoCredential));
        Arc::clone(&ONE)
    }

    pub fn known(name: Arc<str>, grants: Vec<Grant>) -> Arc<Self> {
        Self::known_until(name, grants, None)
    }

    pub(crate) fn known_until(
        name: Arc<str>,
        grants: Vec<Grant>,
        expires: Option<Timestamp>,
    ) -> Arc<Self> {
        Arc::new(Self { name, grants, unknown: None, expires })
    }

    pub fn unknown(why: Unknown) -> Arc<Self> {
        Self::rejected(ANONYMOUS.into(), why)
    }

    /// A caller whose credential was valid once. Its name helps the operator to find it.
    pub fn rejected(name: Arc<str>, why: Unknown) -> Arc<Self> {
        Arc::new(Self { name, grants: Vec::new(), unknown: Some(why), expires: None })
    }

    /// Whether the server has checked its name, now or when its credential was still valid.
    pub fn is_authenticated(&self) -> bool {
        self.unknown.is_none() || &*self.name != ANONYMOUS
    }

    /// Whether the caller has this role, or one that includes it.
    pub fn has(&self, role: Role, target: Target<'_>) -> bool {
        self.roles(target).any(|own| includes(own, role))
    }

    /// The roles that were granted for a target.
    pub fn roles(&self, target: Target<'_>) -> impl Iterator<Item = Role> {
        let applies = move |grant: &&Grant| match (&grant.place, target) {
            (Place::All, _) => true,
            (Place::Id(id), Target::Namespace(namespace)) => *id == namespace.id,
            (Place::Name(name), Target::Namespace(_) | Target::Name(_)) => name == target.name(),
            (Place::Id(_) | Place::Name(_), _) => false,
        };
        self.grants.iter().filter(applies).map(|grant| grant.role)
    }
}

/// `write` includes `worker`, because Temporal's server demands `write` of workers, and their tokens have it.
pub fn includes(own: Role, needed: Role) -> bool {
    match own {
        Role::Admin => true,
        Role::Write => needed != Role::Admin,
        Role::Read | Role::Worker => needed == own,
        Role::Unspecified => false,
    }
}

/// The name of a role in tokens, commands and messages.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Unspecified => "none",
        Role::Read => "read",
        Role::Worker => "worker",
        Role::Write => "write",
        Role::Admin => "admin",
    }
}

/// The role with this name, in any case.
pub fn parse_role(name: &str) -> Option<Role> {
    let all = [Role::Read, Role::Worker, Role::Write, Role::Admin];
    all.into_iter().find(|role| role_name(*role).eq_ignore_ascii_case(name))
}
