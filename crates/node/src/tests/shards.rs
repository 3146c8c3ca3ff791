//! Shards that open and close while the node runs, and shards that another server takes.

use std::time::Duration;

use engine::workflows::workflow::UpdateWorkflow;
use proto::temporal::api::enums::v1::{
    EventType, ParentClosePolicy, UpdateWorkflowExecutionLifecycleStage as Stage,
};
use proto::temporal::api::update::v1::{Meta, Request};
use proto::temporal::api::workflowservice::v1::RespondWorkflowTaskCompletedRequest;
use tokio::time::Instant;

use super::env::{TIMEOUT, TestEnv, request, start_child, start_timer};
use crate::matching::QueueKind;
use crate::shard::{CallError, SHARD_COUNT, ShardFault, When};
use crate::{Fault, UpdateWait};

fn not_here<T: std::fmt::Debug>(result: Result<T, CallError>) {
    assert!(matches!(result, Err(CallError::ShardNotHere(_))), "{result:?}");
}

#[tokio::test]
async fn a_shard_can_be_closed_and_opened_again() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    env.work(vec![start_timer("t", Duration::from_secs(30))]).await;
    for shard in 0..SHARD_COUNT {
        env.node.shards.close_shard(shard).await;
    }
    not_here(env.signal("order-1", "hello").await);
    assert_eq!(env.node.vital.ended(), None);
    assert_eq!(env.node.ready().await, Err(Fault::Shard(ShardFault::NoneHere)));
    assert_eq!(env.node.alive(), Ok(()));
    env.clock.advance(Duration::from_secs(31));
    for shard in 0..SHARD_COUNT {
        env.node.shards.open_shards(&[shard]);
    }
    // The timer has fired.
    assert_eq!(&*env.workflow_task().await.workflow_id, "order-1");
    assert_eq!(env.node.ready().await, Ok(()));
}

#[tokio::test]
async fn a_shard_that_was_taken_is_given_up() {
    let env = TestEnv::new().await;
    let (lost, kept) = ("order-1", "order-2");
    assert_ne!(env.shard_of(lost), env.shard_of(kept));
    env.start(lost).await;
    env.store.open_epoch(env.shard_of(lost), None).await.unwrap();
    for _ in 0..2 {
        not_here(env.signal(lost, "hello").await);
    }
    // The server goes on with its other shards, and workers get no task of the lost one.
    let described = env.node.matching.describe(env.namespace.id, "q", QueueKind::Workflow).await;
    assert_eq!(described.stats.backlog_count, 0);
    env.start(kept).await;
    assert_eq!(&*env.workflow_task().await.workflow_id, kept);
    assert_eq!(env.node.vital.ended(), None);
    assert_eq!(env.node.ready().await, Ok(()));
    // The shard can be opened again, but this does not happen by itself.
    env.node.shards.open_shards(&[env.shard_of(lost)]);
    env.signal(lost, "hello").await.unwrap();
    assert_eq!(&*env.workflow_task().await.workflow_id, lost);
}

#[tokio::test]
async fn a_server_that_has_lost_all_shards_is_not_ready() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let other = env.again(env.store.clone()).await;
    assert_eq!(&*other.workflow_task().await.workflow_id, "order-1");
    // A shard notices at its next write that it was taken.
    let mut ids = (0..).map(|number| format!("late-{number}"));
    env.until(|| {
        let id = ids.next().unwrap();
        let env = &env;
        async move {
            not_here(env.try_start(&id).await);
            env.node.ready().await.is_err()
        }
    })
    .await;
    assert_eq!(env.node.ready().await, Err(Fault::Shard(ShardFault::NoneHere)));
    assert_eq!(other.node.ready().await, Ok(()));
    other.signal("order-1", "hello").await.unwrap();
}

#[tokio::test]
async fn long_polls_end_empty_when_their_shard_closes() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    let until = Instant::now() + TIMEOUT;
    let shards = &env.node.shards;
    let poll =
        shards.read_when(&env.namespace, "order-1", Some(run_id), When::Closed, until, |_| ());
    let (seen, ()) = tokio::join!(poll, shards.close_shard(env.shard_of("order-1")));
    assert_eq!(seen.unwrap(), None);
    assert!(Instant::now() < until);
}

#[tokio::test]
async fn the_caller_of_an_update_hears_its_stage_when_the_shard_closes() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let meta = Some(Meta { update_id: "u".to_owned(), ..Default::default() });
    let request = Request { meta, ..Default::default() };
    let update = UpdateWorkflow { first_execution_run_id: String::new(), request, of_chain: true };
    let wait =
        UpdateWait { stage: Stage::Completed, until: Instant::now() + TIMEOUT, deadline: None };
    let updating = env.node.update(&env.namespace, "order-1", None, update, wait);
    let (updated, ()) = tokio::join!(biased; updating, async {
        env.workflow_task().await;
        env.node.shards.close_shard(env.shard_of("order-1")).await
    });
    assert_eq!(updated.unwrap().stage, Stage::Admitted);
    assert!(Instant::now() < wait.until);
}

#[tokio::test]
async fn a_shard_that_drains_gives_no_task_with_the_answer_to_another() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    env.signal("order-1", "hello").await.unwrap();
    let request =
        RespondWorkflowTaskCompletedRequest { return_new_workflow_task: true, ..request(vec![]) };
    tokio::join!(biased; env.node.shards.drain_shard(env.shard_of("order-1")), env.complete_with(&task, request));
    let last = env.events("order-1", None).await.pop();
    assert_eq!(last, Some(EventType::WorkflowTaskScheduled));
}

#[tokio::test]
async fn a_message_to_a_closed_shard_is_sent_again() {
    let env = TestEnv::new().await;
    assert_ne!(env.shard_of("parent"), env.shard_of("child"));
    env.start("parent").await;
    env.node.shards.close_shard(env.shard_of("child")).await;
    env.work(vec![start_child("child", ParentClosePolicy::Terminate)]).await;
    env.node.shards.open_shards(&[env.shard_of("child")]);
    env.until(|| async {
        env.clock.advance(Duration::from_secs(1));
        env.node.shards.read(&env.namespace, "child", None, |_| ()).await.is_ok()
    })
    .await;
}
