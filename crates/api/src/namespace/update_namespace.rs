use std::time::Duration;

use engine::Namespace;
use engine::values::level;
use engine::values::time::duration;
use node::registry::namespaces::{Archived, Record, Retained, follow_archival};
use proto::temporal::api::enums::v1::{NamespaceState, ReplicationState};
use proto::temporal::api::namespace::v1::NamespaceConfig;
use uuid::Uuid;

use super::Named;
use super::archival::Wanted;
use super::view::{check_clusters, config, info, replication, retention_s};
use crate::{Frontend, WireError, api};

/// How many worker binaries a namespace may ban.
const BAD_BINARIES_MAX: usize = 10;
/// How long a change waits to learn that its namespace is empty. Clients give up after ten seconds.
const RETAINED_CHECK_TIMEOUT: Duration = Duration::from_secs(4);

pub(crate) async fn handle(
    call: Named<api::UpdateNamespaceRequest>,
) -> Result<api::UpdateNamespaceResponse, WireError> {
    let frontend = call.frontend;
    let request = call.request;
    let entry = super::required(call.namespace, "")?;
    let name = &entry.record.name;
    if request.promote_namespace {
        return Err(WireError::invalid(format!(
            "global namespace is not enabled on this cluster, cannot update global namespace or \
             promote local namespace: {name}"
        )));
    }
    let (mut skips_grace, mut has_older_runs) = (false, false);
    if let Some(config) = &request.config {
        // A request that will be refused must not change the store's format.
        frontend.namespaces.catch_up().await?;
        let before = frontend.namespaces.by_name(name).unwrap_or_else(|| entry.clone());
        let mut record = before.record.clone();
        has_older_runs =
            record.keeps_failures() && has_older(&frontend, &before.namespace, config).await;
        apply(&mut record, &request, has_older_runs, &frontend)?;
        archival(config).prepare(&frontend, name).await?;
        skips_grace = Retained::Runs.waiting(&record).is_some()
            && !needs_grace(&frontend, before.namespace.id).await;
        if before.namespace.is_archived && !record.is_archived() && !skips_grace {
            frontend
                .node
                .levels
                .require(level::SAFEGUARDS, "grace period for the end of archival")
                .await?;
        }
    }
    let change = frontend.namespaces.change(name, |record| {
        apply(record, &request, has_older_runs, &frontend)?;
        if skips_grace {
            Retained::Runs.apply(record);
        }
        Ok(())
    });
    let entry = change.await?;
    Ok(api::UpdateNamespaceResponse {
        namespace_info: Some(info(&entry.record, &frontend.limits)),
        config: Some(config(&entry.record)),
        replication_config: Some(replication()),
        ..Default::default()
    })
}

fn archival(config: &NamespaceConfig) -> Wanted<'_> {
    Wanted([
        (config.history_archival_state(), config.history_archival_uri.as_str()),
        (config.visibility_archival_state(), config.visibility_archival_uri.as_str()),
    ])
}

/// An empty namespace has nothing to lose. A store that does not say so must not fail the change, which may be its cure.
async fn needs_grace(frontend: &Frontend, namespace: Uuid) -> bool {
    let has_any =
        tokio::time::timeout(RETAINED_CHECK_TIMEOUT, frontend.node.shards.has_retained(namespace));
    !frontend.limits.retention_grace.is_zero() && !matches!(has_any.await, Ok(Ok(false)))
}

/// Whether runs may be stored that are beyond both the present and the new retention. Only failures stay that long.
async fn has_older(frontend: &Frontend, namespace: &Namespace, config: &NamespaceConfig) -> bool {
    let Some(wanted) = &config.workflow_execution_retention_ttl else { return false };
    let count = frontend
        .node
        .shards
        .count_expired(namespace.id, namespace.retention.max(duration(Some(wanted))));
    !matches!(tokio::time::timeout(RETAINED_CHECK_TIMEOUT, count).await, Ok(Ok(0)))
}

fn apply(
    record: &mut Record,
    request: &api::UpdateNamespaceRequest,
    has_older_runs: bool,
    frontend: &Frontend,
) -> Result<(), WireError> {
    let now = frontend.node.clock.now();
    if let Some(update) = &request.update_info {
        if !update.description.is_empty() {
            record.description.clone_from(&update.description);
        }
        if !update.owner_email.is_empty() {
            record.owner_email.clone_from(&update.owner_email);
        }
        record.add_user_data(&update.data);
        change_state(record, update.state, frontend)?;
    }
    if let Some(config) = &request.config {
        if let Some(retention) = &config.workflow_execution_retention_ttl
            && *retention != proto::Duration::default()
        {
            let retention = Duration::from_secs(retention_s(Some(retention), frontend)?);
            record.choose_retention(retention, has_older_runs, now);
        }
        let was_archived = Archived::BOTH.map(|of| record.archival(of).is_enabled);
        archival(config).apply(record, frontend)?;
        follow_archival(record, was_archived, now);
        for (checksum, given) in config.bad_binaries.iter().flat_map(|bad| &bad.binaries) {
            let mut bad = given.clone();
            bad.create_time = Some(now.to_proto());
            record.bad_binaries.insert(checksum.clone(), bad);
        }
        let count = record.bad_binaries.len();
        if count > BAD_BINARIES_MAX {
            return Err(WireError::invalid(format!(
                "Total resetBinaries cannot exceed the max limit: \
                 current: {count}, max: {BAD_BINARIES_MAX}"
            )));
        }
    }
    if let Some(wanted) = &request.replication_config {
        if wanted.state() == ReplicationState::Handover {
            return Err(WireError::invalid("Handover can only be set for global namespace"));
        }
        check_clusters(&wanted.active_cluster_name, &wanted.clusters)?;
    }
    let checksum = &request.delete_bad_binary;
    if !checksum.is_empty() && record.bad_binaries.remove(checksum).is_none() {
        let text = format!("Bad binary checksum {checksum} doesn't exists.");
        return Err(WireError::invalid(text));
    }
    Ok(())
}

fn change_state(record: &mut Record, wanted: i32, frontend: &Frontend) -> Result<(), WireError> {
    match (record.state(), NamespaceState::try_from(wanted)) {
        (_, Ok(NamespaceState::Unspecified)) => Ok(()),
        (now, Ok(wanted)) if now == wanted => Ok(()),
        (NamespaceState::Registered, Ok(wanted @ NamespaceState::Deprecated)) => {
            super::check_unprotected(frontend, &record.name, "deprecation")?;
            record.set_state(wanted);
            Ok(())
        }
        (NamespaceState::Deprecated, Ok(wanted @ NamespaceState::Registered)) => {
            record.set_state(wanted);
            Ok(())
        }
        _ => Err(WireError::invalid("Invalid namespace state update.")),
    }
}
