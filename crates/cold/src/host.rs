//! What the mover and the garbage collector need to know of their node.

use std::ops::Range;
use std::sync::Arc;

use engine::Namespace;
use futures_util::future::BoxFuture;
use uuid::Uuid;

/// The node. The loops ask it a few times a second, so all methods but [`may_move`](Host::may_move) answer from memory.
pub trait Host: Send + Sync {
    /// All that are not deleted.
    fn namespaces(&self) -> Vec<Arc<Namespace>>;

    /// The shards that serve here, in ascending order, each with its slots.
    fn shards(&self) -> Vec<(u32, Range<u16>)>;

    /// True for a server without peers.
    fn is_leader(&self) -> bool;

    /// Whether all members can read what this node writes to its buckets. The error says why not.
    fn may_move(&self) -> BoxFuture<'_, Result<(), String>>;

    /// New at each start.
    fn node(&self) -> Uuid;

    /// Also true for this node.
    fn has_member(&self, node: Uuid) -> bool;

    /// Whether a member runs a program that would show the runs which an archive excludes.
    fn has_older_member(&self) -> bool;

    /// Whether cold runs return to the database. All nodes share this mode, and it survives restarts.
    fn is_recalling(&self) -> bool;
}
