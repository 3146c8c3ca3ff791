use super::{change, check_version, named_version};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<
        api::UpdateWorkerDeploymentVersionMetadataRequest,
    >,
) -> Result<api::UpdateWorkerDeploymentVersionMetadataResponse, WireError> {
    if request.upsert_entries.is_empty() && request.remove_entries.is_empty() {
        return Err(WireError::invalid(
            "At least one of remove_entries or upsert_entries must be provided",
        ));
    }
    let version = named_version(request.deployment_version.as_ref(), &request.version)?;
    check_version(&frontend, &version)?;
    let name = &version.deployment_name;
    let changed = change(&frontend, namespace.id, name, false, |deployment, _| {
        deployment.update_version_metadata(
            &version.build_id,
            request.upsert_entries.clone(),
            &request.remove_entries,
            &request.identity,
        )
    });
    Ok(api::UpdateWorkerDeploymentVersionMetadataResponse { metadata: Some(changed.await?) })
}
