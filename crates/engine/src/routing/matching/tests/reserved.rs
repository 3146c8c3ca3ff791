//! Workflow tasks that only some workers may have.

use super::*;

/// A task of this worker.
pub(super) fn reserved(identity: &str, newcomers: bool) -> TaskMeta<'static> {
    TaskMeta {
        reserved: Some(Reserved { worker: WorkerId::of(worker(identity)), newcomers }),
        ..TaskMeta::default()
    }
}

/// A queue with three waiting workers that came one after another.
fn queue() -> Queue {
    let mut queue = Matcher::new(0);
    for (at, name) in (1..).zip(["old", "failing", "new"]) {
        assert_eq!(queue.poll(name, worker(name), at), None);
    }
    queue
}

#[test]
fn only_a_worker_that_came_later_gets_it() {
    let mut queue = queue();
    assert_eq!(queue.offer(1, reserved("failing", true), 4), Some(("new", 1)));
    assert_eq!(queue.offer(2, reserved("failing", true), 4), None);
    assert_eq!(queue.poll("old", worker("old"), 5), None);
    assert_eq!(queue.poll("failing", worker("failing"), 5), None);
    assert_eq!(queue.backlog_count(), 0, "nobody has to care for it");
    assert_eq!(queue.poll("newest", worker("newest"), 5), Some(2));
}

#[test]
fn a_process_that_was_started_again_is_another_worker() {
    let mut queue = queue();
    queue.offer(1, reserved("new", true), 4);
    assert_eq!(queue.poll("new", worker("new"), 5), None);
    let again = Poller { worker_instance_key: "2", ..worker("new") };
    assert_eq!(queue.poll("new", again, 6), Some(1));
}

#[test]
fn when_its_worker_leaves_anybody_gets_it() {
    for newcomers in [false, true] {
        let mut queue = Queue::new(0);
        queue.poll("old", worker("old"), 1);
        queue.poll("failing", worker("failing"), 2);
        queue.cancel(&"failing");
        assert_eq!(queue.offer(1, reserved("failing", newcomers), 3), None);
        assert_eq!(queue.release(3), None);
        queue.leave("failing", "", 0);
        assert_eq!(queue.release(4), Some(("old", 1)));
        // A task that arrives after its worker has shut down is free from the beginning.
        assert_eq!(queue.offer(2, reserved("failing", newcomers), 5), None);
        assert_eq!(queue.poll("old", worker("old"), 6), Some(2));
    }
}

#[test]
fn what_is_ready_goes_first() {
    let mut queue = queue();
    queue.drain_waiters();
    queue.offer(1, reserved("old", true), 4);
    queue.offer(2, TaskMeta::default(), 4);
    assert_eq!(queue.poll("new", worker("new"), 5), Some(2));
    assert_eq!(queue.poll("new", worker("new"), 5), Some(1));
}

#[test]
fn a_rate_limit_holds_it_for_a_while() {
    const SECOND: i64 = 1_000_000_000;
    // For any worker, because its worker is unknown; and for workers that came later than its own.
    for task in [reserved("unknown", false), reserved("failing", true)] {
        let mut queue = queue();
        queue.set_rate_limit(Some(1.0), 3);
        assert!(queue.offer(1, TaskMeta::default(), 4).is_some());
        assert!(queue.poll("newest", worker("newest"), 5).is_none());
        assert_eq!(queue.offer(2, task, 6), None);
        let at = queue.next_release_ns().unwrap();
        assert!(at <= 4 + SECOND);
        let (_, released) = queue.release(at).unwrap();
        assert_eq!(released, 2);
        assert_eq!(queue.next_release_ns(), None);
    }
}

#[test]
fn it_is_taken_away_also_after_its_worker_left() {
    let mut queue = queue();
    queue.drain_waiters();
    let ticket = queue.place(1, reserved("failing", false), 4).ticket.unwrap();
    queue.leave("failing", "", 0);
    assert_eq!(queue.remove(&ticket), Some(1));
    assert_eq!(queue.poll("new", worker("new"), 5), None);
}

#[test]
fn a_worker_among_many_does_not_get_again_what_failed_with_it() {
    let keys: Vec<String> = (0..5000).map(|n| n.to_string()).collect();
    // Containers often share an identity.
    for shared in [true, false] {
        let poller = |key| Poller {
            identity: if shared { "worker" } else { key },
            worker_instance_key: key,
            ..Poller::default()
        };
        let mut queue = Matcher::new(0);
        for at in [1, 2] {
            for key in &keys {
                assert_eq!(queue.poll(&**key, poller(key), at), None);
            }
        }
        for (task, key) in (0..).zip(&keys) {
            let meta = TaskMeta {
                reserved: Some(Reserved {
                    worker: WorkerId::of(poller(key)),
                    newcomers: task % 2 == 0,
                }),
                ..TaskMeta::default()
            };
            assert_eq!(queue.offer(task, meta, 3), None);
        }
        for key in &keys {
            assert_eq!(queue.poll(&**key, poller(key), 4), None);
        }
        // Each has a task. When one shuts down, another gets its task, and no more.
        queue.leave(if shared { "worker" } else { "17" }, "17", 0);
        assert_eq!(queue.release(5).map(|(_, task)| task), Some(17));
        assert_eq!(queue.release(5), None);
        assert!(queue.poll("new", worker("new"), 6).is_some());
    }
}
