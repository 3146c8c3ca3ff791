//! The user and the API key with which the operator sets up all others.

use std::sync::Arc;

use base::secret::Secret;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;

use super::accounts::{Account, StoredGrant};
use super::changes::{Author, Writes};
use super::passwords::Passwords;
use super::principal::Role;

/// The principal that creates them.
pub const AUTHOR: &str = "server";
const USER: &str = "user:admin";
const KEY: &str = "key:admin";
pub(crate) const PRINCIPALS: [&str; 2] = [USER, KEY];

/// How `user:admin` and `key:admin` are made. The server makes them if no user or key is an admin of `*`.
#[derive(Debug, Clone, Default)]
pub struct FirstAdmin {
    /// Default: a random one.
    pub password: Option<Secret>,
    /// Default: a random one.
    pub key: Option<Secret>,
    /// Replaces both at this start, for an operator who has lost them.
    pub reset: bool,
}

/// The secrets that this start has given to `user:admin` and `key:admin`. The server keeps only their hashes.
#[derive(Debug, Clone)]
pub struct NewAdmin {
    pub password: Secret,
    pub key: Secret,
}

impl FirstAdmin {
    pub async fn make(
        &self,
        passwords: &Passwords,
        now: Timestamp,
    ) -> Result<(NewAdmin, Writes), Rejection> {
        let password = self.password.clone().unwrap_or_else(Secret::password);
        let key = self.key.clone().unwrap_or_else(Secret::api_key);
        let hash = passwords.hash(password.expose()).await?;
        let author = Author { name: AUTHOR, now };
        let grants = [StoredGrant::new(None, Role::Admin)];
        let records = [
            author.user(USER.to_owned(), &grants, hash),
            author.key(KEY.to_owned(), &grants, &key),
        ];
        let writes = records.map(|it| (it.name.clone(), Some(Arc::new(Account::from(it)))));
        Ok((NewAdmin { password, key }, writes.into()))
    }
}
