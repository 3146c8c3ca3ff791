//! A member of a cluster, and the rules of its lease.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;
use uuid::Uuid;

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
    /// The end of its lease. From this time on it may be fenced, unless it has committed again. It is never too early.
    pub promise_end: Instant,
}

impl Member {
    /// Whether its lease holds. A node that was killed stays a member until another one fences it.
    pub fn holds_lease(&self) -> bool {
        Instant::now() < self.promise_end
    }

    #[deprecated(note = "use `holds_lease`")]
    pub fn is_promised(&self) -> bool {
        self.holds_lease()
    }
}

/// A node's lease: the time for which it may answer from memory, and in which no other node fences it. Each commit renews it.
///
/// A busy node has a short lease, so that others replace it soon. An idle one has a longer one, so that it needs few heartbeats.
#[derive(Debug, Clone, Copy)]
pub struct Lease {
    holds_until: Instant,
    busy_until: Instant,
    /// When the last heartbeat began.
    last_heartbeat: Instant,
    /// How long the last commit took.
    took: Duration,
    /// See [`Self::limit_to`].
    limit: Option<Instant>,
}

#[deprecated(note = "use `Lease`")]
pub type Promise = Lease;

/// How long a lease lasts, and after which time the node renews it.
const BUSY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(400));
const IDLE: (Duration, Duration) = (Lease::MAX, Duration::from_millis(3500));
/// A node counts as busy for this long after it has written something.
const BUSY_FOR: Duration = Duration::from_secs(2);

impl Lease {
    /// No lease is longer, however slow the commits are. So the shards of a dead node move within 5 seconds.
    pub const MAX: Duration = Duration::from_secs(4);
    /// How long the lease of a node that joins lasts.
    pub const FIRST: Duration = IDLE.0;
    /// After a restart of the database, all nodes are late. They get this much time to connect again.
    pub const RECONNECT_TIME: Duration = Duration::from_secs(2);

    /// How long after a restart of the database, or after its own new connection, a node fences no member whose lease `lasts` so
    /// long. That is never less than the lease: another primary may have granted it, by another clock.
    pub fn excused(lasts: Duration) -> Duration {
        lasts.max(Self::RECONNECT_TIME + BUSY.0)
    }

    /// For a node that has begun to join at this time.
    pub fn new(now: Instant) -> Self {
        let took = Duration::ZERO;
        Self { holds_until: now, busy_until: now, last_heartbeat: now, took, limit: None }
    }

    pub fn holds(&self, now: Instant) -> bool {
        now < self.holds_until && self.is_within_limit(now)
    }

    /// Sets the end of the [guard](crate::site::Guard::until). No commit renews the lease beyond it.
    pub fn limit_to(&mut self, limit: Option<Instant>) {
        self.limit = limit;
    }

    /// Whether a commit that has got through may be acknowledged.
    pub fn is_within_limit(&self, now: Instant) -> bool {
        self.limit.is_none_or(|limit| now < limit)
    }

    /// Makes the node count as busy, as a write does.
    pub fn hurry(&mut self, now: Instant) {
        self.busy_until = now + BUSY_FOR;
    }

    pub fn is_busy(&self, now: Instant) -> bool {
        now < self.busy_until
    }

    /// When the next heartbeat is due.
    pub fn heartbeat_at(&self) -> Instant {
        self.last_heartbeat + if self.last_heartbeat < self.busy_until { BUSY.1 } else { IDLE.1 }
    }

    /// Called before a heartbeat is sent.
    pub fn begin_heartbeat(&mut self, now: Instant) {
        self.last_heartbeat = now;
    }

    #[deprecated(note = "use `heartbeat_at`")]
    pub fn look_at(&self) -> Instant {
        self.heartbeat_at()
    }

    #[deprecated(note = "use `begin_heartbeat`")]
    pub fn looks(&mut self, now: Instant) {
        self.begin_heartbeat(now);
    }

    /// Called before a commit is sent. Returns how long its lease lasts. `writes` is false for an empty commit.
    pub fn send(&mut self, now: Instant, writes: bool) -> Duration {
        if writes {
            self.hurry(now);
        }
        let usual = if self.is_busy(now) { BUSY.0 } else { IDLE.0 };
        // If commits take longer than any lease, each answer waits for a heartbeat. That is slow, but it goes on.
        let lasts = (3 * self.took).clamp(usual, Self::MAX);
        // The commit replaces a longer lease even if its answer never arrives.
        self.holds_until = self.holds_until.min(now + counted(lasts));
        lasts
    }

    /// Called when the commit that was `sent` with a lease that `lasts` this long is acknowledged.
    pub fn acknowledge(&mut self, sent: Instant, lasts: Duration, now: Instant) {
        (self.holds_until, self.took) = (sent + counted(lasts), now - sent);
    }
}

/// The part of a lease that its node relies on. The rest is for clocks that run at different speeds.
pub(crate) fn counted(lasts: Duration) -> Duration {
    lasts - lasts / 20
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLISECOND: Duration = Duration::from_millis(1);

    fn commit(lease: &mut Lease, at: Instant, writes: bool) -> Duration {
        let lasts = lease.send(at, writes);
        lease.acknowledge(at, lasts, at + MILLISECOND);
        lasts
    }

    #[test]
    fn a_lease_ends_for_its_node_before_it_ends_for_others() {
        for writes in [false, true] {
            let now = Instant::now();
            let mut lease = Lease::new(now);
            let lasts = commit(&mut lease, now, writes);
            assert!(lease.holds(lease.heartbeat_at() + 100 * MILLISECOND));
            assert!(!lease.holds(now + lasts - MILLISECOND));
        }
    }

    #[test]
    fn a_slow_commit_makes_the_lease_longer_up_to_a_limit() {
        for (took, lasts) in [(1, 3), (12, 4)] {
            let (sent, took) = (Instant::now(), Duration::from_secs(took));
            let mut lease = Lease::new(sent);
            lease.acknowledge(sent, BUSY.0, sent + took);
            assert_eq!(lease.send(sent + took, true), Duration::from_secs(lasts));
        }
    }

    #[test]
    fn no_commit_renews_a_lease_beyond_its_limit() {
        let now = Instant::now();
        let mut lease = Lease::new(now);
        lease.limit_to(Some(now + MILLISECOND));
        commit(&mut lease, now, false);
        assert!(lease.holds(now) && !lease.holds(now + MILLISECOND));
    }

    #[test]
    fn a_commit_without_an_answer_shortens_the_lease() {
        let now = Instant::now();
        let mut lease = Lease::new(now);
        commit(&mut lease, now, false);
        let lasts = lease.send(now, true);
        assert!(!lease.holds(now + lasts));
    }
}
