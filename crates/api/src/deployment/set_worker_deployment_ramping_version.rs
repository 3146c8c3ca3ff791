//! SetWorkerDeploymentRampingVersion: sets the version for a share of the workflows.

use engine::routing::deployment::{
    Ramp, SetRampingVersion, UNVERSIONED, Version, check_build_id, check_name,
};

use super::{change, version_of};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::SetWorkerDeploymentRampingVersionRequest>,
) -> Result<api::SetWorkerDeploymentRampingVersionResponse, WireError> {
    let ramp = ramp(&request)?;
    if !(0.0..=100.0).contains(&request.percentage) {
        return Err(WireError::invalid("Percentage must be between 0 and 100 (inclusive)"));
    }
    let name = &request.deployment_name;
    check_name(name, frontend.limits.id_length_max)?;
    let create = request.allow_no_pollers;
    if let (Ramp::To(version), true) = (&ramp, create) {
        check_build_id(&version.build_id, frontend.limits.id_length_max)?;
    }
    let input = SetRampingVersion {
        ramp,
        percentage: request.percentage,
        identity: request.identity.clone(),
        ignore_missing_task_queues: request.ignore_missing_task_queues,
        conflict_token: request.conflict_token.to_vec(),
        allow_no_pollers: create,
    };
    let changed = change(&frontend, namespace.id, name, create, |deployment, diagnosis| {
        let before = deployment.set_ramping_version(&input, diagnosis)?;
        Ok((before, deployment.conflict_token.clone()))
    });
    let ((previous_version, previous_percentage), conflict_token) = changed.await?;
    let previous = Version::parse(&previous_version).ok().flatten();
    Ok(api::SetWorkerDeploymentRampingVersionResponse {
        conflict_token,
        previous_version,
        previous_deployment_version: previous.as_ref().map(Version::to_wire),
        previous_percentage,
    })
}

/// Without a build and a share, there is no ramp. With only a share, workers without a version ramp.
fn ramp(request: &api::SetWorkerDeploymentRampingVersionRequest) -> Result<Ramp, WireError> {
    let name = &request.deployment_name;
    let none = request.percentage == 0.0 && request.build_id.is_empty();
    Ok(match (request.version.as_str(), request.build_id.as_str()) {
        ("" | UNVERSIONED, "") if none => Ramp::Unset,
        ("", "") => Ramp::Unversioned,
        ("", build_id) => Ramp::To(Version::new(name, build_id)),
        (text, _) => version_of(name, text)?.map_or(Ramp::Unversioned, Ramp::To),
    })
}
