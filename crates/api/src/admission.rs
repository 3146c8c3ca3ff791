//! Admits calls from all sources: gRPC, HTTP, Nexus over HTTP, batch operations, and the program that embeds the
//! server. Before anything is done, [`Frontend::admit`] gets the caller, what the call needs, its namespace and its
//! subject. What a request does in other namespaces is admitted here, too.

use std::sync::Arc;

use access::Target;
use engine::Namespace;
use engine::values::rejection::Rejection;
use node::registry::namespaces::Entry;
use proto::temporal::api::enums::v1::NamespaceState;
use proto::temporal::api::errordetails::v1::NamespaceInvalidStateFailure;
use rpc::error::WireError;
use uuid::Uuid;

use super::about::About;
use super::call::{Caller, Metadata};
use super::rule::{ELSEWHERE, Rule, Scope};
use super::{Frontend, validate};

pub enum In<'r> {
    /// By name, which may be missing.
    Name(&'r str),
    Id(Uuid),
    /// By a task token, and perhaps also by name.
    Token(&'r str, Result<Uuid, Rejection>),
    /// For handlers that have their own answer for an unknown namespace.
    NameIfKnown(&'r str),
    IdIfKnown(&'r str),
}

impl<'r> In<'r> {
    /// Empty if the call gives no name.
    fn name(&self) -> &'r str {
        match *self {
            Self::Name(name) | Self::NameIfKnown(name) | Self::Token(name, _) => name,
            Self::Id(_) | Self::IdIfKnown(_) => "",
        }
    }

    fn is_by_id(&self) -> bool {
        matches!(self, Self::Id(_) | Self::IdIfKnown(_) | Self::Token(..))
    }
}

/// What a handler gets from the namespace of its call.
pub(crate) trait Admitted: Sized + Send + 'static {
    /// # Errors
    /// When the request names no namespace, but the handler needs one.
    fn of(entry: Option<&Arc<Entry>>) -> Result<Self, WireError>;
}

impl Admitted for () {
    fn of(_: Option<&Arc<Entry>>) -> Result<Self, WireError> {
        Ok(())
    }
}

impl Admitted for Arc<Namespace> {
    fn of(entry: Option<&Arc<Entry>>) -> Result<Self, WireError> {
        let namespace = entry.map(|entry| Self::clone(&entry.namespace));
        namespace.ok_or_else(|| WireError::invalid("Namespace is empty."))
    }
}

impl Admitted for Option<Arc<Entry>> {
    fn of(entry: Option<&Arc<Entry>>) -> Result<Self, WireError> {
        Ok(entry.cloned())
    }
}

impl Frontend {
    /// Admits a call or refuses it. Returns the namespace that it names.
    ///
    /// # Errors
    /// When the caller lacks a role, the client's version is not supported, or the namespace is unknown or in a state that
    /// does not allow the call.
    pub fn admit(
        &self,
        metadata: &Metadata,
        rule: Rule,
        named: In<'_>,
        about: &About<'_>,
    ) -> Result<Option<Arc<Entry>>, WireError> {
        let named = match *about {
            About::NamespaceId(id) if !id.is_empty() => In::IdIfKnown(id),
            About::Principal { namespace, .. } => In::NameIfKnown(namespace),
            _ => named,
        };
        let (name, is_by_id) = (named.name(), named.is_by_id());
        let found = match rule.scope {
            Scope::Public | Scope::Caller | Scope::Cluster => Ok(None),
            Scope::Name => self.find(In::NameIfKnown(name)),
            Scope::Namespace | Scope::Registered => self.find_for(&metadata.caller, named),
        };
        // The roles come first, so that no other error shows a stranger which namespaces exist.
        let of_name = found.is_err().then(|| self.namespaces.by_name(name)).flatten();
        let target = match found.as_ref().unwrap_or(&of_name) {
            Some(entry) => Target::Namespace(&entry.namespace),
            None if rule.scope == Scope::Cluster || (name.is_empty() && !is_by_id) => {
                Target::Server
            }
            None => Target::Name(name),
        };
        if let Some(call) = &metadata.trace {
            super::trace::describe(call, target, about);
        }
        self.authorize(metadata, rule, target, about)?;
        metadata.check_versions()?;
        let namespace = found?;
        if let Some(entry) = namespace.as_ref().filter(|entry| !entry.is_registered())
            && rule.scope == Scope::Registered
        {
            return Err(invalid_state(entry));
        }
        tracing::debug!(
            method = rule.method,
            access = ?rule.access,
            namespace = namespace.as_ref().map(|entry| &*entry.namespace.name),
            %about,
            caller = %metadata.caller,
            principal = &*metadata.principal.name,
            client = &*metadata.client_name,
            "admitted"
        );
        Ok(namespace)
    }

    /// Admits a part of a request that takes effect in another namespace, such as the start of a child workflow.
    ///
    /// # Errors
    /// As [`Self::admit`].
    pub(crate) fn admit_elsewhere(
        &self,
        metadata: &Metadata,
        namespace: &str,
        about: &About<'_>,
    ) -> Result<Arc<Namespace>, WireError> {
        Admitted::of(self.admit(metadata, ELSEWHERE, In::Name(namespace), about)?.as_ref())
    }

    /// The namespace that a call names. A batch operation may only call its own one.
    fn find_for(&self, caller: &Caller, named: In<'_>) -> Result<Option<Arc<Entry>>, WireError> {
        let found = self.find(named);
        let Caller::Batch { namespace, .. } = caller else { return found };
        match found {
            Ok(Some(entry)) if entry.namespace.id == *namespace => Ok(Some(entry)),
            // Not NOT_FOUND: for a batch operation, that means that the target needs nothing more.
            _ => Err(WireError::failed_precondition(
                "the namespace of the batch operation has been deleted",
            )),
        }
    }

    fn find(&self, named: In<'_>) -> Result<Option<Arc<Entry>>, WireError> {
        let by_name = |name: &str| {
            validate::length(name, &self.limits, "Namespace length exceeds limit.")?;
            let found = self.namespaces.by_name(name);
            found.ok_or_else(|| WireError::namespace_not_found(name))
        };
        let by_id = |id: Uuid| {
            let entry = self.namespaces.by_id(id).filter(|entry| !entry.is_deleted());
            entry.ok_or_else(|| WireError::namespace_not_found(&id.to_string()))
        };
        match named {
            In::Name("") => Ok(None),
            In::Name(name) => by_name(name).map(Some),
            In::NameIfKnown(name) => Ok(self.namespaces.by_name(name)),
            In::IdIfKnown(id) => {
                Ok(Uuid::parse_str(id).ok().and_then(|id| self.namespaces.by_id(id)))
            }
            In::Id(id) => by_id(id).map(Some),
            In::Token("", id) => by_id(id?).map(Some),
            In::Token(name, id) => {
                let entry = by_name(name)?;
                if entry.namespace.id == id? {
                    return Ok(Some(entry));
                }
                Err(WireError::invalid(
                    "Operation requested with a token from a different namespace.",
                ))
            }
        }
    }
}

fn invalid_state(entry: &Entry) -> WireError {
    let state = entry.record.state();
    WireError::failed_precondition(format!(
        "Namespace has invalid state: {state:?}. Must be Registered."
    ))
    .with(&NamespaceInvalidStateFailure {
        namespace: entry.record.name.clone(),
        state: state.into(),
        allowed_states: vec![NamespaceState::Registered.into()],
    })
}
