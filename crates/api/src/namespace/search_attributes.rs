//! AddSearchAttributes, RemoveSearchAttributes and ListSearchAttributes of a namespace, and GetSearchAttributes for
//! legacy clients, which returns those of all namespaces.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::search::search_attributes;
use node::registry::namespaces::Entry;
use proto::temporal::api::operatorservice::v1::{
    AddSearchAttributesRequest, AddSearchAttributesResponse, ListSearchAttributesRequest,
    ListSearchAttributesResponse, RemoveSearchAttributesRequest, RemoveSearchAttributesResponse,
};

use super::Named;
use crate::{Call, WireError, api};

pub(crate) async fn add(
    call: Named<AddSearchAttributesRequest>,
) -> Result<AddSearchAttributesResponse, WireError> {
    let frontend = call.frontend;
    let wanted = call.request.search_attributes;
    let entry = having(call.namespace, !wanted.is_empty())?;
    for (name, kind) in &wanted {
        search_attributes::check_definition(name, *kind)
            .map_err(|error| WireError::invalid(error.to_string()))?;
    }
    let change = frontend.namespaces.change(&entry.record.name, |record| {
        for (name, kind) in &wanted {
            // An existing attribute stays as it is, because its values have its type.
            record.search_attributes.entry(name.clone()).or_insert(*kind);
        }
        Ok(())
    });
    change.await?;
    Ok(AddSearchAttributesResponse {})
}

pub(crate) async fn remove(
    call: Named<RemoveSearchAttributesRequest>,
) -> Result<RemoveSearchAttributesResponse, WireError> {
    let frontend = call.frontend;
    let unwanted = call.request.search_attributes;
    let entry = having(call.namespace, !unwanted.is_empty())?;
    if let Some(name) = unwanted.iter().find(|name| search_attributes::is_reserved(name)) {
        let text = format!("Unable to remove non-custom search attributes: {name}.");
        return Err(WireError::invalid(text));
    }
    let change = frontend.namespaces.change(&entry.record.name, |record| {
        record.search_attributes.retain(|name, _| !unwanted.contains(name));
        Ok(())
    });
    change.await?;
    Ok(RemoveSearchAttributesResponse {})
}

pub(crate) async fn list(
    call: Named<ListSearchAttributesRequest>,
) -> Result<ListSearchAttributesResponse, WireError> {
    let entry = having(call.namespace, true)?;
    let system = search_attributes::system_attributes();
    Ok(ListSearchAttributesResponse {
        custom_attributes: entry.record.search_attributes.clone(),
        system_attributes: system
            .map(|(name, kind)| (name.to_owned(), search_attributes::type_to_wire(kind)))
            .collect(),
        storage_schema: BTreeMap::new(),
    })
}

/// The namespace of a request that must name some attributes.
fn having(namespace: Option<Arc<Entry>>, some: bool) -> Result<Arc<Entry>, WireError> {
    if !some {
        return Err(WireError::invalid("SearchAttributes are not set on request."));
    }
    namespace.ok_or_else(|| WireError::invalid("Namespace is not set on request."))
}

pub(crate) async fn get(
    Call { frontend, .. }: Call<api::GetSearchAttributesRequest, ()>,
) -> Result<api::GetSearchAttributesResponse, WireError> {
    let system = search_attributes::system_attributes()
        .map(|(name, kind)| (name.to_owned(), search_attributes::type_to_wire(kind)));
    let all = frontend.namespaces.all();
    let custom = all.iter().flat_map(|entry| entry.record.search_attributes.clone());
    Ok(api::GetSearchAttributesResponse { keys: custom.chain(system).collect() })
}
