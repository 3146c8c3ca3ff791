//! Activity tasks that a shard offers before their commit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::execution::token;
use engine::workflows::workflow::input::{Input, WorkflowTaskCompleted};
use store::Store as _;
use test_stores::FaultyStore;

use super::env::{TestEnv, request, schedule_activity};

#[tokio::test]
async fn a_waiting_worker_starts_an_activity_in_the_commit_that_schedules_it() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::over(store.clone()).await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    let (before, has_task) = (store.stats(), AtomicBool::new(false));
    store.stalled.send_replace(true);
    let poll = async {
        env.activity_task().await;
        has_task.store(true, Ordering::SeqCst);
    };
    let disk = async {
        env.until(async || store.writes_stalled.load(Ordering::SeqCst) == 2).await;
        assert!(!has_task.load(Ordering::SeqCst), "the attempt is not durable yet");
        store.stalled.send_replace(false);
    };
    tokio::join!(biased; poll, env.complete(&task, vec![schedule_activity("a")]), disk);
    assert_eq!(store.stats().batches - before.batches, 1);
}

#[tokio::test]
async fn no_worker_gets_an_activity_whose_commit_has_failed() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::over(store.clone()).await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    store.fail_next(1);
    let completed = WorkflowTaskCompleted {
        worker_started: None,
        token: token::workflow_task(&task.task_token).unwrap(),
        request: request(vec![schedule_activity("lost")]),
        nexus_endpoints: Default::default(),
    };
    let input = Input::WorkflowTaskCompleted(Box::new(completed));
    let (polled, completed) = tokio::join!(
        biased;
        env.node.poll_activity_task(&env.namespace, env.poll("q")),
        env.node.shards.step(&env.namespace, task.workflow_id, Some(task.run_id), input),
    );
    assert!(polled.is_err() && completed.is_err());
    env.work(vec![schedule_activity("kept")]).await;
    assert_eq!(env.activity_task().await.activity_id, "kept");
}
