//! Closed runs expire in groups, unread, and never too early.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use base::sync::lock;
use bytes::Bytes;
use engine::workflows::workflow::StartInput;
use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::command::v1::{Command, FailWorkflowExecutionCommandAttributes};
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::{CommandType, EventType, ParentClosePolicy};
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;
use store::packs::{Cut, Pack, PackState};
use test_stores::FaultyStore;
use uuid::Uuid;

use super::env::{RETENTION, TestEnv, complete_workflow, queue, start_child};
use crate::registry::namespaces::FAILURE_RETENTION;
use crate::shard::slot_of;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

/// A node that has closed runs `order-0` and so on, and none of them in memory.
async fn with_closed(count: u64) -> (Arc<FaultyStore>, TestEnv) {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::forgetful_over(store.clone()).await;
    for number in 0..count {
        finish(&env, &format!("order-{number}")).await;
    }
    (store, env)
}

async fn finish(env: &TestEnv, workflow_id: &str) {
    env.start(workflow_id).await;
    env.work(vec![complete_workflow()]).await;
    forget(env).await;
}

async fn forget(env: &TestEnv) {
    settle(env).await;
    assert_eq!(env.node.shards.counters().cached_executions(), 0);
}

/// Asserts how many runs are stored when the node has done all that it can.
async fn assert_stored(env: &TestEnv, count: u64) {
    settle(env).await;
    assert_eq!(env.store.check().await.unwrap().executions, count);
}

/// Lets many rounds pass. The tests pause the runtime's time, so this takes none.
async fn settle(env: &TestEnv) {
    env.node.shards.clock_jumped();
    tokio::time::sleep(3 * SECOND).await;
}

fn loads(env: &TestEnv) -> u64 {
    env.node.shards.counters().cache_misses.load(SeqCst)
}

#[tokio::test(start_paused = true)]
async fn runs_expire_in_groups_without_a_load() {
    const RUNS: u64 = 300;
    let (store, env) = with_closed(RUNS).await;
    env.pass(RETENTION - SECOND);
    assert_stored(&env, RUNS).await;
    let before = (loads(&env), store.expiry_reads.load(SeqCst));
    env.pass(SECOND);
    assert_stored(&env, 0).await;
    // Three pages.
    assert_eq!((loads(&env), store.expiry_reads.load(SeqCst)), (before.0, before.1 + 3));
    env.pass(10 * RETENTION);
    settle(&env).await;
    assert_eq!(store.expiry_reads.load(SeqCst), before.1 + 3, "an idle node reads nothing");
}

#[tokio::test(start_paused = true)]
async fn a_start_loads_no_run_of_a_backlog() {
    let (store, env) = with_closed(300).await;
    env.node.shards.stop().await;
    env.clock.advance(2 * RETENTION);
    let env = env.again(store).await;
    assert_stored(&env, 0).await;
    assert_eq!(loads(&env), 0);
}

#[tokio::test(start_paused = true)]
async fn a_changed_retention_reaches_closed_runs() {
    let (_, env) = with_closed(3).await;
    env.pass(2 * HOUR);
    finish(&env, "later").await;
    let before = loads(&env);
    assert_eq!(env.node.shards.count_expired(env.namespace.id, HOUR).await, Ok(3));
    env.namespaces.keep_for(HOUR);
    assert_stored(&env, 1).await;
    env.namespaces.keep_for(3 * RETENTION);
    env.pass(3 * RETENTION - SECOND);
    assert_stored(&env, 1).await;
    env.pass(SECOND);
    assert_stored(&env, 0).await;
    assert_eq!(loads(&env), before);
}

