//! Which workers a queue has, and had.

use std::time::Duration;

use engine::routing::matching::{Departure, Presence};
use rpc::connections::ClientConnection;
use tokio::time::Instant;

use super::env::TestEnv;
use crate::matching::{Poll, QueueKind};

const MINUTE: Duration = Duration::from_secs(60);

impl TestEnv {
    /// A poll that ends at once.
    async fn poll_briefly(&self, queue: &str, connection: Option<ClientConnection>) {
        let poll = Poll { until: Instant::now(), connection, ..self.poll(queue) };
        assert!(self.node.poll_workflow_task(&self.namespace, poll).await.unwrap().is_none());
    }

    fn presence(&self, queue: &str) -> Presence {
        self.node.matching.presence(self.namespace.id, queue, QueueKind::Workflow)
    }

    async fn listed(&self) -> Vec<String> {
        let (count, queues) = self.node.survey().list(self.namespace.id, 10).await;
        assert_eq!(count, queues.len());
        queues.iter().map(|queue| queue.name.to_string()).collect()
    }

    /// Lets matching unload all queues that nobody uses.
    async fn unload_idle_queues(&self) {
        self.clock.advance(6 * MINUTE);
        for _ in 0..20 {
            self.clock.advance(Duration::from_secs(5));
            self.poll_briefly("other", None).await;
        }
    }
}

#[tokio::test]
async fn the_last_worker_of_an_unloaded_queue_is_remembered_for_a_day() {
    let env = TestEnv::new().await;
    let connection = ClientConnection::default();
    env.poll_briefly("q", Some(connection.clone())).await;
    env.unload_idle_queues().await;
    // A busy worker does not poll.
    assert!(env.presence("q").has_worker());
    let left_at = env.node.clock.now().0;
    connection.end().set(left_at);
    let last = env.presence("q").last_worker.unwrap();
    assert_eq!(last.left, Some((left_at, Departure::LostConnection)));
    assert_eq!(env.listed().await, ["q", "other"]);
    // A task comes.
    env.start("w").await;
    let presence = env.presence("q");
    assert_eq!((presence.stats.backlog_count, presence.abandoned_ns()), (1, Some(left_at)));
    let of_version =
        env.node.survey().presence_of_version(env.namespace.id, "q", QueueKind::Workflow, None);
    assert_eq!(of_version, presence);
    env.clock.advance(25 * 60 * MINUTE);
    assert_eq!(env.presence("q").last_worker, None);
}

#[tokio::test]
async fn a_sticky_queue_is_not_listed_while_it_is_unloaded() {
    let env = TestEnv::new().await;
    for number in 0..20 {
        let poll = Poll { until: Instant::now(), sticky: true, ..env.poll(&format!("s{number}")) };
        env.node.poll_workflow_task(&env.namespace, poll).await.unwrap();
    }
    for _ in 0..20 {
        env.clock.advance(6 * MINUTE);
        env.poll_briefly("other", None).await;
        assert_eq!(env.listed().await, ["other"]);
    }
}

#[tokio::test]
async fn queues_whose_workers_have_left_do_not_hide_those_that_have_one() {
    let env = TestEnv::new().await;
    for number in 0..20 {
        let name = format!("q{number}");
        env.poll_briefly(&name, None).await;
        if number != 7 {
            env.node.matching.worker_left(env.namespace.id, &name, &QueueKind::ALL, "worker", "");
        }
    }
    let polled = env.node.survey().polled(env.namespace.id, 1).await;
    assert_eq!(Vec::from_iter(polled.iter().map(|queue| &*queue.name)), ["q7"]);
}
