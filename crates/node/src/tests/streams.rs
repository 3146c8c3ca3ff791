//! Streams in a shard: readers see only what is durable, and a stream goes with its owner.

use std::sync::Arc;
use std::time::Duration;

use engine::execution::Kind;
use engine::streams::Address;
use proto::steadfast::api::v1 as own;
use test_stores::FaultyStore;
use tokio::time::{Instant, sleep};

use super::env::{RETENTION, TIMEOUT, TestEnv, complete_workflow};
use crate::shard::CallError;

const SECOND: Duration = Duration::from_secs(1);

fn address() -> Address {
    let wire =
        own::StreamAddress { workflow_id: "w".into(), name: "s".into(), ..Default::default() };
    Address::checked(Some(&wire), &Default::default()).unwrap()
}

async fn create(env: &TestEnv) {
    env.node.formats.raise().await.unwrap();
    env.node.streams.create_stream(&env.namespace, &address(), Default::default()).await.unwrap();
}

async fn append(env: &TestEnv, text: &'static str) -> Result<own::AppendStreamResponse, CallError> {
    let messages = vec![own::StreamMessage { data: text.into(), ..Default::default() }];
    let request = own::AppendStreamRequest { messages, ..Default::default() };
    env.node.streams.append_stream(&env.namespace, &address(), request).await
}

async fn read(env: &TestEnv, offset: &str) -> Result<own::ReadStreamResponse, CallError> {
    let request = own::ReadStreamRequest { offset: offset.to_owned(), ..Default::default() };
    let until = Some(Instant::now() + TIMEOUT);
    env.node.streams.read_stream(&env.namespace, &address(), &request, until).await
}

/// Does something when the node has nothing else to do. The tests pause the runtime's time, so this takes none.
async fn later<T>(work: impl Future<Output = T>) -> T {
    sleep(3 * SECOND).await;
    work.await
}

async fn stored(env: &TestEnv) -> u64 {
    later(async { env.store.check().await.unwrap().executions }).await
}

#[tokio::test(start_paused = true)]
async fn a_reader_waits_for_the_stream_for_an_entry_and_for_the_end_of_the_owner() {
    let env = TestEnv::forgetful().await;
    env.start("w").await;
    let write = async {
        later(create(&env)).await;
        later(append(&env, "a")).await.unwrap();
    };
    let (page, ()) = tokio::join!(read(&env, "now"), write);
    let page = page.unwrap();
    assert_eq!((page.entries.len(), page.closed), (1, false));
    let began = Instant::now();
    let (end, ()) =
        tokio::join!(read(&env, &page.next_offset), later(env.work(vec![complete_workflow()])));
    assert!(end.unwrap().closed && began.elapsed() < 4 * SECOND);
    assert!(append(&env, "late").await.unwrap_err().to_string().ends_with("its owner has ended"));
}

#[tokio::test(start_paused = true)]
async fn no_reader_sees_an_append_whose_commit_fails_and_offsets_outlive_the_node() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::over(store.clone()).await;
    env.start("w").await;
    create(&env).await;
    let offset = append(&env, "a").await.unwrap().end_offset;
    let fail = async {
        store.fail_next(1);
        append(&env, "lost").await
    };
    let (page, lost) = tokio::join!(read(&env, &offset), later(fail));
    assert!(lost.is_err() && !page.is_ok_and(|page| !page.entries.is_empty()));
    let next = env.again(store).await;
    append(&next, "b").await.unwrap();
    let entries = read(&next, &offset).await.unwrap().entries;
    assert_eq!(Vec::from_iter(entries.into_iter().map(|it| it.message.unwrap().data)), ["b"]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_nobody_reads_goes_with_its_owner() {
    let env = TestEnv::forgetful().await;
    env.start("w").await;
    create(&env).await;
    env.work(vec![complete_workflow()]).await;
    env.pass(RETENTION - SECOND);
    assert_eq!(stored(&env).await, 2);
    env.pass(SECOND);
    assert_eq!(stored(&env).await, 1);
    env.pass(3 * SECOND);
    assert_eq!(stored(&env).await, 0);

    env.start("w").await;
    create(&env).await;
    env.node.shards.delete(&env.namespace, Kind::Workflow, "w", None).await.unwrap();
    assert_eq!(stored(&env).await, 0);
}
