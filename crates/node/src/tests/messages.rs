//! Messages between executions whose receivers cannot take them yet. The sender goes on meanwhile.

use std::time::Duration;

use proto::temporal::api::enums::v1::ParentClosePolicy;
use tokio::time::Instant;

use super::env::{TestEnv, schedule_activity, start_child, start_timer, sticky};
use crate::matching::Poll;

const SECOND: Duration = Duration::from_secs(1);

/// Starts a workflow whose child cannot be started, because the child's shard is not here.
async fn start_parent(env: &TestEnv) {
    assert_ne!(env.shard_of("parent"), env.shard_of("child"));
    env.start("parent").await;
    env.node.shards.close_shard(env.shard_of("child")).await;
}

#[tokio::test]
async fn a_message_that_keeps_failing_does_not_keep_a_task_on_a_sticky_queue() {
    let env = TestEnv::new().await;
    start_parent(&env).await;
    let task = env.workflow_task().await;
    let commands = vec![start_child("child", ParentClosePolicy::Terminate)];
    env.complete_with(&task, sticky(commands, "sticky-1", 10 * SECOND)).await;
    // The worker polls its sticky queue once more, and dies.
    let last = Poll { until: Instant::now(), ..env.poll("sticky-1") };
    assert!(env.node.poll_workflow_task(&env.namespace, last).await.unwrap().is_none());
    env.signal("parent", "go").await.unwrap();
    for _ in 0..20 {
        env.pass(SECOND);
        // The shard does what is due between its first answer and its second.
        for _ in 0..2 {
            env.node.shards.read(&env.namespace, "parent", None, |_| ()).await.unwrap();
        }
    }
    assert_eq!(&*env.workflow_task().await.workflow_id, "parent");
}

#[tokio::test]
async fn a_message_that_is_sent_again_takes_no_activity_from_its_run() {
    let env = TestEnv::new().await;
    // More deadlines than fire in one round come before that of the activity. They have moved, so there is still room for
    // messages in that round.
    let others = (0..).map(|number| format!("other-{number}"));
    let beside = others.filter(|id| env.shard_of(id) == env.shard_of("parent"));
    for id in beside.take(20) {
        env.start(&id).await;
        env.work(vec![start_timer("t", 3600 * SECOND)]).await;
    }
    env.clock.advance(SECOND);
    start_parent(&env).await;
    let child = start_child("child", ParentClosePolicy::Terminate);
    env.work(vec![schedule_activity("a"), child]).await;
    let activity = env.activity_task().await;
    env.clock.advance(Duration::from_millis(8500));
    env.fail_activity(&activity).await;
    env.pass(3 * SECOND);
    assert_eq!(env.activity_task().await.attempt, 2);
}
