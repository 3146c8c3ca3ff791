//! Access control: who a caller is, and which roles it has (docs/operate/access-control.md). The crate `api` compares these roles
//! with what a call needs.
//!
//! - [`control`]: turns what a caller presents into a [`Credential`], and that into a [`Principal`].
//! - [`principal`]: a caller and its roles.
//! - [`accounts`]: users, API keys and stored roles, in the registry. [`changes`]: the rules for changing them.
//! - [`revision`]: tells waiting calls that an account has changed.
//! - [`first_admin`]: the user and the key of the first start. [`last_uses`]: when keys were used, on any node.
//! - [`passwords`]: how passwords are checked and stored. [`app_keys`]: the keys of apps.
//! - [`jwt`]: checks tokens. [`key_set`]: the keys that sign them. [`signatures`]: the cryptography.
//! - [`sign_in`]: the sessions of the web UI, and single sign-on. [`stream_tokens`]: the tokens that open one stream.
//!
//! May use `node` and all below it. It knows no RPC.

mod accounts;
mod app_keys;
pub mod changes;
mod control;
mod first_admin;
mod jwt;
mod key_set;
mod last_uses;
mod passwords;
mod principal;
mod revision;
mod setting_error;
pub mod sign_in;
mod signatures;
mod stream_tokens;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

pub use self::accounts::{Account, Accounts, StoredGrant};
pub use self::control::AccessOptions;
pub use self::control::{AccessControl, Credential, OpenError};
pub use self::first_admin::AUTHOR as FIRST_ADMIN_AUTHOR;
pub use self::first_admin::{FirstAdmin, NewAdmin};
pub use self::jwt::{ClaimNames, JwtOptions};
pub use self::last_uses::AskLastUses;
pub use self::passwords::check_new as check_new_password;
pub use self::principal::{
    ALL, ANONYMOUS, Grant, NEXUS_HANDLER, Place, Principal, Role, SSO, Target, Unknown, includes,
    normal_name, parse_role, role_name,
};
pub use self::revision::Revision;
pub use self::sign_in::{OidcOptions, SessionOptions, SignInOptions};
pub use self::stream_tokens::{STREAM_TOKEN_PREFIX, StreamTokenError, StreamTokens};
