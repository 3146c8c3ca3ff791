use node::registry::namespaces::Record;

use super::view::{check_clusters, retention_s, warn_of_archival};
use crate::{Call, WireError, api, validate};

pub(crate) async fn handle(
    call: Call<api::RegisterNamespaceRequest, ()>,
) -> Result<api::RegisterNamespaceResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    if request.namespace.is_empty() {
        return Err(super::not_set());
    }
    if request.is_global_namespace {
        return Err(WireError::invalid("Cannot register global namespace when not enabled"));
    }
    validate::length(&request.namespace, &frontend.limits, "Namespace length exceeds limit.")?;
    let retention_s = retention_s(request.workflow_execution_retention_period.as_ref(), &frontend)?;
    check_clusters(&request.active_cluster_name, &request.clusters)?;
    let archival = [request.history_archival_state(), request.visibility_archival_state()];
    warn_of_archival(&request.namespace, archival);
    let record = Record {
        name: request.namespace,
        description: request.description,
        owner_email: request.owner_email,
        data: request.data,
        retention_s,
        ..Default::default()
    };
    frontend.namespaces.register(record).await?;
    Ok(api::RegisterNamespaceResponse {})
}
