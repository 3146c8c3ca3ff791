use std::time::Duration;

use node::registry::namespaces::{Entry, Record};
use proto::temporal::api::enums::v1::{NamespaceState, ReplicationState};
use proto::temporal::api::namespace::v1::NamespaceConfig;

use super::Named;
use super::archival::Wanted;
use super::view::{check_clusters, config, info, replication, retention_s};
use crate::{Frontend, WireError, api};

/// How many worker binaries a namespace may ban.
const BAD_BINARIES_MAX: usize = 10;
/// How long a change waits for the number of runs that it removes. Clients give up after ten seconds.
const COUNT_WITHIN: Duration = Duration::from_secs(4);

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
    if let Some(config) = &request.config {
        // A request that will be refused must not change the store's format, or warn of deletions.
        frontend.namespaces.catch_up().await?;
        let before = frontend.namespaces.by_name(name).unwrap_or_else(|| entry.clone());
        let mut record = before.record.clone();
        apply(&mut record, &request, &frontend)?;
        archival(config).prepare(&frontend, name).await?;
        warn_of_deletions(&frontend, &before, &record).await;
    }
    let change = frontend.namespaces.change(name, |record| apply(record, &request, &frontend));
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

/// Says how many closed runs a change removes, before the first one goes. The change does not depend on the count: it may be the
/// cure for a store that is overloaded.
async fn warn_of_deletions(frontend: &Frontend, before: &Entry, after: &Record) {
    let ends_archival = before.namespace.is_archived && !after.is_archived();
    if after.retention_s >= before.record.retention_s && !ends_archival {
        return;
    }
    let (namespace, retention) = (&after.name, Duration::from_secs(after.retention_s));
    let count = frontend.node.shards.count_expired(before.namespace.id, retention);
    let runs = match tokio::time::timeout(COUNT_WITHIN, count).await {
        Ok(Ok(0)) => return,
        Ok(Ok(1)) => "1 closed run that is".to_owned(),
        Ok(Ok(count)) => format!("{count} closed runs that are"),
        Ok(Err(_)) | Err(_) => {
            "all closed runs, which could not be counted in time, that are".to_owned()
        }
    };
    let what = if after.is_archived() { "archives and deletes" } else { "deletes" };
    tracing::warn!(
        namespace,
        ?retention,
        "the namespace keeps less from now on: the server {what} {runs} older than its retention"
    );
}

fn apply(
    record: &mut Record,
    request: &api::UpdateNamespaceRequest,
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
        change_state(record, update.state)?;
    }
    if let Some(config) = &request.config {
        if let Some(retention) = &config.workflow_execution_retention_ttl
            && *retention != proto::Duration::default()
        {
            record.retention_s = retention_s(Some(retention), frontend)?;
        }
        archival(config).apply(record, frontend)?;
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

fn change_state(record: &mut Record, wanted: i32) -> Result<(), WireError> {
    match (record.state(), NamespaceState::try_from(wanted)) {
        (_, Ok(NamespaceState::Unspecified)) => Ok(()),
        (now, Ok(wanted)) if now == wanted => Ok(()),
        (NamespaceState::Registered, Ok(wanted @ NamespaceState::Deprecated)) => {
            record.set_state(wanted);
            Ok(())
        }
        _ => Err(WireError::invalid("Invalid namespace state update.")),
    }
}
