//! One task queue on several nodes.

use uuid::Uuid;

use crate::routing::matching::announcement::{MILLISECOND_NS, SECOND_NS};
use crate::routing::matching::stealing::{BUSY_FROM, REPEAT_NS};
use crate::routing::matching::{Announcement, Notice, Peer, Rank, Steal, Supply, WorkStealing};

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
            &WorkStealing::default().announce(supply(*next), &[], NOW).announcement.unwrap(),
            NOW,
        );
    }
    stealing
}

fn busy(mut stealing: WorkStealing) -> WorkStealing {
    (0..=BUSY_FROM).for_each(|_| stealing.gave(true, None, NOW));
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
    assert_eq!(hearing(&[old]).steal(None, NOW + 3 * REPEAT_NS), None, "the node may have died");
}

#[test]
fn a_busy_queue_prefers_its_own_tasks_but_starves_no_other() {
    let steals = |remote| busy(hearing(&[remote])).steal(Some(rank(3, 0)), NOW).is_some();
    assert_eq!([rank(3, 50), rank(3, 500), rank(2, 0)].map(steals), [false, true, true]);
    let mut stealing = busy(WorkStealing::default());
    let Notice { announcement, due_ns, .. } = stealing.announce(supply(rank(3, 0)), &[], NOW);
    assert_eq!(announcement, None);
    assert!(stealing.announce(supply(rank(3, 0)), &[], due_ns.unwrap()).announcement.is_some());
}

#[test]
fn a_busy_queue_keeps_a_task_while_its_own_pollers_get_nearer() {
    let is_told = |age_ms| {
        busy(WorkStealing::default())
            .announce(supply(rank(3, age_ms)), &[], NOW)
            .announcement
            .is_some()
    };
    assert_eq!([100, 300].map(is_told), [false, true]);
}

#[test]
fn a_waiting_task_is_announced_again_until_it_has_left() {
    let mut stealing = WorkStealing::default();
    let mut announce = |supply, now_ns| {
        let notice = stealing.announce(supply, &[], now_ns);
        (notice.announcement, notice.due_ns)
    };
    let (first, due_ns) = announce(supply(rank(3, 0)), NOW);
    assert_eq!(announce(supply(rank(3, 0)), NOW + 1), (None, due_ns));
    let again = Announcement { round: 2, ..first.unwrap() };
    assert_eq!(announce(supply(rank(3, 0)), due_ns.unwrap()).0, Some(again));
    let none = Announcement { round: 3, ..Announcement::default() };
    let later = due_ns.unwrap() + 1;
    assert_eq!(announce(Supply::default(), later), (Some(none), None));
    assert_eq!(announce(Supply::default(), later), (None, None));
}

/// A node with eleven peers, which have the numbers from 1.
struct OneOfTwelve {
    stealing: WorkStealing,
    peers: Vec<Peer>,
}

const ALL: [u128; 11] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];

impl OneOfTwelve {
    /// These peers have pollers, of which this many wait.
    fn with(pollers: &[(u128, u32)]) -> Self {
        let peer = |id| Peer { id: Uuid::from_u128(id), takes_piggybacked: true, is_silent: false };
        let mut node = Self { stealing: WorkStealing::default(), peers: ALL.map(peer).into() };
        pollers.iter().for_each(|(peer, waiting)| node.hear(*peer, *waiting));
        node
    }

    fn hear(&mut self, peer: u128, waiting: u32) {
        let announcement = Announcement { unpolled_ns: Some(0), waiting, ..Default::default() };
        self.stealing.receive(Uuid::from_u128(peer), &announcement, NOW);
    }

    /// The peers that it calls.
    fn calls(&mut self, supply: Supply, now_ns: i64) -> Vec<u128> {
        let notice = self.stealing.announce(supply, &self.peers, now_ns);
        notice.urgent.iter().map(Uuid::as_u128).collect()
    }

