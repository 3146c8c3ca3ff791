//! Who the visitor is, and what a page needs of them (docs/reference/security.md#pages-and-roles).
//!
//! The server decides about each call by itself. The pages know the roles so that they can refuse before somebody fills
//! in a form, and say which role is missing.

use proto::steadfast::api::v1::{Grant, Role};

use crate::kit::api::sign_in::SignIn;

/// As the namespace of a role: all namespaces, and the server itself.
pub(crate) const EVERYWHERE: &str = "*";
/// The namespace of pages that belong to none, for visitors who may see it.
pub(crate) const DEFAULT_NAMESPACE: &str = "default";

/// The roles with their names, and what they allow.
pub(crate) const ROLES: [(Role, &str, &str); 4] = [
    (Role::Read, "read", "sees executions and workers, changes nothing"),
    (Role::Worker, "worker", "takes tasks and reports on them"),
    (Role::Write, "write", "also starts, changes and ends executions"),
    (Role::Admin, "admin", "also changes settings and roles"),
];

pub(crate) fn role_name(role: Role) -> &'static str {
    ROLES.iter().find(|(known, ..)| *known == role).map_or("none", |(_, name, _)| name)
}

/// What a page or an action needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// Not even a sign-in.
    Nothing,
    SignedIn,
    /// A role in the namespace of the address.
    Here(Role),
    /// A role in any namespace. The server limits the visitor to those namespaces.
    Somewhere(Role),
    /// A role in `*`.
    Everywhere(Role),
}

pub(crate) const READ: Need = Need::Here(Role::Read);
pub(crate) const WRITE: Need = Need::Here(Role::Write);
pub(crate) const ADMIN: Need = Need::Here(Role::Admin);
pub(crate) const ANY_ADMIN: Need = Need::Somewhere(Role::Admin);
pub(crate) const SERVER_READ: Need = Need::Everywhere(Role::Read);
pub(crate) const SERVER_ADMIN: Need = Need::Everywhere(Role::Admin);

impl Need {
    /// In words, such as "write in shop".
    pub(crate) fn text(self, namespace: &str) -> String {
        match self {
            Self::Nothing => "nothing".to_owned(),
            Self::SignedIn => "a sign-in".to_owned(),
            Self::Here(role) => format!("{} in {namespace}", role_name(role)),
            Self::Somewhere(role) => format!("{} in any namespace", role_name(role)),
            Self::Everywhere(role) => format!("{} in all namespaces", role_name(role)),
        }
    }
}

/// A visitor who has signed in.
#[derive(Debug, Clone)]
pub(crate) struct Account {
    /// The principal, such as `user:alice`.
    pub name: String,
    pub grants: Vec<Grant>,
    /// The grants, and each role that they include.
    held: Vec<Grant>,
    /// What each form must bring. Only visitors with a session have it.
    pub form_token: Option<String>,
}

impl Account {
    /// The server says which role includes which, so that the pages cannot disagree with it.
    pub(crate) fn new(
        name: String,
        grants: Vec<Grant>,
        form_token: Option<String>,
        server: &dyn SignIn,
    ) -> Self {
        let held = grants.iter().flat_map(|grant| {
            let roles = ROLES.iter().filter(|(role, ..)| server.includes(grant.role(), *role));
            roles.map(|(role, ..)| Grant { role: (*role).into(), ..grant.clone() })
        });
        Self { name, held: held.collect(), grants, form_token }
    }

    /// Whether the visitor has what a page of this namespace needs.
    pub(crate) fn meets(&self, need: Need, namespace: &str) -> bool {
        let has = |role, namespace| {
            self.namespaces(role).any(|held| held == namespace || held == EVERYWHERE)
        };
        match need {
            Need::Nothing | Need::SignedIn => true,
            Need::Here(role) => has(role, namespace),
            Need::Somewhere(role) => self.namespaces(role).next().is_some(),
            Need::Everywhere(role) => has(role, EVERYWHERE),
        }
    }

    /// The namespaces in which the visitor has a role. One of them may be `*`.
    pub(crate) fn namespaces(&self, role: Role) -> impl Iterator<Item = &str> {
        let grants = self.held.iter().filter(move |grant| grant.role() == role);
        grants.map(|grant| &*grant.namespace)
    }

    /// A namespace that the visitor may see.
    pub(crate) fn home(&self) -> Option<&str> {
        if self.meets(READ, DEFAULT_NAMESPACE) {
            return Some(DEFAULT_NAMESPACE);
        }
        self.namespaces(Role::Read).min()
    }

    /// The name with which a user signs in. Only users have a password.
    pub(crate) fn user(&self) -> Option<&str> {
        self.name.strip_prefix("user:")
    }
}
