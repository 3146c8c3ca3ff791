//! Statistics: what is counted, written and deleted, with several servers over one store.

use std::sync::Arc;
use std::time::Duration;

use engine::explain::statistics::shown;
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

    async fn entries(&self) -> usize {
        self.store.meta_scan("statistics/").await.unwrap().len()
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
    assert_eq!(env.entries().await, 1);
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
    env.write_statistics().await;
    env.clock.advance(10 * DAY);
    env.start("v").await;
    env.write_statistics().await;
    assert_eq!(env.entries().await, 1);
    assert_eq!(env.points().await, [(1, 0)]);
    env.node.statistics.remove_namespace(env.store.as_ref(), env.namespace.id).await.unwrap();
    assert_eq!(env.entries().await, 0);
}
