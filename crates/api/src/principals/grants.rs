//! Converts roles between the API, which names namespaces, and the accounts, which have their ids.

use access::changes::Author;
use access::{ALL, Account, Grant, Place, Principal, Role, StoredGrant, Target};
use clock::wall_time;
use engine::values::time::Timestamp;
use node::registry::namespaces::SYSTEM_NAMESPACE;
use proto::steadfast::api::v1 as own;

use crate::{Frontend, Metadata, WireError, validate};

/// # Errors
/// INVALID_ARGUMENT without a role or a namespace, NOT_FOUND for an unknown namespace.
pub(super) fn stored(frontend: &Frontend, grant: &own::Grant) -> Result<StoredGrant, WireError> {
    if grant.role() == Role::Unspecified {
        return Err(WireError::invalid("A role must be read, worker, write or admin."));
    }
    let namespace = match grant.namespace.as_str() {
        "" => return Err(WireError::invalid("A role needs a namespace, or * for all.")),
        ALL => None,
        SYSTEM_NAMESPACE => {
            return Err(WireError::invalid(format!(
                "{SYSTEM_NAMESPACE} means all namespaces only in a token. Use * here."
            )));
        }
        name => {
            validate::length(name, &frontend.limits, "Namespace length exceeds limit.")?;
            let entry = frontend.namespaces.by_name(name);
            Some(entry.ok_or_else(|| WireError::namespace_not_found(name))?.namespace.id)
        }
    };
    Ok(StoredGrant::new(namespace, grant.role()))
}

/// `None` if its namespace has been deleted.
pub(super) fn shown(frontend: &Frontend, grant: &Grant) -> Option<own::Grant> {
    let namespace = match &grant.place {
        Place::All => ALL.to_owned(),
        // In a token, this is the name of one namespace. Here it would look like all of them.
        Place::Name(name) => Some(name.clone()).filter(|name| name != ALL)?,
        Place::Id(id) => {
            frontend.namespaces.by_id(*id).filter(|it| !it.is_deleted())?.record.name.clone()
        }
    };
    Some(own::Grant { namespace, role: grant.role.into() })
}

/// Whether a caller is an admin of a namespace, or of the server if there is none.
pub(super) fn administers(
    frontend: &Frontend,
    caller: &Principal,
    namespace: Option<uuid::Uuid>,
) -> bool {
    let entry = namespace.and_then(|id| frontend.namespaces.by_id(id));
    let entry = entry.filter(|entry| !entry.is_deleted());
    let target = entry.as_ref().map_or(Target::Server, |it| Target::Namespace(&it.namespace));
    caller.has(Role::Admin, target)
}

/// An account as a caller may see it: with the roles in the namespaces that the caller administers. `None` if the caller
/// may not see it.
pub(super) fn seen_by(
    frontend: &Frontend,
    caller: &Principal,
    account: &Account,
) -> Option<own::Principal> {
    let record = &account.record;
    let grants = record.grants.iter();
    let grants = grants.filter(|grant| administers(frontend, caller, grant.namespace_id()));
    let grants: Vec<_> = grants.filter_map(|grant| shown(frontend, &grant.to_grant())).collect();
    let name = record.name.clone();
    if !administers(frontend, caller, record.owner_id()) {
        // Who created it and when it was used may be a matter of another namespace.
        return (!grants.is_empty()).then(|| own::Principal { name, grants, ..Default::default() });
    }
    Some(own::Principal {
        name,
        grants,
        create_time: Some(Timestamp(record.create_time).to_proto()),
        creator: record.creator.clone(),
        expire_time: record.expire_time.map(|time| Timestamp(time).to_proto()),
        last_use_time: account.last_use().map(Timestamp::to_proto),
        key_purpose: record.key_purpose,
    })
}

/// As [`seen_by`], for the account that a call has just created.
pub(super) fn created(frontend: &Frontend, call: &Metadata, name: &str) -> Option<own::Principal> {
    seen_by(frontend, &call.principal, frontend.access.accounts().get(name)?)
}

pub(super) fn author(metadata: &Metadata) -> Author<'_> {
    Author { name: &metadata.principal.name, now: wall_time() }
}
