//! Namespaces as the API shows them.

use engine::values::limits::Limits;
use engine::values::time::wire;
use node::registry::namespaces::{Archived, Record, Retained};
use node::time_skipping;
use proto::temporal::api::enums::v1::{ArchivalState, ReplicationState};
use proto::temporal::api::namespace::v1::{
    BadBinaries, NamespaceConfig, NamespaceInfo, namespace_info,
};
use proto::temporal::api::replication::v1::{ClusterReplicationConfig, NamespaceReplicationConfig};
use rpc::error::WireError;
use rpc::frames::report_receive_max;
use uuid::Uuid;

use crate::cluster::get_cluster_info::CLUSTER_NAME;
use crate::{Frontend, api};

pub(crate) fn info(record: &Record, limits: &Limits) -> NamespaceInfo {
    let size = |bytes: usize| i64::try_from(bytes).unwrap_or(i64::MAX);
    NamespaceInfo {
        name: record.name.clone(),
        state: record.state,
        description: record.description.clone(),
        owner_email: record.owner_email.clone(),
        data: record.user_data(),
        id: Uuid::from_slice(&record.id).unwrap_or_default().to_string(),
        // Only what is served is listed here, because clients check this before they use a feature.
        capabilities: Some(namespace_info::Capabilities {
            eager_workflow_start: true,
            sync_update: true,
            async_update: true,
            worker_heartbeats: true,
            worker_commands: limits.worker_commands_enabled,
            workflow_pause: true,
            reported_problems_search_attribute: true,
            poller_autoscaling: true,
            workflow_update_callbacks: true,
            standalone_activities: true,
            standalone_activity_start_delay: true,
            standalone_activity_batch_operations: true,
            standalone_activity_operator_commands: true,
            standalone_nexus_operation: true,
            worker_poll_complete_on_shutdown: true,
            workflow_task_completion_pagination: limits.completion_pages_enabled,
            ..Default::default()
        }),
        limits: Some(namespace_info::Limits {
            blob_size_limit_error: size(limits.blob_size_error),
            memo_size_limit_error: size(limits.memo_size_error),
            workflow_task_completion_size_limit_error: size(completion_size_max(limits)),
        }),
        supports_schedules: true,
    }
}

/// The size limit for the completion of a workflow task, in one or several requests.
fn completion_size_max(limits: &Limits) -> usize {
    match limits.completion_pages_enabled {
        true => limits.completion_size_max,
        false => report_receive_max(limits.blob_size_error),
    }
}

pub(crate) fn config(record: &Record) -> NamespaceConfig {
    // Attributes have no other names, so each is its own alias.
    let aliases = record.search_attributes.keys().map(|name| (name.clone(), name.clone()));
    let [history, visibility] = Archived::BOTH.map(|of| record.archival(of));
    let state =
        |is_enabled| if is_enabled { ArchivalState::Enabled } else { ArchivalState::Disabled };
    NamespaceConfig {
        workflow_execution_retention_ttl: Some(wire(Retained::Runs.wanted(record))),
        bad_binaries: Some(BadBinaries { binaries: record.bad_binaries.clone() }),
        history_archival_state: state(history.is_enabled).into(),
        history_archival_uri: history.uri,
        visibility_archival_state: state(visibility.is_enabled).into(),
        visibility_archival_uri: visibility.uri,
        custom_search_attribute_aliases: aliases.collect(),
    }
}

pub(crate) fn replication() -> NamespaceReplicationConfig {
    NamespaceReplicationConfig {
        active_cluster_name: CLUSTER_NAME.to_owned(),
        clusters: vec![ClusterReplicationConfig {
            cluster_name: CLUSTER_NAME.to_owned(),
            ..Default::default()
        }],
        state: ReplicationState::Normal.into(),
    }
}

/// Checks the clusters in a request: there is only one, and all namespaces are local to it.
pub(crate) fn check_clusters<'a>(
    active: &'a str,
    clusters: impl IntoIterator<Item = &'a ClusterReplicationConfig>,
) -> Result<(), WireError> {
    let clusters: Vec<&str> =
        clusters.into_iter().map(|cluster| cluster.cluster_name.as_str()).collect();
    let mut named = clusters.iter().chain((!active.is_empty()).then_some(&active));
    if let Some(name) = named.find(|name| **name != CLUSTER_NAME) {
        return Err(WireError::invalid(format!("Invalid cluster name: {name}")));
    }
    if clusters.len() > 1 {
        return Err(WireError::invalid("Invalid local namespace clusters"));
    }
    Ok(())
}

pub(crate) fn describe(record: &Record, limits: &Limits) -> api::DescribeNamespaceResponse {
    api::DescribeNamespaceResponse {
        namespace_info: Some(info(record, limits)),
        config: Some(config(record)),
        replication_config: Some(replication()),
        ..Default::default()
    }
}

/// How many seconds a namespace keeps closed runs, if a request asks for this retention.
pub(crate) fn retention_s(
    requested: Option<&proto::Duration>,
    frontend: &Frontend,
) -> Result<u64, WireError> {
    let refused = || WireError::invalid("A valid retention period is not set on request.");
    let retention = engine::values::retry::timeouts::capped(requested).map_err(|_| refused())?;
    if retention < frontend.limits.retention_min || retention.is_zero() {
        return Err(refused());
    }
    Ok(if frontend.time_skipping.is_some() {
        time_skipping::RETENTION_S
    } else {
        // Up, so that no run goes early.
        retention.as_secs() + u64::from(retention.subsec_nanos() > 0)
    })
}
