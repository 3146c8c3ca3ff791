//! DescribeCluster: the nodes, their shards, the standbys of the database, the sites, and what is wrong with them. It answers within seconds,
//! also while nodes or the database do not.

use clock::wall_time;
use engine::values::time::wire;
use futures_util::future::BoxFuture;
use node::cluster::problems::FENCE_COUNTS_FOR;
use node::cluster::sites;
use node::in_time;
use node::peers::{Kind, PeerRequest};
use proto::steadfast::api::v1::{ClusterNode, DescribeClusterRequest, DescribeClusterResponse};
use telemetry::metrics::process::resident_memory;

pub use crate::schemas::questions::DescribeNode;
use crate::{Call, Frontend, WireError};

impl PeerRequest for DescribeNode {
    const KIND: Kind = Kind::DescribeNode;
    type Response = ClusterNode;
}

pub(crate) async fn handle(
    Call { frontend, request, .. }: Call<DescribeClusterRequest, ()>,
) -> Result<DescribeClusterResponse, WireError> {
    let node = &frontend.node;
    if request.sites_only {
        let sites = node.sites();
        let problems =
            sites.iter().flat_map(sites::problems).chain(frontend.outbox.all()).collect();
        let is_cluster = node.peers.is_some();
        return Ok(DescribeClusterResponse { is_cluster, sites, problems, ..Default::default() });
    }
    let others = async {
        let Some(peers) = &node.peers else { return Vec::new() };
        peers.ask_reachable(&DescribeNode {}).await
    };
    let events = async {
        if node.peers.is_some() { in_time(node.cluster_events()).await } else { Ok(Vec::new()) }
    };
    let (own, others, replication, events, long_transaction) = tokio::join!(
        frontend.describe_node(),
        others,
        node.replication(),
        events,
        node.long_transaction()
    );
    let mut cluster = node.cluster_as_known();
    for known in &mut cluster.nodes {
        let answer =
            others.iter().map(|(_, said)| said).chain([&own]).find(|said| said.id == known.id);
        if let Some(said) = answer {
            // All nodes show the shards as one view has them, so that none is there twice.
            let shards = std::mem::take(&mut known.shards);
            *known = ClusterNode { shards, is_this_node: known.is_this_node, ..said.clone() };
        }
    }
    let error = replication.as_ref().err().or(events.as_ref().err());
    cluster.database_error = error.map(ToString::to_string).unwrap_or_default();
    cluster.replication = replication.unwrap_or_default();
    cluster.events = events.unwrap_or_else(|_| node.own_fences());
    cluster.problems = node.problems_of(&cluster, wall_time().before(FENCE_COUNTS_FOR));
    cluster.problems.extend(long_transaction);
    Ok(cluster)
}

impl Frontend {
    /// What this node says about itself.
    pub fn describe_node(&self) -> BoxFuture<'_, ClusterNode> {
        Box::pin(async move {
            let fault = self.ready().await.err();
            let (commits, nodes) =
                (self.node.shards.counters().commit_times(), self.node.cluster_as_known().nodes);
            let unreachable = nodes.iter().filter(|node| node.unreachable_time.is_some());
            ClusterNode {
                fault: fault.map(|fault| fault.to_string()).unwrap_or_default(),
                commit_p50: commits.quantile(0.5).map(wire),
                commit_p99: commits.quantile(0.99).map(wire),
                memory: resident_memory().map_or(0, u64::cast_signed),
                problems: [self.node.memory.problems(), self.outbox.all()].concat(),
                cannot_reach: unreachable.map(|node| node.id.clone()).collect(),
                ..nodes.iter().find(|node| node.is_this_node).cloned().unwrap_or_default()
            }
        })
    }
}
