//! Workflows from start to end.

use std::sync::atomic::Ordering;
use std::time::Duration;

use proto::temporal::api::enums::v1::{EventType, ParentClosePolicy};

use super::env::{TestEnv, complete_workflow, schedule_activity, start_child, start_timer};
use crate::PolledKind;
use crate::matching::QueueKind;

#[tokio::test]
async fn a_workflow_with_one_activity() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    let task = env.workflow_task().await;
    assert_eq!(task.run_id, run_id);
    let reply = env.complete(&task, vec![schedule_activity("a")]).await;
    assert!(!reply.workflow_task_follows);
    let activity = env.activity_task().await;
    assert_eq!(activity.activity_id, "a");
    env.complete_activity(&activity).await;
    env.work(vec![complete_workflow()]).await;
    assert_eq!(env.closed("order-1", run_id).await, Some(EventType::WorkflowExecutionCompleted));
    let events = env.events("order-1", None).await;
    use EventType as E;
    assert_eq!(
        events,
        [
            E::WorkflowExecutionStarted,
            E::WorkflowTaskScheduled,
            E::WorkflowTaskStarted,
            E::WorkflowTaskCompleted,
            E::ActivityTaskScheduled,
            E::ActivityTaskStarted,
            E::ActivityTaskCompleted,
            E::WorkflowTaskScheduled,
            E::WorkflowTaskStarted,
            E::WorkflowTaskCompleted,
            E::WorkflowExecutionCompleted,
        ]
    );
}

#[tokio::test]
async fn the_same_on_a_node_without_a_cache() {
    let env = TestEnv::forgetful().await;
    let run_id = env.start("order-1").await;
    env.work(vec![schedule_activity("a")]).await;
    let activity = env.activity_task().await;
    env.complete_activity(&activity).await;
    env.work(vec![complete_workflow()]).await;
    assert_eq!(env.closed("order-1", run_id).await, Some(EventType::WorkflowExecutionCompleted));
    assert_eq!(env.events("order-1", None).await.len(), 11);
    assert!(env.node.shards.counters().loads.load(Ordering::Relaxed) > 0);
}

#[tokio::test]
async fn a_timer_fires_though_its_run_left_memory() {
    let env = TestEnv::forgetful().await;
    let run_id = env.start("order-1").await;
    env.work(vec![start_timer("t", Duration::from_secs(30))]).await;
    env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
    env.pass(Duration::from_secs(31));
    let task = env.workflow_task().await;
    assert_eq!(task.run_id, run_id);
    assert!(env.events("order-1", None).await.contains(&EventType::TimerFired));
}

#[tokio::test]
async fn a_timer_waits_until_its_namespace_is_known() {
    for env in [TestEnv::new().await, TestEnv::forgetful().await] {
        let run_id = env.start("order-1").await;
        env.work(vec![start_timer("t", Duration::from_secs(30))]).await;
        env.namespaces.set_known(false);
        env.clock.advance(Duration::from_secs(31));
        env.until(|| async { env.namespaces.missed.load(Ordering::SeqCst) > 0 }).await;
        env.namespaces.set_known(true);
        env.pass(Duration::from_secs(2));
        let task = env.workflow_task().await;
        assert_eq!(task.run_id, run_id);
    }
}

#[tokio::test]
async fn a_message_waits_until_its_namespace_is_known() {
    let env = TestEnv::new().await;
    env.start("parent").await;
    let task = env.workflow_task().await;
    env.namespaces.set_known(false);
    env.complete(&task, vec![start_child("child", ParentClosePolicy::Terminate)]).await;
    env.until(|| async { env.namespaces.missed.load(Ordering::SeqCst) > 0 }).await;
    env.namespaces.set_known(true);
    env.until(|| async {
        env.clock.advance(Duration::from_secs(1));
        env.node.shards.read(&env.namespace, "child", None, |_| ()).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn a_child_on_another_shard_reports_to_its_parent() {
    let env = TestEnv::new().await;
    let parent = env.start("parent").await;
    let task = env.workflow_task().await;
    let children = ["child-1", "child-2", "child-3"];
    let commands = children.map(|id| start_child(id, ParentClosePolicy::Terminate));
    env.complete(&task, commands.into()).await;
    let mut closed = 0;
    while closed < children.len() {
        let task = env.workflow_task().await;
        let PolledKind::WorkflowTask { task: started, .. } = &task.kind else { panic!("a query") };
        if started.workflow_type == "child" {
            env.complete(&task, vec![complete_workflow()]).await;
            closed += 1;
        } else {
            env.complete(&task, vec![]).await;
        }
    }
    env.until(|| async {
        let events = env.events("parent", Some(parent)).await;
        let done =
            events.iter().filter(|e| **e == EventType::ChildWorkflowExecutionCompleted).count();
        if done < children.len() {
            env.work(vec![]).await;
        }
        done == children.len()
    })
    .await;
    let no_messages = env.node.shards.read(&env.namespace, "parent", None, |s| s.outbox.is_empty());
    assert!(no_messages.await.unwrap());
}

#[tokio::test]
async fn tasks_of_a_run_that_left_memory_are_not_offered_twice() {
    let env = TestEnv::forgetful().await;
    for i in 0..20 {
        env.start(&format!("order-{i}")).await;
    }
    env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
    for i in 0..20 {
        env.signal(&format!("order-{i}"), "go").await.unwrap();
    }
    let described = env.node.matching.describe(env.namespace.id, "q", QueueKind::Workflow).await;
    assert_eq!(described.stats.backlog_count, 20);
}

#[tokio::test]
async fn an_activity_is_retried_though_its_run_left_memory() {
    let env = TestEnv::forgetful().await;
    env.start("order-1").await;
    env.work(vec![schedule_activity("a")]).await;
    let activity = env.activity_task().await;
    env.fail_activity(&activity).await;
    env.until(|| async { env.node.shards.counters().cached_executions() == 0 }).await;
    env.clock.advance(Duration::from_secs(2));
    for other in ["a", "b", "c", "d"] {
        drop(env.signal(other, "hello").await);
    }
    assert_eq!(env.activity_task().await.attempt, 2);
}
