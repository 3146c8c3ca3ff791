use rpc::error::WireError;

use crate::call::{SERVER_VERSION, SUPPORTED_CLIENTS};
use crate::{Call, api};

pub(crate) const CLUSTER_NAME: &str = "active";
/// The number of history shards, as Temporal's server reports it. This server has no such number.
pub(crate) const HISTORY_SHARD_COUNT: i32 = 1;
const STORE: &str = "sqlite";

pub(crate) async fn handle(
    Call { frontend, .. }: Call<api::GetClusterInfoRequest, ()>,
) -> Result<api::GetClusterInfoResponse, WireError> {
    let clients = SUPPORTED_CLIENTS.into_iter();
    Ok(api::GetClusterInfoResponse {
        supported_clients: clients
            .map(|(name, range)| (name.to_owned(), range.to_owned()))
            .collect(),
        server_version: SERVER_VERSION.to_owned(),
        cluster_id: frontend.namespaces.cluster_id().to_owned(),
        version_info: None,
        cluster_name: CLUSTER_NAME.to_owned(),
        history_shard_count: HISTORY_SHARD_COUNT,
        persistence_store: STORE.to_owned(),
        visibility_store: STORE.to_owned(),
        initial_failover_version: 1,
        failover_version_increment: 10,
    })
}
