//! The rules for changing accounts. Each function decides from all accounts, and returns what to write. The frontend has
//! checked the caller's role before.

use std::sync::Arc;

use base::digest::Digest;
use base::secret::Secret;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use node::registry::Write;
use text::invisible::is_invisible;
use uuid::Uuid;

use super::accounts::{Account, Accounts, Record, StoredGrant};
use super::principal::Role;

/// All accounts are in the memory of every server.
const ACCOUNTS_MAX: usize = 20_000;
/// How many principals may have roles in one namespace, so that its admins cannot use up all accounts.
const IN_NAMESPACE_MAX: usize = 500;
const GRANTS_MAX: usize = 1000;
/// In bytes: the names of users and keys, and the names that identity providers and certificates give.
const OWN_NAME_MAX: usize = 100;
const FOREIGN_NAME_MAX: usize = 255;

pub const USER: &str = "user:";
pub const KEY: &str = "key:";
/// The kinds of principals that exist without an account.
const FOREIGN: [&str; 4] = ["sso:", "jwt:", "cert:", "group:"];

pub type Writes = Vec<Write<Account>>;

/// Who makes a change, and when.
pub struct Author<'a> {
    pub name: &'a str,
    pub now: Timestamp,
}

impl Author<'_> {
    fn record(&self, name: String, given: &[StoredGrant]) -> Record {
        let mut grants: Vec<StoredGrant> = Vec::new();
        for grant in given.iter().take(GRANTS_MAX + 1) {
            if !grants.contains(grant) {
                grants.push(grant.clone());
            }
        }
        let creator = self.name.to_owned();
        Record { name, grants, create_time: self.now.0, creator, ..Record::default() }
    }

    /// `name` is that of the principal, with its kind.
    pub fn user(&self, name: String, grants: &[StoredGrant], hash: String) -> Record {
        Record { password_hash: Some(hash), ..self.record(name, grants) }
    }

    /// `name` is that of the principal, with its kind.
    pub fn key(&self, name: String, grants: &[StoredGrant], key: &Secret) -> Record {
        let digest = Digest::of(key.expose()).as_str().to_owned();
        Record { key_digest: Some(digest), ..self.record(name, grants) }
    }
}

/// Checks the name of a new user or API key, without its kind.
///
/// # Errors
/// INVALID_ARGUMENT if it could be mistaken for another name.
pub fn check_name(name: &str) -> Result<(), Rejection> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.@+".contains(letter);
    let begins_well = name.starts_with(|first: char| first.is_ascii_alphanumeric());
    if begins_well && name.len() <= OWN_NAME_MAX && name.chars().all(is_allowed) {
        return Ok(());
    }
    Err(Rejection::InvalidArgument(format!(
        "A name must begin with a letter or a digit, and have at most {OWN_NAME_MAX} letters from A to Z (without accents, so that no two names look alike), digits and these characters: - _ . @ +"
    )))
}

pub fn not_found(name: &str) -> Rejection {
    let name: String = name.chars().take(FOREIGN_NAME_MAX).collect();
    Rejection::NotFound(format!("There is no principal {name:?}."))
}

/// Adds a user or an API key.
///
/// # Errors
/// ALREADY_EXISTS, or FAILED_PRECONDITION at a limit.
pub fn create(all: &Accounts, record: Record) -> Result<Writes, Rejection> {
    if all.get(&record.name).is_some() {
        return Err(Rejection::AlreadyExists(format!("{} exists already.", record.name)));
    }
    if record.key_digest.as_ref().is_some_and(|digest| all.named(digest).is_some()) {
        return Err(Rejection::AlreadyExists("Another key has this secret.".to_owned()));
    }
    write(all, Account::from(record))
}

/// # Errors
/// NOT_FOUND if there is no such user.
pub fn set_password(all: &Accounts, name: &str, hash: &str) -> Result<Writes, Rejection> {
    let user = all.get(name).ok_or_else(|| not_found(name))?;
    write(all, user.with(Record { password_hash: Some(hash.to_owned()), ..user.record.clone() }))
}

/// # Errors
/// NOT_FOUND for a user or a key that does not exist, INVALID_ARGUMENT for a name without a kind, FAILED_PRECONDITION at
/// a limit.
pub fn grant(
    all: &Accounts,
    author: &Author<'_>,
    name: &str,
    grant: &StoredGrant,
) -> Result<Writes, Rejection> {
    let Some(account) = all.get(name) else {
        check_foreign(name)?;
        return write(all, author.record(name.to_owned(), std::slice::from_ref(grant)).into());
    };
    let mut record = account.record.clone();
    if record.is_of_app() {
        return Err(Rejection::FailedPrecondition(
            "The key of an app can have no further role.".to_owned(),
        ));
    }
    if !record.grants.contains(grant) {
        record.grants.push(grant.clone());
    }
    write(all, account.with(record))
}

