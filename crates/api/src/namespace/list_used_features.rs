//! ListUsedFeatures. Each page of the web UI asks for it, so it reads at most one row for each feature.

use engine::execution::Kind;
use futures_util::future::try_join_all;
use node::Node;
use node::visibility::kind_is;
use proto::steadfast::api::v1::{Feature, ListUsedFeaturesRequest, ListUsedFeaturesResponse};
use store::{Column, Filter, StoreError};
use uuid::Uuid;

use crate::{Call, WireError};

const STORED: [(Feature, Kind); 5] = [
    (Feature::Workflows, Kind::Workflow),
    (Feature::Activities, Kind::Activity),
    (Feature::Jobs, Kind::QueueSet),
    (Feature::Events, Kind::EventBus),
    (Feature::BatchOperations, Kind::BatchOperation),
];

pub(crate) async fn handle(
    Call { frontend, namespace, .. }: Call<ListUsedFeaturesRequest>,
) -> Result<ListUsedFeaturesResponse, WireError> {
    let (node, id) = (&frontend.node, namespace.id);
    let are_stored = try_join_all(STORED.map(|(_, kind)| has_any(node, id, kind))).await?;
    let stored = STORED.map(|(feature, _)| feature).into_iter().zip(are_stored);
    let apps = &node.functions.apps;
    let configured = [
        (Feature::Functions, apps.catalogs.of(id).functions().next().is_some()),
        (Feature::WorkerDeployments, !node.deployments.all(id).is_empty()),
        (Feature::Quotas, node.quotas.are_set()),
        (Feature::LimitRules, !apps.limits.list(id).is_empty()),
        (Feature::NexusEndpoints, !node.nexus.endpoints.page("", 1).is_empty()),
        (Feature::Cluster, node.peers.is_some()),
    ];
    let used = stored.chain(configured).filter(|(_, is_used)| *is_used);
    Ok(ListUsedFeaturesResponse { features: used.map(|(feature, _)| feature.into()).collect() })
}

async fn has_any(node: &Node, namespace: Uuid, kind: Kind) -> Result<bool, StoreError> {
    let filter = match kind {
        Kind::Workflow => Filter::IsNull(Column::Division),
        _ => kind_is(kind),
    };
    Ok(!node.store.list(namespace, &filter, &[], None, 1).await?.rows.is_empty())
}
