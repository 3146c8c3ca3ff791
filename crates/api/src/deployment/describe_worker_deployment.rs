use engine::routing::deployment::{check_name, not_found};

use crate::{Call, WireError, api};

pub(crate) async fn handle(
    call: Call<api::DescribeWorkerDeploymentRequest>,
) -> Result<api::DescribeWorkerDeploymentResponse, WireError> {
    let frontend = call.frontend;
    let name = &call.request.deployment_name;
    check_name(name, frontend.limits.id_length_max)?;
    let found = frontend.node.deployments.get(call.namespace.id, name);
    let found = found.ok_or_else(|| not_found(name))?;
    Ok(api::DescribeWorkerDeploymentResponse {
        conflict_token: found.conflict_token.clone(),
        worker_deployment_info: Some(found.info()),
    })
}
