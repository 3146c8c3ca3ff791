//! A deletion leaves nothing behind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::execution::Kind;
use engine::values::rejection::Rejection;
use proto::temporal::api::enums::v1::{EventType, ParentClosePolicy};
use store::{Batch, Check, NewRecord, Store, Write};
use test_stores::Folder;
use uuid::Uuid;

use super::env::{RETENTION, TestEnv, complete_workflow, start_child};
use crate::delete_namespace;
use crate::registry::namespaces::Namespaces;
use crate::shard::{CallError, slot_of};

/// Starts a workflow, and waits until its child has started. Returns the run of the parent.
async fn start_family(env: &TestEnv) -> Uuid {
    let parent = env.start("parent").await;
    env.work(vec![start_child("child", ParentClosePolicy::Terminate)]).await;
    env.until(async || {
        let events = env.events("parent", Some(parent)).await;
        events.contains(&EventType::ChildWorkflowExecutionStarted)
    })
    .await;
    parent
}

async fn nothing_left(env: &TestEnv) {
    let check = env.store.check().await.unwrap();
    assert_eq!(check, Check::default());
}

#[tokio::test]
async fn an_open_run_is_terminated_and_deleted() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.node.shards.delete(&env.namespace, Kind::Workflow, "order-1", None).await.unwrap();
    env.gone("order-1", run_id).await;
    nothing_left(&env).await;
    let error = env.signal("order-1", "hello").await.unwrap_err();
    assert_eq!(error.to_string(), "workflow not found for ID: order-1");
    // Its workflow id is free again.
    env.start("order-1").await;
}

#[tokio::test]
async fn a_deleted_child_tells_its_parent_first() {
    let env = TestEnv::new().await;
    let parent = start_family(&env).await;
    env.node.shards.delete(&env.namespace, Kind::Workflow, "child", None).await.unwrap();
    env.until(|| async {
        let children =
            env.node.shards.read(&env.namespace, "parent", Some(parent), |s| s.children.len());
        env.store.check().await.unwrap().executions == 1 && children.await.unwrap() == 0
    })
    .await;
}

#[tokio::test]
async fn a_deletion_goes_on_after_a_restart() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let parent = start_family(&env).await;
    // Quarantine the parent, so that the child cannot report its close.
    env.until(|| async {
        drop(env.signal("parent", "panic").await);
        let refused = env.signal("parent", "fine").await;
        matches!(refused, Err(CallError::Rejected(Rejection::Quarantined)))
    })
    .await;
    let shards = &env.node.shards;
    shards.delete(&env.namespace, Kind::Workflow, "child", None).await.unwrap();
    assert_eq!(env.store.check().await.unwrap().executions, 2);
    env.node.stop().await;

    let env = env.again(folder.store()).await;
    env.until(|| async { env.store.check().await.unwrap().executions == 1 }).await;
    let events = env.events("parent", Some(parent)).await;
    assert!(events.contains(&EventType::ChildWorkflowExecutionTerminated), "{events:?}");
}

#[tokio::test]
async fn a_closed_run_is_deleted_when_its_retention_ends() {
    let env = TestEnv::new().await;
    let run_id = env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    env.clock.advance(RETENTION - Duration::from_secs(1));
    assert!(env.closed("order-1", run_id).await.is_some());
    env.clock.advance(Duration::from_secs(2));
    env.gone("order-1", run_id).await;
    nothing_left(&env).await;
}

#[tokio::test]
async fn a_closed_run_that_left_memory_is_deleted_too() {
    let env = TestEnv::forgetful().await;
    let run_id = env.start("order-1").await;
    env.work(vec![complete_workflow()]).await;
    env.clock.advance(RETENTION + Duration::from_secs(1));
    env.until(async || env.store.check().await.unwrap().executions == 0).await;
    env.gone("order-1", run_id).await;
    nothing_left(&env).await;
}

#[tokio::test]
async fn a_namespace_is_emptied() {
    let env = TestEnv::new().await;
    for i in 0..20 {
        env.start(&format!("order-{i}")).await;
    }
    env.work(vec![complete_workflow()]).await;
    env.namespaces.deleted.store(true, Ordering::SeqCst);
    env.node.shards.delete_all(&env.namespace).await.unwrap();
    nothing_left(&env).await;
}

#[tokio::test]
async fn a_namespace_is_emptied_although_another_server_has_some_of_its_shards() {
    let env = TestEnv::new().await;
    let (elsewhere, here) = ("order-1", "order-2");
    assert_ne!(env.shard_of(elsewhere), env.shard_of(here));
    env.start(elsewhere).await;
    env.start(here).await;
    env.node.shards.close_shard(env.shard_of(elsewhere)).await;
    env.namespaces.deleted.store(true, Ordering::SeqCst);
    let (deleted, ()) = tokio::join!(env.node.shards.delete_all(&env.namespace), async {
        env.until(async || env.store.check().await.unwrap().executions == 1).await;
        env.node.shards.open_shards(&[env.shard_of(elsewhere)]);
    });
    deleted.unwrap();
    nothing_left(&env).await;
}

