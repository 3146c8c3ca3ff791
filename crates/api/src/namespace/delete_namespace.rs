//! DeleteNamespace, by name or by id. The namespace is renamed at once, so that its name can be used again. Its
//! contents are deleted in the background.

use access::{Role, Target};
use node::registry::namespaces::SYSTEM_NAMESPACE;
use proto::temporal::api::operatorservice::v1::{DeleteNamespaceRequest, DeleteNamespaceResponse};

use super::Named;
use crate::{WireError, validate};

pub(crate) async fn handle(
    call: Named<DeleteNamespaceRequest>,
) -> Result<DeleteNamespaceResponse, WireError> {
    let frontend = call.frontend;
    let DeleteNamespaceRequest { namespace: name, namespace_id: id, .. } = call.request;
    validate::length(&name, &frontend.limits, "Namespace length exceeds limit.")?;
    if !name.is_empty() && !id.is_empty() {
        let text = "Only one of namespace name or Id should be set on request.";
        return Err(WireError::invalid(text));
    }
    let entry = super::required(call.namespace, &id)?;
    let name = &entry.record.name;
    if name == SYSTEM_NAMESPACE {
        return Err(WireError::failed_precondition("unable to delete system namespace"));
    }
    super::check_unprotected(&frontend, name, "deletion")?;
    if let Some(endpoint) = frontend.node.nexus.endpoints.targeting(entry.namespace.id) {
        return Err(WireError::failed_precondition(format!(
            "cannot delete a namespace that is a target of a Nexus endpoint {}",
            endpoint.name
        )));
    }
    // The admin of a name could register it again, and so get rid of the quota.
    if frontend.node.quotas.has_own(entry.namespace.id)
        && !call.metadata.principal.has(Role::Admin, Target::Server)
    {
        let text =
            "The namespace has a quota of its own, so only an admin of the server can delete it.";
        return Err(WireError::failed_precondition(text));
    }
    let id = entry.namespace.id.to_string();
    let is_archived = entry.namespace.is_archived;
    let deleted_namespace = format!("{name}-deleted-{}", id.get(..5).unwrap_or_default());
    let change = frontend.namespaces.change(name, |record| {
        record.delete(deleted_namespace.clone());
        Ok(())
    });
    let entry = change.await?;
    frontend.node.delete_namespace(&frontend.namespaces, &entry.namespace);
    frontend.access.forget_namespace(entry.namespace.id).await;
    if is_archived {
        tracing::warn!(
            namespace = name.as_str(),
            "the archives of the deleted namespace stay; `steadfast cold purge --namespace {id} --archives` erases them"
        );
    }
    Ok(DeleteNamespaceResponse { deleted_namespace })
}
