use engine::routing::deployment::check_name;
use proto::temporal::api::workflowservice::v1::set_worker_deployment_manager_request::NewManagerIdentity;

use super::change;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::SetWorkerDeploymentManagerRequest>,
) -> Result<api::SetWorkerDeploymentManagerResponse, WireError> {
    if request.identity.is_empty() {
        return Err(WireError::invalid("Identity is required"));
    }
    let name = &request.deployment_name;
    check_name(name, frontend.limits.id_length_max)?;
    let manager = match request.new_manager_identity {
        Some(NewManagerIdentity::Self_(true)) => request.identity.clone(),
        Some(NewManagerIdentity::ManagerIdentity(manager)) => manager,
        Some(NewManagerIdentity::Self_(false)) | None => String::new(),
    };
    let now = frontend.node.clock.now();
    let token = &request.conflict_token;
    let changed = change(&frontend, namespace.id, name, false, |deployment, _| {
        let before = deployment.set_manager(&manager, &request.identity, token, now)?;
        Ok((before, deployment.conflict_token.clone()))
    });
    let (previous_manager_identity, conflict_token) = changed.await?;
    Ok(api::SetWorkerDeploymentManagerResponse { conflict_token, previous_manager_identity })
}
