//! Reading history: in pages, in both directions, and waiting for new events.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use engine::values::rejection::Rejection;
use futures_util::FutureExt as _;
use proto::temporal::api::enums::v1::EventType;
use test_stores::FaultyStore;
use tokio::time::Instant;
use uuid::Uuid;

use super::env::{TIMEOUT, TestEnv, complete_workflow, decode, marker};
use crate::shard::{CallError, HistoryCursor, HistoryPage, HistoryRequest, When};

fn request(from: Option<HistoryCursor>, page_size: usize, reverse: bool) -> HistoryRequest {
    HistoryRequest { from, page_size, reverse, transient: true, ..Default::default() }
}

async fn page(env: &TestEnv, request: HistoryRequest) -> HistoryPage {
    env.node.shards.history(&env.namespace, "order-1", request).await.unwrap()
}

async fn ids(env: &TestEnv, page_size: usize, reverse: bool) -> Vec<i64> {
    let mut ids = Vec::new();
    let mut from = None;
    loop {
        let page = page(env, request(from, page_size, reverse)).await;
        ids.extend(decode(&page.fragments).iter().map(|event| event.event_id));
        if !page.more {
            return ids;
        }
        from = Some(page.next);
    }
}

async fn long_history(env: &TestEnv) -> Uuid {
    let run_id = env.start("order-1").await;
    env.work(vec![]).await;
    // Far more than the node keeps in memory.
    for i in 0..40 {
        env.signal("order-1", &format!("{i}{}", "x".repeat(5000))).await.unwrap();
    }
    run_id
}

#[tokio::test]
async fn pages_of_a_short_history() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    env.work(vec![]).await;
    env.signal("order-1", "go").await.unwrap();
    for page_size in [0, 1, 2, 3] {
        assert_eq!(ids(&env, page_size, false).await, [1, 2, 3, 4, 5, 6], "page size {page_size}");
        assert_eq!(ids(&env, page_size, true).await, [6, 5, 4, 3, 2, 1], "page size {page_size}");
    }
}

#[tokio::test]
async fn pages_of_a_history_that_memory_does_not_hold() {
    let env = TestEnv::new().await;
    long_history(&env).await;
    let all: Vec<i64> = (1..=45).collect();
    let reversed: Vec<i64> = all.iter().rev().copied().collect();
    for page_size in [0, 1, 7] {
        assert_eq!(ids(&env, page_size, false).await, all, "page size {page_size}");
        assert_eq!(ids(&env, page_size, true).await, reversed, "page size {page_size}");
    }
}

#[tokio::test]
async fn a_position_behind_the_history_is_not_a_gap() {
    let env = TestEnv::new().await;
    long_history(&env).await;
    let next = page(&env, request(None, 1, true)).await.next;
    for (reverse, has_events) in [(false, false), (true, true)] {
        let from = HistoryCursor { seq: 99_999, event_id: i64::MAX, ..next };
        let page = page(&env, request(Some(from), 0, reverse)).await;
        assert_eq!(!page.fragments.is_empty(), has_events);
    }
}

#[tokio::test]
async fn a_history_with_a_gap_is_refused() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::over(store.clone()).await;
    long_history(&env).await;
    store.missing.store(3, Ordering::SeqCst);
    for reverse in [false, true] {
        let request = request(None, 0, reverse);
        let page = env.node.shards.history(&env.namespace, "order-1", request).await;
        assert!(matches!(page, Err(CallError::Rejected(Rejection::Quarantined))));
    }
}

#[tokio::test]
async fn a_page_ends_within_a_record_that_is_larger() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    let parts = (0..7).map(|part| marker(&part.to_string(), 900_000));
    env.complete(&task, parts.collect()).await;
    for reverse in [false, true] {
        let (mut ids, mut from) = (Vec::new(), None);
        loop {
            let page = page(&env, request(from, 0, reverse)).await;
            let size: usize = page.fragments.iter().map(Bytes::len).sum();
            assert!(size < 2 << 20, "{size}");
            ids.extend(decode(&page.fragments).iter().map(|event| event.event_id));
            if !page.more {
                break;
            }
            from = Some(page.next);
        }
        if reverse {
            ids.reverse();
        }
        assert_eq!(ids, (1..=11).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn a_workflow_task_carries_a_history_that_memory_does_not_hold() {
    let env = TestEnv::new().await;
    long_history(&env).await;
    let task = env.workflow_task().await;
    assert!(task.history.next.is_none());
    let events = decode(&task.history.fragments);
    let ids: Vec<i64> = events.iter().map(|event| event.event_id).collect();
    assert_eq!(ids, (1..=46).collect::<Vec<_>>());
    assert_eq!(events.last().unwrap().event_type(), EventType::WorkflowTaskStarted);
}

#[tokio::test]
async fn a_started_workflow_task_is_seen_once() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let task = env.workflow_task().await;
    let first = page(&env, request(None, 0, false)).await;
    assert_eq!(decode(&first.fragments).len(), 3);
    env.complete(&task, vec![complete_workflow()]).await;
    let second = page(&env, request(Some(first.next), 0, false)).await;
    let ids: Vec<i64> = decode(&second.fragments).iter().map(|event| event.event_id).collect();
    assert_eq!(ids, [4, 5]);
    assert!(!second.open);
}

#[tokio::test]
async fn a_reader_waits_for_more() {
    let env = TestEnv::new().await;
    env.start("order-1").await;
    let first = page(&env, request(None, 0, false)).await;
    let wait =
        |until| HistoryRequest { wait_until: Some(until), ..request(Some(first.next), 0, false) };
    let nothing = page(&env, wait(Instant::now())).await;
    assert!(nothing.fragments.is_empty() && nothing.open);
    assert_eq!(nothing.next, first.next);
    let mut more = Box::pin(page(&env, wait(Instant::now() + TIMEOUT)));
    assert!((&mut more).now_or_never().is_none());
    env.signal("order-1", "go").await.unwrap();
    let events = decode(&more.await.fragments);
    assert_eq!(events.len(), 1);
    assert_eq!(events[0].event_type(), EventType::WorkflowExecutionSignaled);
}

#[tokio::test]
async fn waiting_for_a_run_to_close_ends_at_the_deadline() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    let closed = env.node.shards.read_when(
        &env.namespace,
        "order-1",
        Some(run_id),
        When::Closed,
        Instant::now(),
        |_| (),
    );
    assert!(closed.await.unwrap().is_none());
}
