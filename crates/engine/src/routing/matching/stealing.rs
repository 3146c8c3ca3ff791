//! One task queue on several nodes (docs/operate/cluster.md#tasks).
//!
//! A task waits on the node of its execution. Each node tells the others what its part of the queue has ready, and a poller
//! steals from the node with the best task (work stealing). The task itself never moves, so no lost message can lose it.

use std::collections::BTreeMap;

use uuid::Uuid;

const MILLISECOND_NS: i64 = 1_000_000;
const SECOND_NS: i64 = 1_000_000_000;

/// A node repeats what it has ready this often, and others believe it for three times as long.
const REPEAT_NS: i64 = SECOND_NS;
/// A node says this often that its queue still has pollers. A sticky queue counts as dead after three times as long.
const REPEAT_POLLED_NS: i64 = 3 * SECOND_NS;
/// One announcement causes at most so many steals from each node.
const STEALS_MAX: usize = 64;
/// A queue is busy if its own pollers take more tasks in a second. A steal costs more than the exact order is worth then.
const BUSY_FROM: u32 = 50;
/// A busy queue keeps a task for its own pollers until they have taken none for this long.
const BUSY_KEEP_NS: i64 = 20 * MILLISECOND_NS;
/// A task that has waited for so long shows that they are too few.
const BUSY_KEEP_MAX_NS: i64 = 250 * MILLISECOND_NS;
/// The poller of a busy queue takes a local task, unless one of the same priority has waited this much longer elsewhere.
const BUSY_LEAD_NS: i64 = 100 * MILLISECOND_NS;

/// The place of a task among those of other nodes. The smallest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Rank {
    /// 0 for a query, and beyond all priorities for a task that only some workers may have.
    #[prost(int32, tag = "1")]
    pub priority: i32,
    #[prost(int64, tag = "2")]
    pub created_at_ns: i64,
}

/// What one node's part of a queue has for pollers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Supply {
    /// The task that may leave next, and about how many may leave now.
    pub ready: Option<(Rank, usize)>,
    /// When a rate limit lets the next task leave, if that is why it cannot now.
    pub ready_at_ns: Option<i64>,
    /// When a poller was last there.
    pub polled_ns: Option<i64>,
    /// The rate limit that the last worker has asked for.
    pub worker_rate: Option<f64>,
}

/// What a node tells the others about its part of a queue.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Announcement {
    #[prost(message, optional, tag = "1")]
    pub next: Option<Rank>,
    #[prost(uint32, tag = "2")]
    pub count: u32,
    /// How long ago a poller was last there.
    #[prost(int64, optional, tag = "3")]
    pub unpolled_ns: Option<i64>,
    /// How many tasks have left under a rate limit since the last announcement. All nodes count them.
    #[prost(uint32, tag = "4")]
    pub spent: u32,
    /// The limit that the last worker has asked for, and whether it has just changed. It holds for all nodes.
    #[prost(double, optional, tag = "5")]
    pub worker_rate: Option<f64>,
    #[prost(bool, tag = "6")]
    pub has_new_rate: bool,
}

impl Announcement {
    /// Adds what an earlier announcement has counted, if this one replaces it before it is sent.
    pub fn replace(&mut self, earlier: &Self) {
        self.spent = self.spent.saturating_add(earlier.spent);
        self.has_new_rate |= earlier.has_new_rate;
    }
}

/// Sends a poller to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Steal {
    pub node: Uuid,
    /// The best task that the poller can have in another place. It takes no worse one.
    pub best_other: Option<Rank>,
}

#[derive(Clone, Copy, Debug)]
struct Remote {
    next: Rank,
    /// How many more pollers go there.
    steals: u32,
    heard_ns: i64,
}

/// What one node knows about the other parts of a queue, and what it has told them.
#[derive(Debug, Default)]
pub struct WorkStealing {
    remote: BTreeMap<Uuid, Remote>,
    /// When a poller was last at another node.
    polled_ns: Option<i64>,
    /// When [`WorkStealing::announce`] is due.
    due_ns: Option<i64>,
    /// What the others believe to be ready here, and when they were told.
    told: Option<((Rank, usize), i64)>,
    told_polled_ns: Option<i64>,
    /// Whether a task has left since then.
    has_given: bool,
    spent: u32,
    has_new_rate: bool,
    /// The present second, how many tasks local pollers have taken in it, and until when the queue counts as busy.
    second: (i64, u32),
    busy_until_ns: i64,
    /// When a local poller last took a task.
    taken_ns: i64,
}

impl WorkStealing {
    fn is_busy(&self, now_ns: i64) -> bool {
        now_ns < self.busy_until_ns
    }

