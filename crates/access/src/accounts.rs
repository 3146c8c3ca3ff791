//! Users, API keys and the stored roles of all other principals, in the [registry](node::registry). The key of an
//! account is the name of its principal.

use std::borrow::Borrow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use engine::values::time::Timestamp;
use node::registry::{Entries, Entry};
use uuid::Uuid;

use super::principal::{Grant, Place, Principal, Role};
pub(crate) use crate::schemas::accounts::Record;

const LAST_USE_PRECISION: Duration = Duration::from_millis(10);

pub type Accounts = Entries<Account>;

/// Its schema is `steadfast.accounts.StoredGrant`. Users of the crate `steadfast` reach this type, and generated fields would be public.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StoredGrant {
    /// The id of a namespace. Absent for all namespaces.
    #[prost(bytes = "vec", optional, tag = "1")]
    namespace: Option<Vec<u8>>,
    #[prost(enumeration = "Role", tag = "2")]
    role: i32,
}

impl StoredGrant {
    /// Without a namespace, the role applies to all.
    pub fn new(namespace: Option<Uuid>, role: Role) -> Self {
        Self { namespace: namespace.map(|id| id.as_bytes().to_vec()), role: role.into() }
    }

    pub fn namespace_id(&self) -> Option<Uuid> {
        self.namespace.as_deref().map(id)
    }

    pub fn to_grant(&self) -> Grant {
        Grant { place: self.namespace_id().map_or(Place::All, Place::Id), role: self.role() }
    }
}

/// A damaged id becomes one that no namespace has.
fn id(bytes: &[u8]) -> Uuid {
    Uuid::from_slice(bytes).unwrap_or_default()
}

impl Record {
    /// Whether it is a user or an API key.
    pub(crate) fn has_secret(&self) -> bool {
        self.password_hash.is_some() || self.key_digest.is_some()
    }

    pub fn owner_id(&self) -> Option<Uuid> {
        self.owner.as_deref().map(id)
    }
}

#[derive(Clone)]
pub struct Account {
    pub record: Record,
    /// Made once, so that a call with an API key allocates nothing.
    pub principal: Arc<Principal>,
    /// 0 until it is used.
    last_use: Arc<AtomicI64>,
}

impl Account {
    /// The same account with a changed record.
    pub fn with(&self, record: Record) -> Self {
        Self { last_use: Arc::clone(&self.last_use), ..Self::from(record) }
    }

    pub fn used(&self, now: Timestamp) {
        // Each write makes all other cores load this value again.
        if now.since(Timestamp(self.last_use.load(Ordering::Relaxed))) >= LAST_USE_PRECISION {
            self.last_use.fetch_max(now.0, Ordering::Relaxed);
        }
    }

    /// When the API key was last accepted, as far as this server knows.
    pub fn last_use(&self) -> Option<Timestamp> {
        Some(self.last_use.load(Ordering::Relaxed)).filter(|time| *time != 0).map(Timestamp)
    }
}

impl From<Record> for Account {
    fn from(record: Record) -> Self {
        let grants = record.grants.iter().map(StoredGrant::to_grant).collect();
        let principal = Principal::known_until(
            record.name.as_str().into(),
            grants,
            record.expire_time.map(Timestamp),
        );
        Self { record, principal, last_use: Arc::default() }
    }
}

impl Borrow<Record> for Account {
    fn borrow(&self) -> &Record {
        &self.record
    }
}

impl Entry for Account {
    type Record = Record;
    const PREFIX: &'static str = "account/";

    /// A caller presents an API key without its name.
    fn name(&self) -> Option<&str> {
        self.record.key_digest.as_deref()
    }

    fn in_place_of(self, before: &Self) -> Self {
        let is_same_key = self.record.key_digest == before.record.key_digest;
        if is_same_key { before.with(self.record) } else { self }
    }
}