    /// The calls for a task that comes, and leaves again.
    fn calls_for_a_task(&mut self, now_ns: i64) -> Vec<u128> {
        let mut calls = self.calls(supply(rank(3, 0)), now_ns);
        self.stealing.visited();
        self.stealing.gave(false, None, now_ns);
        calls.extend(self.calls(Supply::default(), now_ns));
        calls
    }
}

#[test]
fn a_task_is_worth_one_call_and_the_nodes_with_idle_workers_take_turns() {
    let mut node = OneOfTwelve::with(&[(2, 5), (4, 0), (7, 5)]);
    assert_eq!([0, 1, 2].map(|turn| node.calls_for_a_task(NOW + turn)), [[2], [7], [2]]);
    let mut node = OneOfTwelve::with(&[(2, 2), (7, 2), (9, 2)]);
    assert_eq!(
        node.calls(Supply { ready: Some((rank(3, 0), 3)), ..Supply::default() }, NOW),
        [2, 7]
    );
}

#[test]
fn the_next_node_is_invited_if_one_has_no_poll_left_or_sends_none() {
    let (mut node, task) =
        (OneOfTwelve::with(&[(1, 1), (2, 1), (3, 1), (4, 1)]), supply(rank(3, 0)));
    node.peers[2].is_silent = true;
    assert_eq!(node.calls(task, NOW), [1]);
    node.hear(1, 0);
    let notice = node.stealing.announce(task, &node.peers, NOW);
    assert_eq!(notice.urgent, [Uuid::from_u128(2)]);
    assert_eq!(notice.due_ns, Some(NOW + 100 * MILLISECOND_NS));
    assert_eq!(node.calls(task, notice.due_ns.unwrap()), [4]);
}

#[test]
fn a_node_whose_worker_cannot_take_the_task_is_not_invited_again_at_once() {
    let (mut node, task) = (OneOfTwelve::with(&[(1, 1)]), supply(rank(6, 0)));
    assert_eq!(node.calls(task, NOW), [1]);
    node.stealing.visited();
    node.hear(1, 1);
    node.calls(task, NOW);
    assert!(node.calls(task, NOW).is_empty());
    assert_eq!(node.calls(task, NOW + REPEAT_NS), [1]);
}

#[test]
fn without_idle_workers_a_quiet_queue_tells_all_nodes_with_pollers_and_a_loaded_one_tells_one() {
    let mut node = OneOfTwelve::with(&ALL.map(|peer| (peer, 0))[..6]);
    let counts = [0; 4].map(|_| node.calls_for_a_task(NOW).len());
    assert_eq!(counts, [6, 6, 1, 1]);
    assert_eq!(node.calls_for_a_task(NOW + 3 * SECOND_NS).len(), 6);
}

#[test]
fn a_task_that_stays_looks_for_a_poll_that_has_moved_unless_there_is_a_backlog() {
    let calls = |age_elsewhere_ms| {
        let mut node = OneOfTwelve::with(&ALL.map(|peer| (peer, 0)));
        node.calls_for_a_task(NOW);
        let next = Some(rank(3, age_elsewhere_ms));
        let task = Announcement { next, count: 1, unpolled_ns: Some(0), ..Default::default() };
        node.stealing.receive(NODES[0], &task, NOW);
        [0, 20, 40].map(|ms| node.calls(supply(rank(3, 0)), NOW + ms * MILLISECOND_NS).len())
    };
    assert_eq!([1, 200].map(calls), [[1, 11, 0], [1, 0, 0]]);
}

#[test]
fn behind_a_backlog_a_task_is_worth_one_call() {
    let mut node = OneOfTwelve::with(&ALL.map(|peer| (peer, 1)));
    let backlog = Announcement { next: Some(rank(3, 200)), count: 1, ..Default::default() };
    node.stealing.receive(NODES[0], &backlog, NOW);
    let tasks = Supply { ready: Some((rank(3, 0), 5)), ..Supply::default() };
    let counts = [0, 20, 100].map(|ms| node.calls(tasks, NOW + ms * MILLISECOND_NS).len());
    assert_eq!(counts, [1, 0, 0]);
}

