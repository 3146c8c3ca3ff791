//! Why access control cannot start with its flags.

use super::key_set::Unreadable;

/// A flag whose value cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingError {
    #[error("--jwt-permissions-regex: {0}")]
    Regex(#[from] regex_lite::Error),
    #[error("--jwt-permissions-regex: it needs the groups (?P<namespace>...) and (?P<role>...)")]
    RegexGroups,
    #[error("--jwt-keys: {0}")]
    Keys(Box<Unreadable>),
    #[error("--oidc-issuer: {0}")]
    Issuer(#[from] Unprotected),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{address:?} must begin with https://; only loopback may use http://")]
pub(crate) struct Unprotected {
    pub(crate) address: String,
}
