use engine::routing::deployment::{DeleteVersion, check_name};

use super::{change, named_version};
use crate::{Call, WireError, api};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<api::DeleteWorkerDeploymentVersionRequest>,
) -> Result<api::DeleteWorkerDeploymentVersionResponse, WireError> {
    let version = named_version(request.deployment_version.as_ref(), &request.version)?;
    check_name(&version.deployment_name, frontend.limits.id_length_max)?;
    let input = DeleteVersion {
        build_id: version.build_id.to_string(),
        skip_drainage: request.skip_drainage,
        identity: request.identity,
    };
    let name = &version.deployment_name;
    change(&frontend, namespace.id, name, false, |deployment, diagnosis| {
        deployment.delete_version(&input, diagnosis)
    })
    .await?;
    Ok(api::DeleteWorkerDeploymentVersionResponse {})
}
