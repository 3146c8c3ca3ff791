//! ListClusters: there is only one.

use proto::temporal::api::operatorservice::v1::{
    ClusterMetadata, ListClustersRequest, ListClustersResponse,
};

use super::get_cluster_info::{CLUSTER_NAME, HISTORY_SHARD_COUNT};
use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, .. }: Call<ListClustersRequest, ()>,
) -> Result<ListClustersResponse, WireError> {
    let cluster = ClusterMetadata {
        cluster_name: CLUSTER_NAME.to_owned(),
        cluster_id: frontend.namespaces.cluster_id().to_owned(),
        address: frontend.addresses.grpc.to_string(),
        http_address: frontend.addresses.http.to_string(),
        initial_failover_version: 1,
        history_shard_count: HISTORY_SHARD_COUNT,
        is_connection_enabled: true,
        is_replication_enabled: false,
    };
    Ok(ListClustersResponse { clusters: vec![cluster], ..Default::default() })
}
