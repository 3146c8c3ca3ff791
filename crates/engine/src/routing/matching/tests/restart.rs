//! What a queue does after a restart, when all ready tasks are offered again, and how much it remembers.

use super::reserved::reserved;
use super::*;

fn ready_at(created_at_ns: i64) -> TaskMeta<'static> {
    TaskMeta { created_at_ns, ..TaskMeta::default() }
}

#[test]
fn tasks_leave_in_the_order_in_which_they_became_ready_not_in_which_they_came() {
    let mut queue = queue();
    // As after a restart: each shard offers its own tasks, with old ones after younger ones.
    for ready in [10, 30, 50, 20, 40, 60, 5] {
        queue.offer(ready, ready_at(i64::from(ready)), 100);
    }
    assert_eq!(queue.stats(105).backlog_age, Duration::from_nanos(100));
    assert_eq!(drain(&mut queue, 100), [5, 10, 20, 30, 40, 50, 60]);
    // Also between fairness keys that have had the same share.
    for (ready, key) in [(30, "a"), (20, "b"), (10, "c"), (25, "a"), (5, "b")] {
        let meta = TaskMeta { fairness_key: key, ..ready_at(ready) };
        queue.offer(ready as u32, meta, 100);
    }
    assert_eq!(drain(&mut queue, 100), [5, 10, 25, 20, 30]);
    // A returned task gets its old place, before others of the same time.
    for task in 1..4 {
        queue.offer(task, ready_at(1), 100);
    }
    assert_eq!(queue.poll("a", worker("a"), 100), Some(1));
    let returned = TaskMeta { returned: true, ..ready_at(1) };
    queue.offer(1, returned, 100);
    assert_eq!(drain(&mut queue, 100), [1, 2, 3]);
}

#[test]
fn a_queue_that_is_held_lets_only_queries_go() {
    let mut queue = queue();
    queue.hold(true);
    assert_eq!(queue.poll("a", worker("a"), 0), None);
    assert_eq!(queue.poll("b", worker("b"), 0), None);
    assert_eq!(queue.offer(2, ready_at(2), 2), None);
    assert_eq!(queue.offer(3, reserved("gone", true), 2), None);
    queue.leave("gone", "", 0);
    assert_eq!(queue.release(2), None);
    assert_eq!(queue.poll("b", worker("b"), 2), None);
    assert_eq!(queue.next_release_ns(), None, "time alone changes nothing");
    let query = TaskMeta { front: true, ..TaskMeta::default() };
    assert_eq!(queue.offer(9, query, 2), Some(("a", 9)));
    assert_eq!(queue.offer(1, ready_at(1), 2), None);
    assert!(!queue.stats(2).rate_limiting_active);
    queue.hold(false);
    assert_eq!(queue.release(2), Some(("b", 1)));
    assert_eq!(queue.release(2), None);
    assert_eq!(queue.poll("a", worker("a"), 2), Some(2));
}

#[test]
fn a_slow_rate_limit_goes_on_from_where_it_stood() {
    let now = 100 * SECOND;
    let slow = |rate| Poller { max_tasks_per_second: Some(rate), ..worker("p") };
    let before = RateLimit::default();
    let mut queue = Queue::sharing(before.clone(), now);
    for task in 0..3 {
        queue.offer(task, TaskMeta::default(), now);
    }
    assert_eq!(queue.poll("p", slow(0.1), now), Some(0));
    let state = queue.slow_state().unwrap();
    assert!(before.is_spent(now) && !before.is_spent(now + 10 * SECOND));

    let after = |state| {
        let mut queue = Queue::sharing(RateLimit::resumed(state), now);
        queue.set_rate_limit(None, now);
        queue.offer(1, TaskMeta::default(), now);
        queue
    };
    assert_eq!(after(state).poll("p", slow(0.1), now + SECOND), None);
    let later = now + 10 * SECOND;
    assert_eq!(after(state).poll("p", slow(0.1), later), Some(1));
    // A limit that was removed or raised since then delays no task for long.
    assert_eq!(after(state).poll("p", worker("p"), now), Some(1));
    let mut faster = after(state);
    assert_eq!(faster.poll("p", slow(100.0), now), None);
    assert_eq!(faster.release(now + 2 * SECOND), Some(("p", 1)));
    // Fast limits may start again from zero.
    assert_eq!(queue.poll("p", slow(2.0), later), Some(1));
    assert_eq!(queue.slow_state(), None);
}

#[test]
fn a_queue_whose_fairness_keys_are_paced_is_not_forgotten() {
    let mut queue = queue();
    queue.set_fairness_key_rate_limit(Some(0.001), 0);
    queue.offer(1, keyed("a", 1.0), 0);
    assert_eq!(drain(&mut queue, 0), [1]);
    assert!(!queue.is_idle(nanos(IDLE_AFTER)));
    assert!(queue.is_idle(1001 * SECOND));
}

#[test]
fn only_so_many_pollers_are_remembered() {
    let mut queue: Matcher<u32, usize> = Matcher::new(0);
    let count = 3 * pollers::POLLERS_MAX;
    for poller in 0..count {
        let now = i64::try_from(poller).unwrap();
        queue.poll(poller, worker(&poller.to_string()), now);
        queue.cancel(&poller);
        queue.poll(0, worker("regular"), now);
    }
    let known = queue.pollers(count as i64);
    assert!(known.len() <= pollers::POLLERS_MAX);
    let knows = |identity: &str| known.iter().any(|info| info.identity == identity);
    assert!(knows("regular") && knows(&(count - 1).to_string()) && !knows("0"));
}

#[test]
fn a_clock_that_is_set_back_stops_no_rate_limit() {
    let (wrong, right) = (1_000_000 * SECOND, 1000 * SECOND);
    for paces_keys in [false, true] {
        let mut queue = queue();
        if paces_keys {
            queue.set_fairness_key_rate_limit(Some(1.0), wrong);
        } else {
            queue.set_rate_limit(Some(1.0), wrong);
        }
        for task in 0..6 {
            queue.offer(task, TaskMeta::default(), wrong);
        }
        while queue.poll("p", worker("p"), wrong).is_some() {}
        // The waiting poller gets a task when the limit allows it, which is soon.
        assert_eq!(queue.release(right), None);
        let next = queue.next_release_ns().unwrap();
        assert!(next <= right + 3 * SECOND);
        assert!(queue.release(next).is_some());
    }
}

#[test]
fn workers_that_were_there_before_the_start_are_no_newcomers() {
    for is_back_first in [true, false] {
        let mut queue = queue();
        queue.hold(true);
        if is_back_first {
            assert_eq!(queue.poll("old", worker("old"), 1), None);
        }
        assert_eq!(queue.offer(1, reserved("old", true), 2), None);
        assert_eq!(queue.offer(2, reserved("old", true), 2), None);
        assert_eq!(queue.poll("old", worker("old"), 3), None);
        queue.hold(false);
        assert_eq!(queue.release(4), None);
        assert_eq!(queue.poll("new", worker("new"), 5), Some(1));
        queue.leave("old", "", 0);
        assert_eq!(queue.release(6), Some(("old", 2)));
    }
    // The same is true between them.
    let mut queue = queue();
    queue.hold(true);
    queue.offer(1, reserved("a", true), 1);
    queue.offer(2, reserved("b", true), 1);
    queue.hold(false);
    assert_eq!(queue.poll("a", worker("a"), 2), None);
    assert_eq!(queue.poll("b", worker("b"), 3), None);
}
