use node::registry::namespaces::Record;
use proto::temporal::api::enums::v1::{NamespaceState, ReplicationState};

use super::Named;
use super::view::{check_clusters, config, info, replication, retention_s, warn_of_archival};
use crate::{Frontend, WireError, api};

/// How many worker binaries a namespace may ban.
const BAD_BINARIES_MAX: usize = 10;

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
    let change = frontend.namespaces.change(name, |record| apply(record, &request, &frontend));
    let entry = change.await?;
    if let Some(config) = &request.config {
        warn_of_archival(
            name,
            [config.history_archival_state(), config.visibility_archival_state()],
        );
    }
    Ok(api::UpdateNamespaceResponse {
        namespace_info: Some(info(&entry.record, &frontend.limits)),
        config: Some(config(&entry.record)),
        replication_config: Some(replication()),
        ..Default::default()
    })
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
        record.data.extend(update.data.clone());
        change_state(record, update.state)?;
    }
    if let Some(config) = &request.config {
        if let Some(retention) = &config.workflow_execution_retention_ttl
            && *retention != proto::Duration::default()
        {
            record.retention_s = retention_s(Some(retention), frontend)?;
        }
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