    /// A task has left: for a poller of this node or for a remote poll, and under a rate limit or not.
    pub fn gave(&mut self, is_local: bool, is_limited: bool, now_ns: i64) {
        self.has_given = true;
        self.spent = self.spent.saturating_add(is_limited.into());
        let (second, count) = &mut self.second;
        if *second != now_ns / SECOND_NS {
            (*second, *count) = (now_ns / SECOND_NS, 0);
        }
        *count += u32::from(is_local);
        if is_local && *count > BUSY_FROM {
            self.taken_ns = now_ns;
            self.busy_until_ns = now_ns + SECOND_NS;
        }
    }

    /// A poller of this node has asked for another rate limit than the last one.
    pub fn rate_changed(&mut self) {
        self.has_new_rate = true;
    }

    /// The queue has changed. Returns when [`WorkStealing::announce`] is due, if that is earlier than before.
    pub fn changed(&mut self, now_ns: i64) -> Option<i64> {
        let due_ns = if self.is_busy(now_ns) { now_ns + BUSY_KEEP_NS } else { now_ns };
        let is_earlier = self.due_ns.is_none_or(|before_ns| due_ns < before_ns);
        is_earlier.then(|| *self.due_ns.insert(due_ns))
    }

    /// Whether this is still the time at which [`WorkStealing::announce`] is due.
    pub fn is_due(&self, at_ns: i64) -> bool {
        self.due_ns == Some(at_ns)
    }

    /// What the others must hear now, if anything, and when this is due again.
    pub fn announce(&mut self, supply: Supply, now_ns: i64) -> (Option<Announcement>, Option<i64>) {
        let is_kept = |(next, _): &(Rank, usize)| {
            let while_they_take = next.created_at_ns.max(self.taken_ns) + BUSY_KEEP_NS;
            self.is_busy(now_ns)
                && now_ns < while_they_take.min(next.created_at_ns + BUSY_KEEP_MAX_NS)
        };
        let kept = supply.ready.filter(is_kept);
        let ready = supply
            .ready
            .filter(|_| kept.is_none())
            .map(|(next, count)| (next, count.min(STEALS_MAX)));
        let is_stale =
            |(told, at_ns)| Some(told) != ready || self.has_given || now_ns >= at_ns + REPEAT_NS;
        let is_polled_again = |polled_ns| {
            self.told_polled_ns.is_none_or(|told_ns| polled_ns >= told_ns + REPEAT_POLLED_NS)
        };
        let is_news = self.told.map_or(ready.is_some(), is_stale)
            || supply.polled_ns.is_some_and(is_polled_again)
            || self.spent > 0
            || self.has_new_rate;
        self.has_given = false;
        let announcement = is_news.then(|| {
            (self.told, self.told_polled_ns) =
                (ready.map(|ready| (ready, now_ns)), supply.polled_ns);
            Announcement {
                next: ready.map(|(next, _)| next),
                count: ready.map_or(0, |(_, count)| count as u32),
                unpolled_ns: supply.polled_ns.map(|polled_ns| now_ns.saturating_sub(polled_ns)),
                spent: std::mem::take(&mut self.spent),
                worker_rate: supply.worker_rate,
                has_new_rate: std::mem::take(&mut self.has_new_rate),
            }
        });
        // A poll that still waits counts as made at this moment.
        let has_waiter = supply.polled_ns.is_some_and(|polled_ns| polled_ns >= now_ns);
        let times = [
            self.told.map(|(_, at_ns)| at_ns + REPEAT_NS),
            self.told_polled_ns.filter(|_| has_waiter).map(|told_ns| told_ns + REPEAT_POLLED_NS),
            kept.map(|_| now_ns + BUSY_KEEP_NS),
            supply.ready_at_ns,
        ];
        self.due_ns = times.into_iter().flatten().min();
        (announcement, self.due_ns)
    }

    pub fn receive(&mut self, node: Uuid, announcement: &Announcement, now_ns: i64) {
        self.polled_ns = self
            .polled_ns
            .max(announcement.unpolled_ns.map(|unpolled_ns| now_ns.saturating_sub(unpolled_ns)));
        match announcement.next {
            Some(next) => self
                .remote
                .insert(node, Remote { next, steals: announcement.count, heard_ns: now_ns }),
            None => self.remote.remove(&node),
        };
    }

    /// Whether another node may have a task.
    pub fn has_remote(&mut self, now_ns: i64) -> bool {
        self.remote
            .retain(|_, remote| remote.steals > 0 && now_ns < remote.heard_ns + 3 * REPEAT_NS);
        !self.remote.is_empty()
    }

