//! CreateWorkerDeploymentVersion: creates it before a worker polls for it.

use engine::routing::deployment::Version;

use super::compute_config::refuse_scaling_groups;
use super::create_worker_deployment::request_id;
use super::{change, check_version, required};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::CreateWorkerDeploymentVersionRequest>,
) -> Result<api::CreateWorkerDeploymentVersionResponse, WireError> {
    let requested = request.deployment_version.unwrap_or_default();
    required("deployment name", &requested.deployment_name)?;
    required("build ID", &requested.build_id)?;
    let version = Version::new(&requested.deployment_name, &requested.build_id);
    check_version(&frontend, &version)?;
    let compute = request.compute_config.unwrap_or_default();
    let groups = compute.scaling_groups.iter();
    refuse_scaling_groups(groups.map(|(name, group)| (name, Some(group))))?;
    let request_id = request_id(request.request_id);
    let name = &version.deployment_name;
    change(&frontend, namespace.id, name, false, |deployment, diagnosis| {
        deployment.create_version(&version.build_id, &request_id, &request.identity, diagnosis)
    })
    .await?;
    Ok(api::CreateWorkerDeploymentVersionResponse {})
}