#[tokio::test(start_paused = true)]
async fn a_short_retention_needs_no_load_either() {
    let (_, mut env) = with_closed(0).await;
    env.namespaces.keep_for(SECOND);
    Arc::make_mut(&mut env.namespace).retention = SECOND;
    finish(&env, "order").await;
    let before = loads(&env);
    env.pass(SECOND);
    assert_stored(&env, 0).await;
    assert_eq!(loads(&env), before);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_not_heard_of_a_longer_retention_deletes_nothing() {
    let (_, env) = with_closed(3).await;
    *lock(&env.namespaces.unheard) = Some(2 * RETENTION);
    env.pass(RETENTION);
    assert_stored(&env, 3).await;
    env.pass(RETENTION);
    assert_stored(&env, 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_doubt_holds_only_the_runs_from_before_the_jump() {
    let (store, env) = with_closed(200).await;
    env.namespaces.keep_for(10 * SECOND);
    env.clock.set_ahead(HOUR);
    env.pass(SECOND);
    finish(&env, "later").await;
    env.pass(10 * SECOND);
    assert_stored(&env, 200).await;
    let reads = store.expiry_reads.load(SeqCst);
    env.pass(HOUR / 2);
    assert_stored(&env, 200).await;
    assert_eq!(store.expiry_reads.load(SeqCst), reads);
    env.pass(HOUR / 2);
    assert_stored(&env, 0).await;
}

/// The index still calls the old run the current one of its id.
#[tokio::test(start_paused = true)]
async fn a_run_that_has_changed_since_it_was_read_does_not_hide_its_successor() {
    let (store, env) = with_closed(1).await;
    settle(&env).await;
    store.expiry_waits.send_replace(true);
    env.pass(RETENTION);
    settle(&env).await;
    let request = StartWorkflowExecutionRequest {
        workflow_id: "order-0".to_owned(),
        workflow_type: Some(WorkflowType { name: "order".to_owned() }),
        task_queue: Some(queue("q")),
        request_id: "again".to_owned(),
        ..Default::default()
    };
    let shards = &env.node.shards;
    let started = shards.start(&env.namespace, StartInput::Start(Box::new(request))).await.unwrap();
    forget(&env).await;
    store.stalled.send_replace(true);
    store.expiry_waits.send_replace(false);
    settle(&env).await;
    assert_eq!(store.writes_stalled.load(SeqCst), 1);
    let current = shards.read(&env.namespace, "order-0", None, |state| state.run_id);
    let current = tokio::time::timeout(SECOND, current).await.unwrap();
    assert_eq!(current.unwrap(), started.reply.run_id);
    store.stalled.send_replace(false);
    assert_stored(&env, 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_run_stays_until_it_has_delivered_its_messages() {
    let (store, env) = with_closed(1).await;
    env.start("parent").await;
    env.work(vec![start_child("child", ParentClosePolicy::Terminate)]).await;
    let has = async |event| env.events("parent", None).await.contains(&event);
    settle(&env).await;
    assert!(has(EventType::ChildWorkflowExecutionStarted).await);
    let away = env.shard_of("parent");
    assert!(![env.shard_of("child"), env.shard_of("order-0")].contains(&away));
    env.node.shards.close_shard(away).await;
    env.work(vec![complete_workflow()]).await;
    env.pass(RETENTION);
    assert_stored(&env, 2).await;
    let reads = store.expiry_reads.load(SeqCst);
    env.pass(HOUR);
    assert_stored(&env, 2).await;
    assert_eq!(store.expiry_reads.load(SeqCst), reads);
    env.node.shards.open_shards(&[away]);
    settle(&env).await;
    env.pass(HOUR);
    assert_stored(&env, 1).await;
    assert!(has(EventType::ChildWorkflowExecutionCompleted).await);
}

#[tokio::test(start_paused = true)]
async fn a_run_is_deleted_by_the_owner_of_its_shard_also_after_a_failure() {
    let (store, env) = with_closed(2).await;
    let away = env.shard_of("order-0");
    assert_ne!(away, env.shard_of("order-1"));
    env.node.shards.close_shard(away).await;
    store.fail_next(1);
    env.pass(RETENTION);
    assert_stored(&env, 1).await;
    env.node.shards.open_shards(&[away]);
    assert_stored(&env, 0).await;
}

/// Replaces the journal of a run by a pointer to a new pack.
async fn cut(env: &TestEnv, workflow_id: &str, state: PackState) {
    let namespace = env.namespace.id;
    let key = env.store.current(slot_of(namespace, workflow_id), namespace, 0, workflow_id);
    let key = key.await.unwrap().unwrap();
    let last = env.store.load(&key).await.unwrap().unwrap().records.len() as u64;
    let (id, body) = (Uuid::now_v7(), Bytes::new());
    let cut = Cut { shard: env.shard_of(workflow_id), key, last, body: body.clone() };
    let pack = Pack {
        id,
        namespace,
        revision: 1,
        state,
        since: 0,
        bytes: 0,
        runs: 1,
        closed: (0, 0),
        body,
    };
    let packs = env.store.packs().unwrap();
    packs.prepare().await.unwrap();
    assert_eq!(packs.cut(pack, vec![cut]).await, Ok(Some(vec![true])));
}

#[tokio::test(start_paused = true)]
async fn with_archival_a_run_waits_for_its_archive_and_blocks_no_other() {
    let (store, env) = with_closed(200).await;
    env.namespaces.change(|namespace| namespace.is_archived = true);
    cut(&env, "order-0", PackState::Used).await;
    env.pass(SECOND);
    finish(&env, "last").await;
    cut(&env, "last", PackState::Archive).await;
    env.pass(RETENTION);
    assert_stored(&env, 200).await;
    let reads = store.expiry_reads.load(SeqCst);
    cut(&env, "order-1", PackState::Archive).await;
    assert_stored(&env, 200).await;
    assert_eq!(store.expiry_reads.load(SeqCst), reads, "they are read again only after a pause");
    env.pass(10 * SECOND);
    assert_stored(&env, 199).await;
    env.namespaces.change(|namespace| namespace.is_archived = false);
    assert_stored(&env, 0).await;
}

#[tokio::test(start_paused = true)]
async fn failures_outlast_a_retention_that_nobody_has_set() {
    let (_, env) = with_closed(0).await;
    env.namespaces.keeps_failures.store(true, SeqCst);
    env.start("failed").await;
    let attributes = Attributes::FailWorkflowExecutionCommandAttributes(
        FailWorkflowExecutionCommandAttributes { failure: Some(Default::default()) },
    );
    let command_type = CommandType::FailWorkflowExecution.into();
    env.work(vec![Command { command_type, attributes: Some(attributes), ..Command::default() }])
        .await;
    finish(&env, "completed").await;
    env.pass(RETENTION);
    assert_stored(&env, 1).await;
    env.pass(FAILURE_RETENTION - RETENTION - SECOND);
    assert_stored(&env, 1).await;
    env.pass(2 * SECOND);
    assert_stored(&env, 0).await;
}
