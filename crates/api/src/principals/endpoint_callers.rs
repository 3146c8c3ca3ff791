//! GetEndpointCallers and SetEndpointCallers: the namespaces that may call a Nexus endpoint.

use access::ALL;
use node::outbound::nexus::endpoints;
use proto::steadfast::api::v1 as own;
use uuid::Uuid;

use crate::{Call, WireError, validate};

pub(crate) async fn get(
    Call { frontend, request, .. }: Call<own::GetEndpointCallersRequest, ()>,
) -> Result<own::GetEndpointCallersResponse, WireError> {
    let endpoint = frontend.node.nexus.endpoints.named(&request.endpoint);
    let endpoint = endpoint.ok_or_else(|| endpoints::unknown(&request.endpoint))?;
    let name = |caller: &String| match Uuid::parse_str(caller) {
        Ok(id) => {
            let entry = frontend.namespaces.by_id(id).filter(|entry| !entry.is_deleted());
            entry.map(|entry| entry.record.name.clone())
        }
        Err(_) => Some(caller.clone()),
    };
    let mut namespaces: Vec<_> = endpoint.callers.iter().filter_map(name).collect();
    namespaces.sort();
    Ok(own::GetEndpointCallersResponse { namespaces })
}

pub(crate) async fn set(
    Call { frontend, request, .. }: Call<own::SetEndpointCallersRequest, ()>,
) -> Result<own::SetEndpointCallersResponse, WireError> {
    let id = |name: &String| {
        validate::length(name, &frontend.limits, "Namespace length exceeds limit.")?;
        match frontend.namespaces.by_name(name) {
            _ if name == ALL => Ok(ALL.to_owned()),
            Some(entry) => Ok(entry.namespace.id.to_string()),
            None => Err(WireError::namespace_not_found(name)),
        }
    };
    let mut callers = request.namespaces.iter().map(id).collect::<Result<Vec<_>, _>>()?;
    callers.sort();
    callers.dedup();
    frontend.node.nexus.endpoints.set_callers(&request.endpoint, &callers).await?;
    Ok(own::SetEndpointCallersResponse {})
}