#[test]
fn all_nodes_hear_of_a_better_priority_and_of_a_task_that_nobody_polls_for() {
    let mut node = OneOfTwelve::with(&[(1, 0)]);
    assert_eq!(node.calls(supply(rank(3, 0)), NOW), [1]);
    assert_eq!(node.calls(supply(rank(2, 0)), NOW), ALL);
    assert_eq!(OneOfTwelve::with(&[]).calls(supply(rank(3, 0)), NOW), ALL);
}

#[test]
fn all_nodes_hear_of_a_first_poll_and_of_what_a_rate_limit_counts() {
    let mut node = OneOfTwelve::with(&[]);
    let polled = |seconds| {
        let now_ns = NOW + seconds * SECOND_NS;
        (Supply { polled_ns: Some(now_ns), ..Supply::default() }, now_ns)
    };
    let counts = [0, 3, 6, 20].map(polled).map(|(supply, at_ns)| node.calls(supply, at_ns).len());
    assert_eq!(counts, [11, 0, 0, 11]);
    for (limit, count) in [(10.0, 11), (100_000.0, 0)] {
        node.stealing.gave(true, Some(limit), NOW);
        assert_eq!(node.calls(Supply::default(), NOW).len(), count);
    }
}

#[test]
fn an_older_node_hears_at_once_of_each_change_of_the_tasks() {
    let mut node = OneOfTwelve::with(&[(1, 1)]);
    node.peers[4].takes_piggybacked = false;
    assert_eq!(node.calls_for_a_task(NOW), [1, 5, 5]);
    assert!(node.calls(Supply { waiting: 1, ..Supply::default() }, NOW).is_empty());
}

#[test]
fn an_announcement_that_was_overtaken_is_ignored() {
    let mut stealing = WorkStealing::default();
    let task = Announcement { next: Some(rank(3, 0)), count: 1, number: 2, ..Default::default() };
    stealing.receive(NODES[0], &task, NOW);
    stealing.receive(NODES[0], &Announcement { number: 1, ..Default::default() }, NOW);
    assert!(stealing.has_remote(NOW));
}

#[test]
fn news_about_polls_cause_no_further_steal_of_the_same_task() {
    let (mut there, mut here) = (WorkStealing::default(), WorkStealing::default());
    let steals = [0, 1].map(|waiting| {
        let notice = there.announce(Supply { waiting, ..supply(rank(6, 0)) }, &[], NOW);
        here.receive(NODES[0], &notice.announcement.unwrap(), NOW);
        here.steal(None, NOW).is_some()
    });
    assert_eq!(steals, [true, false]);
}

#[test]
fn a_queue_notices_when_the_last_node_with_its_pollers_leaves() {
    let mut node = OneOfTwelve::with(&[(1, 1), (2, 0)]);
    let were_last = [3, 1, 2].map(|peer| node.stealing.forget(Uuid::from_u128(peer), NOW));
    assert_eq!(were_last, [false, false, true]);
}

#[test]
fn a_loaded_queue_steals_for_a_priority_or_a_long_wait_but_not_for_the_exact_order() {
    let steal = |remote| {
        let mut node = OneOfTwelve::with(&ALL.map(|peer| (peer, 0)));
        node.calls_for_a_task(NOW);
        let task = Announcement { next: Some(remote), count: 1, ..Default::default() };
        node.stealing.receive(NODES[0], &task, NOW);
        node.stealing.steal(Some(rank(3, 0)), NOW).map(|steal| steal.best_other)
    };
    let any_of_this_priority = Some(Some(Rank { priority: 3, created_at_ns: i64::MAX }));
    assert_eq!(
        [rank(3, 50), rank(3, 500), rank(2, 0)].map(steal),
        [None, any_of_this_priority, any_of_this_priority]
    );
}
