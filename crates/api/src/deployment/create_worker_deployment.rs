//! CreateWorkerDeployment: creates it before a worker polls for it.

use engine::routing::deployment::check_name;
use uuid::Uuid;

use super::required;
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::CreateWorkerDeploymentRequest>,
) -> Result<api::CreateWorkerDeploymentResponse, WireError> {
    let name = &request.deployment_name;
    required("deployment name", name)?;
    check_name(name, frontend.limits.id_length_max)?;
    let request_id = request_id(request.request_id);
    let now = frontend.node.clock.now();
    let created =
        frontend.node.deployments.create(namespace.id, name, &request_id, &request.identity, now);
    Ok(api::CreateWorkerDeploymentResponse {
        conflict_token: created.await?.conflict_token.clone(),
    })
}

/// The request's id. A request without one gets a new id, and so repeats no other.
pub(crate) fn request_id(given: String) -> String {
    if given.is_empty() {
        return Uuid::new_v4().to_string();
    }
    given
}
