//! Statistics: what is counted, written and deleted, with several servers over one store.

use std::sync::Arc;
use std::time::Duration;

use engine::execution::Observation;
use engine::explain::statistics::shown;
use engine::explain::work_type::Category;
use engine::values::time::Timestamp;

use super::env::{TestEnv, complete_workflow};

const DAY: Duration = Duration::from_secs(24 * 3600);

impl TestEnv {
    async fn write_statistics(&self) {
        self.node.statistics.write(self.store.as_ref()).await.unwrap();
    }

    /// How many workflows have started and completed in each point.
    async fn points(&self) -> Vec<(i64, i64)> {
        let store = self.store.as_ref();
        let all = self.node.statistics.read(store, None, self.namespace.id, Timestamp::MIN);
        let now = self.node.clock.now();
        let shown = shown(all.await.unwrap(), Vec::new(), Timestamp::MIN, now);
        shown.points.iter().map(|point| (point.started_count, point.completed_count)).collect()
    }

    fn complete_job(&self, queue: &str) {
        let ended = Observation::JobEnded { queue: queue.into(), has_failed: false, took: None };
        self.node.statistics.observe(self.namespace.id, &ended);
    }

    /// How many jobs have completed in a week, and whether some may be missing.
    async fn trend(&self, queue: &str) -> (i64, bool) {
        let (store, queue) = (self.store.as_ref(), Category::JobQueue.named(queue));
        let trend = self.node.statistics.trend(store, None, self.namespace.id, &queue, 7 * DAY);
        let trend = trend.await.unwrap();
        (trend.total.unwrap().completed_count, trend.is_incomplete)
    }

    async fn entries(&self) -> usize {
        let hours = self.store.meta_scan("statistics/").await.unwrap();
        hours.len() + self.store.meta_scan("trends/").await.unwrap().len()
    }
}

#[tokio::test]
async fn statistics_of_several_servers_add_up() {
    let env = TestEnv::new().await;
    env.start("w").await;
    env.work(vec![complete_workflow()]).await;
    assert_eq!(env.points().await, [(1, 1)]);
    assert_eq!(env.entries().await, 0);
    env.write_statistics().await;
    // Nothing has happened since.
    env.write_statistics().await;
    assert_eq!(env.points().await, [(1, 1)]);
    assert_eq!(env.entries().await, 2);
    let next = env.again(Arc::clone(&env.store)).await;
    next.start("v").await;
    assert_eq!(next.points().await, [(2, 1)]);
    next.write_statistics().await;
    assert_eq!(env.points().await, [(2, 1)]);
    next.clock.advance(DAY);
    next.start("u").await;
    next.write_statistics().await;
    assert_eq!(next.points().await, [(2, 1), (1, 0)]);
}

#[tokio::test]
async fn old_statistics_are_deleted() {
    let env = TestEnv::new().await;
    env.start("w").await;
    env.complete_job("mail");
    env.write_statistics().await;
    env.clock.advance(10 * DAY);
    env.start("v").await;
    env.write_statistics().await;
    assert_eq!(env.entries().await, 1);
    assert_eq!(env.points().await, [(1, 0)]);
    env.node.statistics.remove_namespace(env.store.as_ref(), env.namespace.id).await.unwrap();
    assert_eq!(env.entries().await, 0);
}

#[tokio::test]
async fn a_trend_counts_each_job_once_across_restarts_and_days() {
    let env = TestEnv::new().await;
    env.complete_job("mail");
    env.write_statistics().await;
    env.complete_job("mail");
    assert_eq!(env.trend("mail").await, (2, false));
    env.write_statistics().await;
    let next = env.again(Arc::clone(&env.store)).await;
    next.clock.advance(2 * DAY);
    next.complete_job("mail");
    next.complete_job("mail/other");
    next.write_statistics().await;
    assert_eq!(next.trend("mail").await, (3, false));
}

#[tokio::test]
async fn only_a_trend_that_found_no_room_is_incomplete() {
    let env = TestEnv::new().await;
    (0..1000).for_each(|number| env.complete_job(&format!("queue-{number}")));
    env.complete_job("queue-0");
    assert_eq!(env.trend("queue-0").await, (2, false));
    assert_eq!(env.trend("queue-999").await, (0, true));
}
