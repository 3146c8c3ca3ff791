use engine::routing::deployment::check_name;

use crate::{Call, WireError, api};

pub(crate) async fn handle(
    call: Call<api::DeleteWorkerDeploymentRequest>,
) -> Result<api::DeleteWorkerDeploymentResponse, WireError> {
    let frontend = call.frontend;
    let name = &call.request.deployment_name;
    check_name(name, frontend.limits.id_length_max)?;
    frontend.node.deployments.delete(call.namespace.id, name).await?;
    Ok(api::DeleteWorkerDeploymentResponse {})
}
