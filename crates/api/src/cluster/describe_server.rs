//! DescribeServer: the state of this server, for people. It costs little, so that a page may ask every few seconds.

use engine::values::time::{Timestamp, wire};
use proto::steadfast::api::v1::{DescribeServerRequest, DescribeServerResponse};
use telemetry::metrics::process::resident_memory;

use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, .. }: Call<DescribeServerRequest, ()>,
) -> Result<DescribeServerResponse, WireError> {
    let node = &frontend.node;
    let fault = frontend.ready().await.err();
    let fault_time = fault.as_ref().map(|_| node.fault_since());
    let disk = node.disk().await;
    let bytes = |bytes: Option<u64>| i64::try_from(bytes.unwrap_or(0)).unwrap_or(i64::MAX);
    let commits = node.shards.counters().commit_times();
    let (open_shards, shards) = node.shards.count_open();
    Ok(DescribeServerResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        start_time: Some(node.started.to_proto()),
        database: node.store.location().unwrap_or_default(),
        database_size: bytes(disk.as_ref().map(|disk| disk.size)),
        disk_free: bytes(disk.as_ref().map(|disk| disk.free)),
        disk_size: bytes(disk.as_ref().map(|disk| disk.total)),
        fault: fault.map(|fault| fault.to_string()).unwrap_or_default(),
        fault_time: fault_time.map(Timestamp::to_proto),
        open_shards,
        shards,
        memory: bytes(resident_memory()),
        commit_p50: commits.quantile(0.5).map(wire),
        commit_p99: commits.quantile(0.99).map(wire),
        ui_address: frontend.addresses.ui.map_or_else(String::new, |address| address.to_string()),
        ui_url: frontend.addresses.ui_url.clone().unwrap_or_default(),
        grpc_address: frontend.addresses.grpc.to_string(),
        lacks_alert_receiver: frontend.alerting.lacks_receiver
            || (!frontend.alerting.has_receiver && node.crontabs.has_any()),
        http_address: frontend.addresses.http.to_string(),
    })
}
