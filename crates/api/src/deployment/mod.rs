//! The RPCs about worker deployments, and what they share: versions in requests, and polls of workers with a version.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod compute_config;
pub(crate) mod create_worker_deployment;
pub(crate) mod create_worker_deployment_version;
pub(crate) mod delete_worker_deployment;
pub(crate) mod delete_worker_deployment_version;
pub(crate) mod describe_worker_deployment;
pub(crate) mod describe_worker_deployment_version;
pub(crate) mod list_worker_deployments;
pub(crate) mod set_worker_deployment_current_version;
pub(crate) mod set_worker_deployment_manager;
pub(crate) mod set_worker_deployment_ramping_version;
pub(crate) mod update_worker_deployment_version_metadata;

use engine::routing::deployment::{
    Deployment, DeploymentContext, Version, check_build_id, check_name, normalised,
};
use engine::values::rejection::Rejection;
use engine::workflows::workflow::state::versioning::override_target;
use node::matching::{Poll, QueueKind};
use proto::temporal::api::common::v1::{WorkerVersionCapabilities, WorkerVersionStamp};
use proto::temporal::api::deployment::v1::{WorkerDeploymentOptions, WorkerDeploymentVersion};
use proto::temporal::api::enums::v1::WorkerVersioningMode;
use proto::temporal::api::workflow::v1::VersioningOverride;
use rpc::error::WireError;
use uuid::Uuid;

use crate::Frontend;

/// Handles the poll of a worker with a version: it only gets tasks for that version, and registers the version. If
/// there is nothing to register, this only reads memory.
pub(crate) async fn join(
    frontend: &Frontend,
    (namespace, kind): (Uuid, QueueKind),
    poll: &mut Poll,
    options: Option<WorkerDeploymentOptions>,
    capabilities: Option<WorkerVersionCapabilities>,
) -> Result<(), WireError> {
    let version = polled_version(options.as_ref(), capabilities.as_ref())?;
    poll.build = capabilities
        .as_ref()
        .filter(|says| version.is_none() && !says.build_id.is_empty())
        .map(|says| WorkerVersionStamp {
            build_id: says.build_id.clone(),
            use_versioning: says.use_versioning,
        });
    poll.deployment_options = options;
    poll.version_capabilities = capabilities;
    if let Some(version) = &version
        && !poll.sticky
    {
        let id_length_max = frontend.limits.id_length_max;
        check_name(&version.deployment_name, id_length_max)?;
        check_build_id(&version.build_id, id_length_max)?;
        let now = frontend.node.clock.now();
        let (matching, kind) = (&frontend.node.matching, kind.task_queue_type());
        let deployments = &frontend.node.deployments;
        deployments.register(matching, namespace, version, &poll.task_queue, kind, now).await?;
    }
    poll.version = version;
    Ok(())
}

fn polled_version(
    options: Option<&WorkerDeploymentOptions>,
    capabilities: Option<&WorkerVersionCapabilities>,
) -> Result<Option<Version>, WireError> {
    if let Some(options) = options {
        let (name, build_id) = (&options.deployment_name, &options.build_id);
        if options.worker_versioning_mode() == WorkerVersioningMode::Versioned {
            if name.is_empty() || build_id.is_empty() {
                return Err(WireError::invalid(
                    "Deployment name and build id must be set together.",
                ));
            }
            return Ok(Some(Version::new(name, build_id)));
        }
        return Ok(None);
    }
    let legacy = capabilities.filter(|c| {
        c.use_versioning && !c.deployment_series_name.is_empty() && !c.build_id.is_empty()
    });
    Ok(legacy.map(|c| Version::new(&c.deployment_series_name, &c.build_id)))
}

/// The version in a request: in its own field, or in the older text.
pub(crate) fn named_version(
    version: Option<&WorkerDeploymentVersion>,
    text: &str,
) -> Result<Version, WireError> {
    let text = match version {
        Some(version) => format!("{}.{}", version.deployment_name, version.build_id),
        None => text.to_owned(),
    };
    match Version::parse(&text) {
        Ok(Some(version)) => Ok(version),
        Ok(None) | Err(_) => Err(WireError::invalid(format!(
            "invalid version string \"{text}\", expected format is \"<deployment_name>.<build_id>\""
        ))),
    }
}

/// Checks both parts of a version's name.
pub(crate) fn check_version(frontend: &Frontend, version: &Version) -> Result<(), WireError> {
    check_name(&version.deployment_name, frontend.limits.id_length_max)?;
    check_build_id(&version.build_id, frontend.limits.id_length_max)?;
    Ok(())
}

/// Parses the name of a version, which must belong to this deployment. `None` means no version.
pub(crate) fn version_of(name: &str, text: &str) -> Result<Option<Version>, WireError> {
    let version = Version::parse(text)
        .map_err(|error| WireError::invalid(format!("invalid version string: {error}")))?;
    match version {
        Some(version) if *version.deployment_name != *name => Err(WireError::invalid(format!(
            "invalid version string '{text}' does not match deployment name '{name}'"
        ))),
        version => Ok(version),
    }
}

fn required(name: &str, text: &str) -> Result<(), WireError> {
    match text {
        "" => Err(WireError::invalid(format!("{name} cannot be empty"))),
        _ => Ok(()),
    }
}

pub(crate) async fn change<T>(
    frontend: &Frontend,
    namespace: Uuid,
    name: &str,
    create: bool,
    change: impl Fn(&mut Deployment, DeploymentContext<'_>) -> Result<T, Rejection>,
) -> Result<T, WireError> {
    let now = frontend.node.clock.now();
    let matching = &frontend.node.matching;
    let deployments = &frontend.node.deployments;
    Ok(deployments.change(matching, namespace, name, create, now, change).await?)
}

/// A workflow was pinned to a version. If that version was marked as drained, or never used, it drains again.
pub(crate) async fn reactivate(
    frontend: &Frontend,
    namespace: Uuid,
    given: Option<&VersioningOverride>,
) {
    let given = given.and_then(normalised);
    let Some(version) = given.as_ref().and_then(override_target) else {
        return;
    };
    let name = &version.deployment_name;
    let known = frontend.node.deployments.get(namespace, name);
    let idle = known.is_some_and(|deployment| deployment.is_idle(&version.build_id));
    if !idle {
        return;
    }
    let changed = change(frontend, namespace, name, false, |deployment, diagnosis| {
        deployment.reactivate(&version.build_id, diagnosis.now);
        Ok(())
    });
    if let Err(error) = changed.await {
        // The workflow runs anyway. The version only looks drained although it is not.
        tracing::warn!(%version, error = error.message, "a version could not be set to draining again");
    }
}