/// Checks the name of a principal that has no account.
pub(crate) fn check_foreign(name: &str) -> Result<(), Rejection> {
    if name.starts_with(USER) || name.starts_with(KEY) {
        return Err(not_found(name));
    }
    let rest = FOREIGN.iter().find_map(|kind| name.strip_prefix(kind)).unwrap_or_default();
    if (1..=FOREIGN_NAME_MAX).contains(&rest.len()) && !rest.contains(is_invisible) {
        return Ok(());
    }
    Err(Rejection::InvalidArgument(format!(
        "A principal is {USER}, {KEY}, {} and a name of at most {FOREIGN_NAME_MAX} bytes without invisible characters, such as user:alice.",
        FOREIGN.join(", ")
    )))
}

/// # Errors
/// NOT_FOUND if the principal does not have this stored role, FAILED_PRECONDITION for the last admin.
pub fn revoke(all: &Accounts, name: &str, grant: &StoredGrant) -> Result<Writes, Rejection> {
    let account = all.get(name).filter(|account| account.record.grants.contains(grant));
    let text = match name.starts_with(USER) || name.starts_with(KEY) {
        true => "The principal does not have this role here.",
        false => {
            "The principal does not have this role here. Only its issuer can remove a role from a token."
        }
    };
    let account = account.ok_or_else(|| Rejection::NotFound(text.to_owned()))?;
    let mut record = account.record.clone();
    record.grants.retain(|other| other != grant);
    if record.grants.is_empty() && !record.has_secret() {
        return delete(all, name);
    }
    if !is_lasting_admin(&record) {
        keep_an_admin(all, account)?;
    }
    write(all, account.with(record))
}

/// # Errors
/// NOT_FOUND, or FAILED_PRECONDITION for the last admin.
pub fn delete(all: &Accounts, name: &str) -> Result<Writes, Rejection> {
    keep_an_admin(all, all.get(name).ok_or_else(|| not_found(name))?)?;
    Ok(vec![(name.to_owned(), None)])
}

/// Removes the API keys of a deleted namespace, and all roles in it.
pub(crate) fn forget_namespace(all: &Accounts, id: Uuid) -> Writes {
    let concerned = all.from("").filter(|(_, it)| namespaces(&it.record).any(|its| its == id));
    let forget = |(name, account): (&str, &Arc<Account>)| {
        let mut record = account.record.clone();
        record.grants.retain(|grant| grant.namespace_id() != Some(id));
        let is_needed = record.has_secret() || !record.grants.is_empty();
        let stays = is_needed && (record.owner_id() != Some(id));
        (name.to_owned(), stays.then(|| Arc::new(account.with(record))))
    };
    concerned.map(forget).collect()
}

/// Only a user or a key counts: the server cannot know whether anybody is in a group. The key of a namespace ends with it.
fn is_lasting_admin(record: &Record) -> bool {
    record.has_secret()
        && record.owner.is_none()
        && record.expire_time.is_none()
        && record.grants.contains(&StoredGrant::new(None, Role::Admin))
}

pub(crate) fn has_admin(all: &Accounts) -> bool {
    all.from("").any(|(_, account)| is_lasting_admin(&account.record))
}

/// Without an admin, only a restart could give anybody a role.
fn keep_an_admin(all: &Accounts, leaving: &Account) -> Result<(), Rejection> {
    let name = &leaving.record.name;
    let mut others = all.from("").filter(|(other, _)| other != name);
    if !is_lasting_admin(&leaving.record) || others.any(|(_, it)| is_lasting_admin(&it.record)) {
        return Ok(());
    }
    let text = format!(
        "{name} is the last admin of the server. Give that role to another user or key first."
    );
    Err(Rejection::FailedPrecondition(text))
}

fn namespaces(record: &Record) -> impl Iterator<Item = Uuid> {
    record.grants.iter().filter_map(StoredGrant::namespace_id).chain(record.owner_id())
}

/// Writes an account if it is within the limits.
fn write(all: &Accounts, account: Account) -> Result<Writes, Rejection> {
    let limit = |max: usize, what: &str| {
        Err(Rejection::FailedPrecondition(format!("The limit of {max} {what} is reached.")))
    };
    let record = &account.record;
    let before = all.get(&record.name);
    if before.is_none() && all.from("").count() >= ACCOUNTS_MAX {
        return limit(ACCOUNTS_MAX, "principals");
    }
    if record.grants.len() > GRANTS_MAX {
        return limit(GRANTS_MAX, "roles of one principal");
    }
    let is_in = |account: &Account, id| namespaces(&account.record).any(|its| its == id);
    for id in namespaces(record).filter(|id| !before.is_some_and(|before| is_in(before, *id))) {
        if all.from("").filter(|(_, other)| is_in(other, id)).count() >= IN_NAMESPACE_MAX {
            return limit(IN_NAMESPACE_MAX, "principals in one namespace");
        }
    }
    Ok(vec![(record.name.clone(), Some(Arc::new(account)))])
}
