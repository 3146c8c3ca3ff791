//! What the nodes of a cluster know of each other through their store (docs/reference/cluster.md#ownership).
//!
//! The store only keeps the facts and refuses the writes of a node that is gone. The server decides whom to fence, and which
//! shards to take or to hand over.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;
use uuid::Uuid;

use crate::StoreFuture;
use crate::distributed::Distributed;
use crate::lease::Member;
use crate::site::Report;

/// One node's side of a store that several nodes share.
///
/// Each shard has at most one owner. [`Store::open_epoch`](crate::Store::open_epoch) takes a shard whose owner is gone, and
/// refuses one that belongs to another member. A node that is gone never comes back with the same id, and writes nothing.
pub trait Membership: Send + Sync {
    /// This node's id.
    fn id(&self) -> Uuid;

    /// Whether this node's [`Lease`](crate::Lease) holds now. If so, no other node has fenced it yet, and all that it has read from memory so far
    /// was up to date.
    fn holds_lease(&self) -> bool {
        self.is_promised()
    }

    /// Renews the lease, and reads the view. When this returns, the view has all that was committed before the call.
    fn heartbeat(&self) -> StoreFuture<()> {
        self.look()
    }

    /// What a store implements for [`Self::holds_lease`].
    fn is_promised(&self) -> bool;

    /// What a store implements for [`Self::heartbeat`].
    fn look(&self) -> StoreFuture<()>;

    /// The view of the last heartbeat. The store sends heartbeats by itself.
    fn views(&self) -> watch::Receiver<Arc<View>>;

    /// Removes a member, unless it has committed since the view in which it had this number of `commits`. Then sends a heartbeat.
    fn fence(&self, member: Uuid, commits: u64) -> StoreFuture<()>;

    /// Gives shards of this node to another member, and sends a heartbeat. The caller must have closed them.
    fn hand_over(&self, shards: Vec<u32>, to: Uuid) -> StoreFuture<()>;

    /// What this node has last read of both sites. It needs no query. `None` if the cluster has no sites.
    fn sites(&self) -> Option<Report> {
        None
    }

    /// A host that still accepts writes, although this node uses one that was promoted in its place. It needs no query.
    fn old_primary(&self) -> Option<String> {
        None
    }

    /// When the database may last have lost acknowledged commits, in nanoseconds since the epoch. It needs no query. After a
    /// failover, the node knows this before it commits again.
    fn commits_lost_at(&self) -> Option<i64> {
        None
    }

    /// `None` if each node can read all shards.
    #[doc(hidden)]
    fn distributed(&self) -> Option<&dyn Distributed> {
        None
    }
}

/// The members and their shards at one time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// In the order of their ids.
    pub members: Vec<Member>,
    /// The owner of each shard that has ever had one. It may be gone.
    pub owners: BTreeMap<u32, Uuid>,
    /// The revision of the registry.
    pub revision: u64,
}

impl View {
    pub fn member(&self, id: Uuid) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// `None` if the shard has no owner, or its owner is gone.
    pub fn owner(&self, shard: u32) -> Option<&Member> {
        self.member(*self.owners.get(&shard)?)
    }
}
