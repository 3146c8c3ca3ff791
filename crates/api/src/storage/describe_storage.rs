//! DescribeStorage: what one namespace has, or the whole report. It answers within seconds, also while the store or a node does not.

use std::cmp::Reverse;
use std::sync::Arc;

use engine::values::time::{Timestamp, duration, is_negative, wire};
use node::registry::namespaces::Entry;
use node::registry::namespaces::FAILURE_RETENTION;
use proto::steadfast::api::v1::{
    DatabaseSize, DescribeStorageRequest, DescribeStorageResponse, NamespaceUsage,
};

use super::growth::Sizes;
use super::usage::{self, Measured};
use super::{cold_store, grace, problems, signed};
use crate::{Call, Frontend, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Call<DescribeStorageRequest, Option<Arc<Entry>>>,
) -> Result<DescribeStorageResponse, WireError> {
    if is_negative(request.retention.as_ref())
        || (request.retention.is_some() && namespace.is_none())
    {
        return Err(WireError::invalid("A retention needs a namespace, and must not be negative."));
    }
    let measuring =
        usage::latest(&frontend, if request.accept_old { usage::RECENT } else { usage::NEW });
    let Some(entry) = namespace else {
        if request.skip_namespaces {
            return Ok(of_server(&frontend).await);
        }
        let (measured, report) = tokio::join!(measuring, of_server(&frontend));
        return Ok(with_namespaces(report, measured));
    };
    let expired_runs = match &request.retention {
        Some(retention) => {
            frontend
                .node
                .shards
                .count_expired(entry.namespace.id, duration(Some(retention)))
                .await?
        }
        None => 0,
    };
    let measured = measuring.await;
    let usage = measured.namespaces.get(&entry.namespace.id).cloned().unwrap_or_default();
    Ok(DescribeStorageResponse {
        namespaces: vec![NamespaceUsage { namespace: entry.record.name.clone(), ..usage }],
        measure_time: measured.time.map(Timestamp::to_proto),
        // The cause may name what only those may know who see the whole server.
        error: if measured.error.is_empty() {
            String::new()
        } else {
            "the last measurement has failed".to_owned()
        },
        has_cold_store: frontend.cold.is_some(),
        expired_runs: signed(expired_runs),
        problems: Vec::from_iter(grace::problem_of(&frontend, &entry)),
        grace_period: Some(wire(frontend.limits.retention_grace)),
        failure_retention: entry.record.has_default_retention().then(|| wire(FAILURE_RETENTION)),
        ..DescribeStorageResponse::default()
    })
}

async fn of_server(frontend: &Frontend) -> DescribeStorageResponse {
    let (node, settings) = (&frontend.node, frontend.storage.settings());
    let (sizes, disk, cold_store) =
        tokio::join!(Sizes::read(frontend), node.disk(), cold_store::of_all_nodes(frontend));
    let error = sizes.as_ref().err().map(ToString::to_string).unwrap_or_default();
    let sizes = sizes.unwrap_or_else(|_| Sizes::followed(frontend));
    let shown = sizes.map(|sizes| sizes.shown(disk.as_ref(), settings.disk_size, node.clock.now()));
    let fills_up = shown
        .as_ref()
        .and_then(|(size, growth)| problems::of_growth(size, growth, settings.warn_within));
    let (database, growth) = shown.unzip();
    DescribeStorageResponse {
        error,
        has_cold_store: cold_store.is_some(),
        problems: cold_store
            .iter()
            .flat_map(problems::of_cold_store)
            .chain(fills_up)
            .chain(problems::of_data(frontend))
            .collect(),
        database,
        growth,
        cold_store,
        ..DescribeStorageResponse::default()
    }
}

fn with_namespaces(
    mut report: DescribeStorageResponse,
    measured: Measured,
) -> DescribeStorageResponse {
    report.namespaces = measured.namespaces.values().cloned().collect();
    report.namespaces.sort_by_key(|usage| Reverse(usage.database_bytes));
    let data: i64 = report.namespaces.iter().map(|usage| usage.database_bytes).sum();
    match &mut report.database {
        Some(database) if database.is_reusable_estimate && measured.time.is_some() => {
            database.reusable = (database.size - data).max(0);
        }
        // The data is in memory.
        None if report.error.is_empty() => {
            report.database = Some(DatabaseSize { size: data, ..Default::default() })
        }
        _ => {}
    }
    if report.error.is_empty() {
        report.error = measured.error;
    }
    DescribeStorageResponse { measure_time: measured.time.map(Timestamp::to_proto), ..report }
}
