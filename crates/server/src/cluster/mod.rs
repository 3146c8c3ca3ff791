//! What a node does because it is one of several (docs/operate/cluster.md). [`node::peers`] is how it reaches the others.
//!
//! - [`plan`]: decides whom to fence and which shards move. [`ownership`]: carries that out.
//! - [`pings`]: finds out which peers answer. [`sightings`]: when their shards last served.
//! - [`trouble`]: sends clients to other nodes while this one cannot serve them.
//! - [`serve`]: answers the requests of peers.
//! - [`follow`]: applies what other nodes have changed in the registry.
//!
//! May use `api`, `node` and `alerts`.

mod follow;
mod ownership;
mod pings;
mod plan;
mod serve;
mod sightings;
mod trouble;

use std::sync::Arc;
use std::time::Duration;

use api::Frontend;
use base::background::restarting;
use futures_util::FutureExt as _;
use node::Node;
use node::peers::{Peers, Transport};
use proto::steadfast::api::v1::ClusterEventKind;
use store::Membership;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use self::sightings::Sightings;
use crate::alerts::AlertLeader;

/// How long a node that stops tries to hand its shards over, after its calls to apps have ended. Others take the rest when it has left.
const HAND_OVER_TIME: Duration = Duration::from_secs(3);
/// How long it then waits for them to notice.
const FAREWELL_TIME: Duration = Duration::from_millis(500);

/// Makes a server one node of a cluster.
pub struct ClusterOptions {
    /// Of the server's own store.
    pub membership: Arc<dyn Membership>,
    pub transport: Arc<dyn Transport>,
}

/// The tasks of a member. They end when this is dropped.
pub(crate) struct Cluster {
    peers: Arc<Peers>,
    node: Arc<Node>,
    leader: AlertLeader,
    tasks: Vec<JoinHandle<()>>,
}

impl Cluster {
    /// Begins to serve peers, and to take shards. Returns when the peers know this node, and it knows their last changes.
    pub(crate) async fn join(
        frontend: &Arc<Frontend>,
        peers: Arc<Peers>,
        leader: AlertLeader,
    ) -> Self {
        let (vital, sightings) = (&frontend.node.vital, Arc::new(Sightings::new()));
        let serving = peers.transport.serve(serve::handler(frontend, &peers, &sightings, &leader));
        let mut cluster = Self {
            tasks: vec![vital.spawn("the task that serves other nodes", serving)],
            peers,
            node: Arc::clone(&frontend.node),
            leader,
        };
        let peers = &cluster.peers;
        frontend.node.record_event(ClusterEventKind::Join, None, 0);
        let (node, following) =
            (Arc::clone(&frontend.node), (Arc::clone(frontend), Arc::clone(peers)));
        let (for_pings, for_shards) =
            ((Arc::clone(peers), Arc::clone(&sightings)), Arc::clone(peers));
        let for_moves = (Arc::clone(&node), Arc::clone(peers));
        let (for_quotas, for_trouble) = (Arc::clone(&node), Arc::clone(peers));
        cluster.tasks.extend([
            restarting("share the usage of quotas", move || {
                let node = Arc::clone(&for_quotas);
                async move { node.quotas.exchange_usage().await }
            }),
            restarting("ping other nodes", move || {
                pings::run(for_pings.0.clone(), for_pings.1.clone())
            }),
            restarting("send messages to shards that have moved", move || {
                ownership::resend_after_moves(for_moves.0.clone(), for_moves.1.clone())
            }),
            restarting("watch for trouble", move || trouble::watch(Arc::clone(&for_trouble))),
            restarting("take and hand over shards", move || {
                ownership::run(Arc::clone(&node), Arc::clone(&for_shards), Arc::clone(&sightings))
            }),
            restarting("follow the registry", move || {
                follow::run(following.0.clone(), following.1.clone())
            }),
        ]);
        // This comes last, because it waits for silent peers while the others already hand shards over.
        peers.announce_change().await;
        // From now on they tell this node of each change. The look finds those that came before.
        follow::look(frontend, peers).await;
        frontend.node.forget_old_events().await;
        if let Some(problem) = frontend.node.different_settings() {
            tracing::warn!("{}", problem.summary);
        }
        cluster
    }

    /// Hands all shards over, unless no other node can take them. The node still serves clients meanwhile.
    pub(crate) async fn hand_over(&self) {
        let peers = &self.peers;
        let mut changes = peers.changes();
        peers.begin_to_leave();
        let handed_over = async {
            while ownership::has_shards_to_give(peers) {
                changes.next().await;
            }
            self.leader.ended().await;
        };
        let status = peers.status();
        // Peers that do not answer find out by themselves.
        let told = timeout(FAREWELL_TIME, peers.ask_all(&status));
        let is_handed_over = async {
            tokio::select! {
                biased;
                () = handed_over => true,
                () = self.node.functions.drain.all_drained().then(|_| sleep(HAND_OVER_TIME)) => false,
            }
        };
        let (_, is_handed_over) = futures_util::future::join(told, is_handed_over).await;
        if !is_handed_over {
            tracing::warn!(
                "some shards are not handed over; other nodes take them when this one has left"
            );
        }
        self.node.record_event(ClusterEventKind::Leave, None, 0);
    }

    /// Called when the node has closed its store, and so is no member any more.
    pub(crate) async fn say_farewell(&self) {
        let _ = timeout(FAREWELL_TIME, self.peers.announce_change()).await;
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}