    /// Where a poller should go, unless the `local` task is at least as good as those of other nodes.
    pub fn steal(&mut self, local: Option<Rank>, now_ns: i64) -> Option<Steal> {
        self.has_remote(now_ns);
        let lead_ns = if self.is_busy(now_ns) { BUSY_LEAD_NS } else { 0 };
        let local = local
            .map(|rank| Rank { created_at_ns: rank.created_at_ns.saturating_sub(lead_ns), ..rank });
        let (&node, best) = self.remote.iter_mut().min_by_key(|(_, remote)| remote.next)?;
        if local.is_some_and(|local| local <= best.next) {
            return None;
        }
        best.steals -= 1;
        let others =
            self.remote.iter().filter(|(other, _)| **other != node).map(|(_, remote)| remote.next);
        // Under load the other announcements are out of date, and a remote poll that insisted on them would come back empty.
        let is_exact = self.remote.values().all(|remote| (remote.steals as usize) < STEALS_MAX / 2);
        Some(Steal { node, best_other: others.filter(|_| is_exact).chain(local).min() })
    }

    /// Whether a poller was at another node within this last period.
    pub fn recent_poller(&self, within_ns: i64, now_ns: i64) -> bool {
        self.polled_ns.is_some_and(|polled_ns| now_ns.saturating_sub(polled_ns) <= within_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1000 * SECOND_NS;
    const NODES: [Uuid; 2] = [Uuid::from_u128(1), Uuid::from_u128(2)];

    fn rank(priority: i32, age_ms: i64) -> Rank {
        Rank { priority, created_at_ns: NOW - age_ms * MILLISECOND_NS }
    }

    fn supply(next: Rank) -> Supply {
        Supply { ready: Some((next, 1)), ..Supply::default() }
    }

    fn hearing(ranks: &[Rank]) -> WorkStealing {
        let mut stealing = WorkStealing::default();
        for (node, next) in NODES.into_iter().zip(ranks) {
            stealing.receive(
                node,
                &WorkStealing::default().announce(supply(*next), NOW).0.unwrap(),
                NOW,
            );
        }
        stealing
    }

    fn busy(mut stealing: WorkStealing) -> WorkStealing {
        (0..=BUSY_FROM).for_each(|_| stealing.gave(true, false, NOW));
        stealing
    }

    #[test]
    fn pollers_go_to_the_best_task_once() {
        let (urgent, old, local) = (rank(1, 0), rank(3, 9), rank(3, 5));
        let mut stealing = hearing(&[old, urgent]);
        assert_eq!(
            stealing.steal(Some(local), NOW),
            Some(Steal { node: NODES[1], best_other: Some(old) })
        );
        assert_eq!(
            stealing.steal(Some(local), NOW),
            Some(Steal { node: NODES[0], best_other: Some(local) })
        );
        assert_eq!(stealing.steal(None, NOW), None);
        assert_eq!(hearing(&[local]).steal(Some(old), NOW), None);
        assert_eq!(
            hearing(&[old]).steal(None, NOW + 3 * REPEAT_NS),
            None,
            "the node may have died"
        );
    }

    #[test]
    fn a_busy_queue_prefers_its_own_tasks_but_starves_no_other() {
        let steals = |remote| busy(hearing(&[remote])).steal(Some(rank(3, 0)), NOW).is_some();
        assert_eq!([rank(3, 50), rank(3, 500), rank(2, 0)].map(steals), [false, true, true]);
        let mut stealing = busy(WorkStealing::default());
        let (told, due_ns) = stealing.announce(supply(rank(3, 0)), NOW);
        assert_eq!(told, None);
        assert!(stealing.announce(supply(rank(3, 0)), due_ns.unwrap()).0.is_some());
    }

    #[test]
    fn a_busy_queue_keeps_a_task_while_its_own_pollers_get_nearer() {
        let is_told = |age_ms| {
            busy(WorkStealing::default()).announce(supply(rank(3, age_ms)), NOW).0.is_some()
        };
        assert_eq!([100, 300].map(is_told), [false, true]);
    }

    #[test]
    fn a_waiting_task_is_announced_again_until_it_has_left() {
        let mut stealing = WorkStealing::default();
        let (first, due_ns) = stealing.announce(supply(rank(3, 0)), NOW);
        assert_eq!(stealing.announce(supply(rank(3, 0)), NOW + 1), (None, due_ns));
        assert_eq!(stealing.announce(supply(rank(3, 0)), due_ns.unwrap()).0, first);
        let later = due_ns.unwrap() + 1;
        assert_eq!(
            stealing.announce(Supply::default(), later),
            (Some(Announcement::default()), None)
        );
        assert_eq!(stealing.announce(Supply::default(), later), (None, None));
    }
}
