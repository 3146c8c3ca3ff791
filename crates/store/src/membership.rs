//! What the nodes of a cluster know of each other through their store (docs/cluster.md#ownership).
//!
//! The store only keeps the facts and refuses the writes of a node that is gone. The server decides whom to fence, and which
//! shards to take or to hand over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::Instant;
use uuid::Uuid;

use crate::StoreFuture;

/// One node's side of a store that several nodes share.
///
/// Each shard has at most one owner. [`Store::open_epoch`](crate::Store::open_epoch) takes a shard whose owner is gone, and
/// refuses one that belongs to another member. A node that is gone never comes back with the same id, and writes nothing.
pub trait Membership: Send + Sync {
    /// This node's id.
    fn id(&self) -> Uuid;

    /// Whether this node's [promise](Promise) holds now. If so, no other node has fenced it yet, and all that it has
    /// read from memory so far was up to date.
    fn is_promised(&self) -> bool;

    /// The last view. The store looks by itself each time that it renews the promise.
    fn views(&self) -> watch::Receiver<Arc<View>>;

    /// Renews the promise, and looks. When this returns, the view has all that was committed before the call.
    fn look(&self) -> StoreFuture<()>;

    /// Removes a member, unless it has committed since the view in which it had this number of `commits`. Then looks.
    fn fence(&self, member: Uuid, commits: u64) -> StoreFuture<()>;

    /// Gives shards of this node to another member, and looks. The caller must have closed them.
    fn hand_over(&self, shards: Vec<u32>, to: Uuid) -> StoreFuture<()>;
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

/// A node that has joined, and has neither left nor been fenced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub id: Uuid,
    /// For people.
    pub name: String,
    /// How other nodes reach it. The store does not read it.
    pub contact: Bytes,
    /// Grows with each of its commits.
    pub commits: u64,
    /// From this time on it may be fenced, unless it has committed again. It is never too early.
    pub promise_end: Instant,
}

impl Member {
    /// Whether its promise holds. A node that was killed stays a member until another one fences it.
    pub fn is_promised(&self) -> bool {
        Instant::now() < self.promise_end
    }
}

/// A node's promise: "I commit again within this time, or I answer nothing from memory." Each commit renews it.
///
/// A busy node promises little, so that others replace it soon. An idle one promises more, so that it need not commit often.
#[derive(Debug, Clone, Copy)]
pub struct Promise {
    holds_until: Instant,
    busy_until: Instant,
    /// When the node last began to look.
    looked_at: Instant,
    /// How long the last commit took.
    took: Duration,
}

/// How long a promise lasts, and after which time the node renews it.
const BUSY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(400));
const IDLE: (Duration, Duration) = (Duration::from_millis(4500), Duration::from_secs(4));
/// A node counts as busy for this long after it has written something.
const BUSY_FOR: Duration = Duration::from_secs(2);

impl Promise {
    /// How long the promise of a node that joins lasts.
    pub const FIRST: Duration = IDLE.0;
    /// After a restart of the database, all nodes are late. They get this much more time to connect again.
    pub const RECONNECT_TIME: Duration = Duration::from_secs(2);

    /// For a node that has begun to join at this time.
    pub fn new(now: Instant) -> Self {
        Self { holds_until: now, busy_until: now, looked_at: now, took: Duration::ZERO }
    }

    pub fn holds(&self, now: Instant) -> bool {
        now < self.holds_until
    }

    /// When the node must look next.
    pub fn look_at(&self) -> Instant {
        self.looked_at + if self.looked_at < self.busy_until { BUSY.1 } else { IDLE.1 }
    }

    /// Called before the node looks.
    pub fn looks(&mut self, now: Instant) {
        self.looked_at = now;
    }

    /// Called before a commit is sent. Returns how long its promise lasts. `writes` is false for an empty commit.
    pub fn send(&mut self, now: Instant, writes: bool) -> Duration {
        if writes {
            self.busy_until = now + BUSY_FOR;
        }
        let lasts = if now < self.busy_until { BUSY.0 } else { IDLE.0 }.max(3 * self.took);
        // The commit replaces a longer promise even if its answer never arrives.
        self.holds_until = self.holds_until.min(now + counted(lasts));
        lasts
    }

    /// Called when the commit that was `sent` with a promise that `lasts` so long is acknowledged.
    pub fn acknowledge(&mut self, sent: Instant, lasts: Duration, now: Instant) {
        (self.holds_until, self.took) = (sent + counted(lasts), now - sent);
    }
}

/// The part of a promise that its node relies on. The rest is for clocks that run at different speeds.
fn counted(lasts: Duration) -> Duration {
    lasts - lasts / 20
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLISECOND: Duration = Duration::from_millis(1);

    fn commit(promise: &mut Promise, at: Instant, writes: bool) -> Duration {
        let lasts = promise.send(at, writes);
        promise.acknowledge(at, lasts, at + MILLISECOND);
        lasts
    }

    #[test]
    fn a_promise_ends_for_its_node_before_it_ends_for_others() {
        for writes in [false, true] {
            let now = Instant::now();
            let mut promise = Promise::new(now);
            let lasts = commit(&mut promise, now, writes);
            assert!(promise.holds(promise.look_at() + 100 * MILLISECOND));
            assert!(!promise.holds(now + lasts - MILLISECOND));
        }
    }

    #[test]
    fn a_commit_without_an_answer_shortens_the_promise() {
        let now = Instant::now();
        let mut promise = Promise::new(now);
        commit(&mut promise, now, false);
        let lasts = promise.send(now, true);
        assert!(!promise.holds(now + lasts));
    }
}
