//! The RPCs about namespaces and their search attributes.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod archival;
pub(crate) mod delete_namespace;
pub(crate) mod deprecate_namespace;
pub(crate) mod describe_namespace;
pub(crate) mod end_grace_period;
pub(crate) mod get_statistics;
pub(crate) mod get_trend;
pub(crate) mod list_namespaces;
pub(crate) mod list_used_features;
pub(crate) mod register_namespace;
pub(crate) mod search_attributes;
pub(crate) mod update_namespace;
pub(crate) mod view;

use std::sync::Arc;

use node::registry::namespaces::Entry;
use rpc::error::WireError;

use super::{Call, Frontend};

/// A call about a namespace, whose handler has its own error texts for a missing one.
type Named<R> = Call<R, Option<Arc<Entry>>>;

/// The namespace of a call. It is an error if the call has neither name nor id, or if the id is unknown.
fn required(namespace: Option<Arc<Entry>>, id: &str) -> Result<Arc<Entry>, WireError> {
    namespace.ok_or_else(|| match id {
        "" => not_set(),
        id => WireError::namespace_not_found(id),
    })
}

/// Refuses an `action` that cannot be undone.
fn check_unprotected(frontend: &Frontend, name: &str, action: &str) -> Result<(), WireError> {
    if frontend.limits.protected_namespaces.iter().any(|protected| protected == name) {
        return Err(WireError::failed_precondition(format!(
            "namespace {name} is protected from {action} by the setting worker.protectedNamespaces"
        )));
    }
    Ok(())
}

fn not_set() -> WireError {
    WireError::invalid("Namespace not set on request.")
}
