use node::registry::namespaces::Record;

use super::archival::Wanted;
use super::view::{check_clusters, retention_s};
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
    let mut record = Record {
        name: request.namespace.clone(),
        description: request.description.clone(),
        owner_email: request.owner_email.clone(),
        retention_s,
        ..Default::default()
    };
    record.add_user_data(&request.data);
    record.note_chosen_retention();
    let archival = Wanted([
        (request.history_archival_state(), request.history_archival_uri.as_str()),
        (request.visibility_archival_state(), request.visibility_archival_uri.as_str()),
    ]);
    archival.apply(&mut record, &frontend)?;
    archival.prepare(&frontend, &request.namespace).await?;
    frontend.namespaces.register(record).await?;
    Ok(api::RegisterNamespaceResponse {})
}
