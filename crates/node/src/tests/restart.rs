//! What survives a restart of the node.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::FutureExt as _;
use proto::temporal::api::enums::v1::EventType;
use test_stores::Folder;
use tokio::time::Instant;

use super::env::{TIMEOUT, TestEnv, complete_workflow, schedule_activity, start_timer};
use crate::matching::QueueKind;
use crate::shard::CallError;

#[tokio::test]
async fn a_node_that_stops_begins_nothing_more() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    env.start("order-1").await;
    env.work(vec![start_timer("t", Duration::from_secs(30))]).await;
    let before = env.store.check().await.unwrap();
    // The shards look at the clock when they are told to stop.
    env.clock.advance(Duration::from_secs(31));
    env.node.stop().await;
    assert_eq!(folder.store().check().await.unwrap(), before);
}

#[tokio::test]
async fn a_workflow_goes_on_after_a_restart() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let run_id = env.start("order-1").await;
    let task = env.workflow_task().await;
    env.complete(&task, vec![schedule_activity("a")]).await;
    env.start("order-2").await;
    // A workflow task that was picked up and not completed is offered again.
    let lost = env.workflow_task().await;
    assert_eq!(&*lost.workflow_id, "order-2");
    env.node.stop().await;

    let env = env.again(folder.store()).await;
    let task = env.workflow_task().await;
    assert_eq!(&*task.workflow_id, "order-2");
    let activity = env.activity_task().await;
    env.complete_activity(&activity).await;
    env.work(vec![complete_workflow()]).await;
    assert_eq!(env.closed("order-1", run_id).await, Some(EventType::WorkflowExecutionCompleted));
    let check = env.store.check().await.unwrap();
    assert_eq!((check.executions, check.orphans, check.gaps, check.doubles), (2, 0, 0, 0));
}

#[tokio::test]
async fn timers_that_came_due_while_the_node_was_down_fire() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    for i in 0..50 {
        env.start(&format!("order-{i}")).await;
        env.work(vec![start_timer("t", Duration::from_secs(60 + i))]).await;
    }
    env.node.stop().await;
    env.clock.advance(Duration::from_secs(200));
    let env = env.again(folder.store()).await;
    let mut fired = BTreeSet::new();
    for _ in 0..50 {
        fired.insert(env.workflow_task().await.workflow_id);
    }
    assert_eq!(fired.len(), 50);
}

#[tokio::test]
async fn a_stopped_node_refuses() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let poll = env.poll("empty");
    let (polled, ()) = tokio::join!(env.node.poll_workflow_task(&env.namespace, poll), async {
        tokio::task::yield_now().await;
        env.node.stop().await;
    });
    assert!(polled.unwrap().is_none());
    let error = env.signal("order-1", "late").await.unwrap_err();
    assert!(matches!(error, CallError::Unavailable(_)), "{error}");
}

#[tokio::test]
async fn after_a_restart_the_oldest_task_of_all_shards_is_next() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let ids: Vec<String> = (0..200).map(|number| format!("order-{number}")).collect();
    for id in &ids {
        env.start(id).await;
        env.clock.advance(Duration::from_millis(1));
    }
    env.node.stop().await;

    let env = env.again(folder.store()).await;
    // Poll at once, before the node has read most of the old tasks from the store.
    let mut first = Box::pin(env.workflow_task());
    assert!((&mut first).now_or_never().is_none());
    env.start("new").await;
    let mut taken = vec![first.await.workflow_id];
    for _ in &ids {
        taken.push(env.workflow_task().await.workflow_id);
    }
    let expected = ids.iter().map(String::as_str).chain(["new"]);
    assert!(taken.iter().map(|id| &**id).eq(expected), "{taken:?}");
}

#[tokio::test]
async fn a_slow_rate_limit_holds_over_a_restart() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    let activities = ["a", "b"].map(schedule_activity);
    env.complete(&task, activities.into()).await;
    let take = async |env: &TestEnv| {
        let mut poll = env.poll("q");
        poll.max_tasks_per_second = Some(0.1);
        poll.until = Instant::now();
        let polled = env.node.poll_activity_task(&env.namespace, poll).await;
        polled.unwrap().map(|task| task.activity_id)
    };
    assert_eq!(take(&env).await.as_deref(), Some("a"));
    env.node.stop().await;

    let env = env.again(folder.store()).await;
    env.until(|| async {
        let queues = &env.node.matching;
        let described = queues.describe(env.namespace.id, "q", QueueKind::Activity).await;
        described.stats.backlog_count == 1
    })
    .await;
    env.until(|| async { !env.node.matching.is_recovering() }).await;
    assert_eq!(take(&env).await, None);
    env.clock.advance(Duration::from_secs(10));
    assert_eq!(take(&env).await.as_deref(), Some("b"));
}

#[tokio::test]
async fn a_run_that_keeps_failing_is_left_alone_after_a_restart() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let poll = async |env: &TestEnv, identity: &str, until: Instant| {
        let mut poll = env.poll("q");
        poll.identity = identity.to_owned();
        poll.until = until;
        let polled = env.node.poll_workflow_task(&env.namespace, poll).await;
        polled.unwrap()
    };
    env.start("broken").await;
    // Each failure makes the pause longer. Only workers that came later get the task before the pause ends.
    for worker in ["a", "b", "c", "d", "e", "f"] {
        let task = poll(&env, worker, Instant::now() + TIMEOUT).await;
        env.fail(&task.unwrap()).await;
        env.clock.advance(Duration::from_millis(1));
    }
    assert!(poll(&env, "f", Instant::now()).await.is_none());
    env.node.stop().await;

    let env = env.again(folder.store()).await;
    env.until(|| async { !env.node.matching.is_recovering() }).await;
    assert!(poll(&env, "f", Instant::now()).await.is_none());
    let mended = poll(&env, "mended", Instant::now()).await.unwrap();
    env.complete(&mended, vec![complete_workflow()]).await;
}

#[tokio::test]
async fn task_ids_grow_over_all_lives() {
    let folder = Folder::create();
    let mut env = TestEnv::over(folder.store()).await;
    env.start("order-1").await;
    for life in ["first", "second", "third"] {
        env.signal("order-1", life).await.unwrap();
        env.node.stop().await;
        env = env.again(folder.store()).await;
    }
    let history = env.history_of("order-1", None).await;
    assert!(history.is_sorted_by(|a, b| a.task_id < b.task_id) && history.len() > 3, "{history:?}");
}
