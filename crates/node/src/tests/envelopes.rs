//! Large records in envelopes, over loads, failed commits, resets and damage.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use engine::execution::Kind;
use engine::values::rejection::Rejection;
use engine::workflows::workflow::input::Input;
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::workflowservice::v1::{
    ResetWorkflowExecutionRequest, SignalWorkflowExecutionRequest,
};
use ring::digest::{SHA512, digest};
use store::{ExecutionKey, RecordRange};
use test_stores::FaultyStore;
use uuid::Uuid;

use super::env::{TestEnv, schedule_activity_with};
use crate::shard::{AttemptsRequest, CallError, Stepped, slot_of};

const ID: &str = "agent";
const KB: usize = 1000;

/// Bytes that do not compress. Each size begins with the smaller ones.
fn conversation(size: usize) -> Payloads {
    let hashes = (0..size.div_ceil(64)).map(|number| digest(&SHA512, &number.to_le_bytes()));
    let data: Vec<u8> = hashes.flat_map(|hash| hash.as_ref().to_vec()).take(size).collect();
    Payloads { payloads: vec![Payload { data: data.into(), ..Default::default() }] }
}

async fn raised(env: TestEnv) -> (TestEnv, Uuid) {
    env.node.formats.raise().await.unwrap();
    let run_id = env.start(ID).await;
    (env, run_id)
}

/// Schedules an activity with the conversation, and checks what its worker gets.
async fn call(env: &TestEnv, size: usize) {
    env.work(vec![schedule_activity_with("model", conversation(size))]).await;
    answer(env, size).await;
}

async fn answer(env: &TestEnv, size: usize) {
    let task = env.activity_task().await;
    assert!(task.input == Some(conversation(size)), "another input than that of {size} bytes");
    env.complete_activity(&task).await;
}

async fn signal(env: &TestEnv, size: usize) -> Result<Stepped, CallError> {
    let (signal_name, input) = ("message".to_owned(), Some(conversation(size)));
    let request = SignalWorkflowExecutionRequest { signal_name, input, ..Default::default() };
    env.node.shards.step(&env.namespace, ID, None, Input::Signal(Box::new(request))).await
}

fn key(env: &TestEnv, run_id: Uuid) -> ExecutionKey {
    let namespace = env.namespace.id;
    ExecutionKey { slot: slot_of(namespace, ID), namespace, kind: 0, id: ID.into(), run_id }
}

async fn journal(env: &TestEnv, run_id: Uuid) -> Vec<(u64, Bytes)> {
    let all = RecordRange {
        from: 1,
        to: 1 << 20,
        count_max: 1 << 20,
        bytes_max: 1 << 30,
        reverse: false,
    };
    env.store.records(&key(env, run_id), all).await.unwrap()
}

/// The bytes of a journal, once the run in memory is found to be its fold.
async fn stored(env: &TestEnv, run_id: Uuid) -> usize {
    let journal = journal(env, run_id).await;
    let folded = chunks::fold(&key(env, run_id), None, &journal).unwrap();
    let is_same = move |state: &_| folded.workflow().unwrap().same_durable(state);
    assert!(env.node.shards.read(&env.namespace, ID, Some(run_id), is_same).await.unwrap());
    journal.iter().map(|(_, record)| record.len()).sum()
}

#[tokio::test]
async fn records_are_plain_until_the_formats_are_raised() {
    let env = TestEnv::new().await;
    let run_id = env.start(ID).await;
    call(&env, 100 * KB).await;
    assert!(!journal(&env, run_id).await.iter().any(|(_, record)| chunks::is_envelope(record)));
    env.node.formats.raise().await.unwrap();
    for _ in 0..5 {
        call(&env, 100 * KB).await;
    }
    assert!(stored(&env, run_id).await < 210 * KB);
}

#[tokio::test]
async fn a_run_that_leaves_memory_keeps_its_chunks() {
    let (env, run_id) = raised(TestEnv::forgetful().await).await;
    for number in 0..12 {
        call(&env, 200 * KB + number * 5 * KB).await;
    }
    assert!(stored(&env, run_id).await < 200 * KB + 12 * 20 * KB);
    let snapshot = env.store.load(&key(&env, run_id)).await.unwrap().unwrap().snapshot.unwrap();
    assert!(snapshot.bytes.len() < 8 * KB, "{}", snapshot.bytes.len());
    let (execution, activity_id) = ((Kind::Workflow, ID.to_owned()), Some("model".to_owned()));
    let request =
        AttemptsRequest { execution, run_id: None, activity_id, page_size: 100, from: None };
    assert_eq!(env.node.shards.attempts(&env.namespace, request).await.unwrap().0.len(), 12);
}

#[tokio::test]
async fn another_node_has_the_input_of_a_pending_activity() {
    let (env, run_id) = raised(TestEnv::new().await).await;
    call(&env, 200 * KB).await;
    env.work(vec![schedule_activity_with("model", conversation(205 * KB))]).await;
    let next = env.again(Arc::clone(&env.store)).await;
    answer(&next, 205 * KB).await;
    call(&next, 210 * KB).await;
    assert!(stored(&next, run_id).await < 250 * KB);
}

#[tokio::test]
async fn the_chunks_of_a_failed_commit_are_stored_again() {
    for is_written in [false, true] {
        let store = Arc::new(FaultyStore::default());
        let (env, run_id) = raised(TestEnv::over(store.clone()).await).await;
        signal(&env, 50 * KB).await.unwrap();
        store.ambiguous.store(is_written, Ordering::SeqCst);
        store.fail_next(1);
        assert!(matches!(signal(&env, 200 * KB).await, Err(CallError::Unavailable(_))));
        env.until(|| async { signal(&env, 200 * KB).await.is_ok() }).await;
        assert!((200 * KB..225 * KB).contains(&stored(&env, run_id).await));
    }
}

#[tokio::test]
async fn a_reset_copies_stored_bytes_and_has_the_pending_input() {
    let (env, base) = raised(TestEnv::new().await).await;
    for number in 0..5 {
        call(&env, 200 * KB + number * 5 * KB).await;
    }
    env.work(vec![schedule_activity_with("model", conversation(225 * KB))]).await;
    signal(&env, 10).await.unwrap();
    env.work(Vec::new()).await;
    let finish =
        env.node.shards.read(&env.namespace, ID, None, |it| it.core.last_completed_event_id);
    let request = ResetWorkflowExecutionRequest {
        workflow_task_finish_event_id: finish.await.unwrap(),
        request_id: "reset".to_owned(),
        ..Default::default()
    };
    let run_id =
        env.node.shards.reset(&env.namespace, ID, None, request, |_| Ok(())).await.unwrap();
    answer(&env, 225 * KB).await;
    call(&env, 230 * KB).await;
    assert!(stored(&env, run_id).await < stored(&env, base).await + 25 * KB);
}

#[tokio::test]
async fn a_missing_chunk_quarantines_the_run() {
    let store = Arc::new(FaultyStore::default());
    let (env, _) = raised(TestEnv::over(store.clone()).await).await;
    env.work(vec![schedule_activity_with("model", conversation(200 * KB))]).await;
    store.missing.store(2, Ordering::SeqCst);
    let next = env.again(store).await;
    let refused = signal(&next, 10).await;
    assert!(matches!(refused, Err(CallError::Rejected(Rejection::Quarantined))), "{refused:?}");
}