/// Parent and child tell each other that they have ended, although the namespace is deleted.
#[tokio::test]
async fn a_namespace_with_families_is_emptied() {
    let env = TestEnv::new().await;
    start_family(&env).await;
    env.namespaces.deleted.store(true, Ordering::SeqCst);
    let deletion = env.node.shards.delete_all(&env.namespace);
    tokio::time::timeout(Duration::from_secs(60), deletion).await.unwrap().unwrap();
    nothing_left(&env).await;
}

#[tokio::test]
async fn the_next_start_does_not_look_at_a_namespace_that_is_empty() {
    let env = TestEnv::new().await;
    let none = BTreeMap::new();
    let open = || Namespaces::open(&env.node.registries, &[], &none);
    let namespaces = Arc::new(open().await.unwrap());
    let deleted = namespaces.change("default", |record| {
        record.delete("gone".to_owned());
        Ok(())
    });
    let deleted = Arc::clone(&deleted.await.unwrap().namespace);
    // This request was admitted before the deletion.
    env.start_in(&deleted, "order-1").await.unwrap();
    let (node, weak) = (Arc::downgrade(&env.node), Arc::downgrade(&namespaces));
    delete_namespace::delete(node, weak, deleted, Duration::ZERO).await;
    nothing_left(&env).await;
    assert!(open().await.unwrap().deleted().is_empty());
}

/// Appends an unreadable record to the journal of a workflow id's current run.
async fn damage(env: &TestEnv, store: &dyn Store, workflow_id: &str) {
    let slot = slot_of(env.namespace.id, workflow_id);
    let current = store.current(slot, env.namespace.id, 0, workflow_id);
    let key = current.await.unwrap().unwrap();
    let loaded = store.load(&key).await.unwrap().unwrap();
    let mut write = Write::new(key);
    write.record =
        Some(NewRecord { seq: loaded.records.last().unwrap().0 + 1, bytes: "nonsense".into() });
    let shard = 99;
    let epoch = store.open_epoch(shard, None).await.unwrap();
    let writes = vec![write];
    let batch = Batch { shard, epoch, writes, audit: Vec::new() };
    store.commit(batch).await.unwrap();
}

#[tokio::test]
async fn an_unreadable_run_can_be_deleted() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    for workflow_id in ["open", "closed"] {
        env.start(workflow_id).await;
    }
    let tasks = [env.workflow_task().await, env.workflow_task().await];
    let task = tasks.iter().find(|task| &*task.workflow_id == "closed");
    env.complete(task.unwrap(), vec![complete_workflow()]).await;
    env.node.stop().await;
    let store = folder.store();
    damage(&env, store.as_ref(), "open").await;
    damage(&env, store.as_ref(), "closed").await;

    let env = env.again(store).await;
    for workflow_id in ["open", "closed"] {
        let refused = env.signal(workflow_id, "hello").await;
        assert!(matches!(refused, Err(CallError::Rejected(Rejection::Quarantined))), "{refused:?}");
    }
    // The node does not read them again.
    let misses = || {
        let counters = env.node.shards.counters();
        counters.cache_misses.load(Ordering::Relaxed)
    };
    let before = misses();
    for workflow_id in ["open", "closed"] {
        drop(env.signal(workflow_id, "hello").await);
    }
    assert_eq!(misses(), before);
    env.node.shards.delete(&env.namespace, Kind::Workflow, "open", None).await.unwrap();
    env.start("open").await;
    env.signal("open", "hello").await.unwrap();
    // The other run is deleted when its retention ends.
    env.clock.advance(RETENTION - Duration::from_secs(1));
    env.signal("open", "hello").await.unwrap();
    assert_eq!(env.store.check().await.unwrap().executions, 2);
    env.clock.advance(Duration::from_secs(2));
    env.until(|| async {
        drop(env.signal("closed", "hello").await);
        env.store.check().await.unwrap().executions == 1
    })
    .await;
    env.start("closed").await;
}

#[tokio::test]
async fn the_deletion_of_an_unreadable_child_is_reported_to_its_parent() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let parent = start_family(&env).await;
    env.node.stop().await;
    let store = folder.store();
    damage(&env, store.as_ref(), "child").await;

    let env = env.again(store).await;
    env.node.shards.delete(&env.namespace, Kind::Workflow, "child", None).await.unwrap();
    env.until(|| async {
        let events = env.events("parent", Some(parent)).await;
        events.contains(&EventType::ChildWorkflowExecutionFailed)
    })
    .await;
}

#[tokio::test]
async fn a_namespace_with_unreadable_runs_is_emptied() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    for i in 0..4 {
        env.start(&format!("order-{i}")).await;
    }
    env.node.stop().await;
    let store = folder.store();
    for i in 0..2 {
        damage(&env, store.as_ref(), &format!("order-{i}")).await;
    }
    let env = env.again(store).await;
    env.namespaces.deleted.store(true, Ordering::SeqCst);
    env.node.shards.delete_all(&env.namespace).await.unwrap();
    nothing_left(&env).await;
}
