//! What waits in memory for workers: no client can use up the room of others, and nothing stays there for ever.

use std::sync::atomic::Ordering;

use engine::execution::UpdateStage;
use engine::values::rejection::Rejection;
use engine::workflows::workflow::{Input, UpdateWorkflow};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::update::v1::{Meta, Request};
use proto::temporal::api::workflowservice::v1::SignalWorkflowExecutionRequest;

use super::env::{RETENTION, TestEnv, complete_workflow, schedule_activity_with};
use crate::shard::{CallError, FollowedUpdate};
use crate::{PolledKind, PolledWorkflowTask};

async fn update(env: &TestEnv) -> FollowedUpdate {
    let update = UpdateWorkflow {
        first_execution_run_id: String::new(),
        request: Request {
            meta: Some(Meta { update_id: "u".to_owned(), ..Default::default() }),
            ..Default::default()
        },
        of_chain: true,
    };
    let shards = &env.node.shards;
    let followed = shards.update(&env.namespace, "order-1", None, update).await;
    followed.unwrap()
}

fn updates_of(task: &PolledWorkflowTask) -> usize {
    match &task.kind {
        PolledKind::WorkflowTask { task, .. } => task.messages.len(),
        PolledKind::Query { .. } => 0,
    }
}

#[tokio::test]
async fn an_update_whose_caller_has_disconnected_leaves_memory() {
    let env = TestEnv::forgetful().await;
    env.start("order-1").await;
    // In the first round, the workflow's first task carries the update. In the second, a task exists only for the
    // update.
    for _ in 0..2 {
        let followed = update(&env).await;
        assert_eq!(followed.stage, UpdateStage::Admitted);
        drop(followed);
        env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
        let followed = update(&env).await;
        let task = env.workflow_task().await;
        assert_eq!(updates_of(&task), 1);
        env.complete(&task, Vec::new()).await;
        drop(followed);
    }
}

async fn signal(env: &TestEnv, workflow_id: &str) -> Result<(), CallError> {
    let payload = Payload { data: vec![0; 100 << 10].into(), ..Default::default() };
    let request = SignalWorkflowExecutionRequest {
        signal_name: "large".to_owned(),
        input: Some(Payloads { payloads: vec![payload] }),
        ..Default::default()
    };
    let input = Input::Signal(Box::new(request));
    let shards = &env.node.shards;
    let stepped = shards.step(&env.namespace, workflow_id, None, input).await;
    stepped.map(drop)
}

#[tokio::test]
async fn signals_that_wait_for_a_worker_have_a_limit() {
    let env = TestEnv::with_cache(1 << 20).await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    let mut taken = 0;
    let refused = loop {
        match signal(&env, "order-1").await {
            Ok(()) => taken += 1,
            Err(error) => break error,
        }
        assert!(taken < 20, "there is no limit");
    };
    assert!(matches!(refused, CallError::Rejected(Rejection::ConcurrentLimit(_))));
    // This workflow has no task in progress, so its signals go into the history at once.
    env.start("order-2").await;
    signal(&env, "order-2").await.unwrap();
    // The worker has answered, so no signal waits any more.
    env.fail(&task).await;
    signal(&env, "order-1").await.unwrap();
    env.workflow_task().await;
    signal(&env, "order-2").await.unwrap();
}

#[tokio::test]
async fn workers_keep_only_so_many_large_runs_in_memory() {
    let env = TestEnv::with_cache(0).await;
    let payload = Payload { data: vec![0; 1 << 20].into(), ..Default::default() };
    let large = Payloads { payloads: vec![payload] };
    let poll = async || {
        let polled = env.node.poll_workflow_task(&env.namespace, env.poll("q")).await;
        polled.map(Option::unwrap)
    };
    // Tasks that workers have taken, but not answered.
    let mut held = Vec::new();
    let refused = loop {
        assert!(held.len() < 20, "there is no limit");
        let workflow_id = format!("order-{}", held.len());
        env.start(&workflow_id).await;
        let task = match poll().await {
            Ok(task) => task,
            Err(error) => break error,
        };
        env.complete(&task, vec![schedule_activity_with("a", large.clone())]).await;
        env.signal(&workflow_id, "go on").await.unwrap();
        held.push(poll().await.unwrap());
    };
    assert!(matches!(refused, CallError::Unavailable(_)), "{refused}");
    for task in held {
        env.complete(&task, vec![complete_workflow()]).await;
    }
    env.workflow_task().await;
}

#[tokio::test]
async fn closed_runs_leave_a_cache_that_has_room_and_still_expire() {
    let env = TestEnv::new().await;
    let mut runs = Vec::new();
    let ids = (1..).map(|number| format!("order-{number}"));
    for id in ids.filter(|id| env.shard_of(id) == env.shard_of("order-1")).take(20) {
        runs.push(env.start(&id).await);
        env.work(vec![complete_workflow()]).await;
    }
    env.until(|| async { env.node.shards.counters().cached_executions() < 10 }).await;
    assert_eq!(env.events("order-1", Some(runs[0])).await.len(), 5);
    env.pass(RETENTION);
    env.until(|| async { env.node.shards.counters().deletions.load(Ordering::Relaxed) == 20 })
        .await;
}
