//! UpdateWorkerDeploymentVersionComputeConfig and ValidateWorkerDeploymentVersionComputeConfig. This server has no
//! compute providers, so there is nothing to configure and nothing to remove.

use engine::routing::deployment::version_not_found;
use proto::temporal::api::compute::v1::ComputeConfigScalingGroup;

use super::required;
use crate::{Call, WireError, api};

pub(crate) async fn update(
    Call { frontend, request, namespace, .. }: Call<
        api::UpdateWorkerDeploymentVersionComputeConfigRequest,
    >,
) -> Result<api::UpdateWorkerDeploymentVersionComputeConfigResponse, WireError> {
    let requested = request.deployment_version.unwrap_or_default();
    let (name, build_id) = (&requested.deployment_name, &requested.build_id);
    required("deployment name", name)?;
    required("build ID", build_id)?;
    let found = frontend.node.deployments.get(namespace.id, name);
    if found.is_none_or(|deployment| deployment.version(build_id).is_none()) {
        return Err(version_not_found(build_id, name).into());
    }
    let groups = request.compute_config_scaling_groups.iter();
    refuse_scaling_groups(groups.map(|(name, group)| (name, group.scaling_group.as_ref())))?;
    Ok(api::UpdateWorkerDeploymentVersionComputeConfigResponse {})
}

pub(crate) async fn validate(
    call: Call<api::ValidateWorkerDeploymentVersionComputeConfigRequest>,
) -> Result<api::ValidateWorkerDeploymentVersionComputeConfigResponse, WireError> {
    let groups = &call.request.compute_config_scaling_groups;
    if groups.is_empty() {
        return Err(WireError::invalid(
            "No prior compute config found, which means nothing can be removed and something needs to be added to be valid",
        ));
    }
    let groups = groups.iter();
    refuse_scaling_groups(groups.map(|(name, group)| (name, group.scaling_group.as_ref())))?;
    Ok(api::ValidateWorkerDeploymentVersionComputeConfigResponse {})
}

/// Refuses scaling groups, because this server has no compute providers.
pub(crate) fn refuse_scaling_groups<'a>(
    groups: impl IntoIterator<Item = (&'a String, Option<&'a ComputeConfigScalingGroup>)>,
) -> Result<(), WireError> {
    let problems: Vec<String> = groups
        .into_iter()
        .map(|(name, group)| {
            let provider = group.and_then(|group| group.provider.as_ref());
            let kind = provider.map_or("", |provider| &provider.r#type);
            if kind == "aws-lambda" {
                format!("{name}: Could not instantiate compute provider with type '{kind}'")
            } else {
                format!("entry {name}: invalid compute provider type '{kind}'")
            }
        })
        .collect();
    if problems.is_empty() {
        return Ok(());
    }
    Err(WireError::invalid(problems.join("; ")))
}
