//! SetWorkerDeploymentCurrentVersion: sets the version for new workflows.

use engine::routing::deployment::{SetCurrentVersion, Version, check_build_id, check_name};

use super::{change, required, version_of};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::SetWorkerDeploymentCurrentVersionRequest>,
) -> Result<api::SetWorkerDeploymentCurrentVersionResponse, WireError> {
    let name = &request.deployment_name;
    required("deployment name", name)?;
    let version = match (request.version.as_str(), request.build_id.as_str()) {
        ("", "") => None,
        ("", build_id) => Some(Version::new(name, build_id)),
        (text, _) => version_of(name, text)?,
    };
    check_name(name, frontend.limits.id_length_max)?;
    let create = request.allow_no_pollers;
    if let Some(version) = version.as_ref().filter(|_| create) {
        check_build_id(&version.build_id, frontend.limits.id_length_max)?;
    }
    let input = SetCurrentVersion {
        version,
        identity: request.identity.clone(),
        ignore_missing_task_queues: request.ignore_missing_task_queues,
        conflict_token: request.conflict_token.to_vec(),
        allow_no_pollers: create,
    };
    let changed = change(&frontend, namespace.id, name, create, |deployment, diagnosis| {
        let before = deployment.set_current_version(&input, diagnosis)?;
        Ok((before, deployment.conflict_token.clone()))
    });
    let (previous_version, conflict_token) = changed.await?;
    let previous = Version::parse(&previous_version).ok().flatten();
    Ok(api::SetWorkerDeploymentCurrentVersionResponse {
        conflict_token,
        previous_version,
        previous_deployment_version: previous.as_ref().map(Version::to_wire),
    })
}
