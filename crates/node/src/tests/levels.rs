//! A node writes nothing that another one would not understand, and uses nothing that it does not understand itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::execution::Kind;
use engine::values::level;
use engine::values::time::wire;
use engine::workflows::schedule::{Input, workflow_id};
use proto::steadfast::api::v1::{ChangeRecurringWorkRequest, RecurringAction};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use store::{Batch, ExecutionKey, NewRecord, Write};
use test_stores::{FaultyStore, Folder};

use super::env::TestEnv;
use super::schedules::create;
use crate::levels::{NOTES, OlderNode, check_store};
use crate::shard::{CallError, slot_of};

async fn set_grace_period(env: &TestEnv) -> Result<(), CallError> {
    let request = ChangeRecurringWorkRequest {
        action: RecurringAction::SetGracePeriod.into(),
        grace_period: Some(wire(Duration::from_secs(7))),
        request_id: "grace".to_owned(),
        ..Default::default()
    };
    let input = Input::Change(Box::new(request));
    env.node.shards.step(&env.namespace, workflow_id("s"), None, input).await.map(drop)
}

async fn snapshot_of_schedule(env: &TestEnv) -> Option<bytes::Bytes> {
    let (shards, id) = (&env.node.shards, workflow_id("s"));
    shards
        .read_execution(&env.namespace, Kind::Schedule, id, None, |it| it.snapshot())
        .await
        .unwrap()
}

#[tokio::test]
async fn a_change_waits_for_the_last_older_node_and_then_leaves_a_note() {
    let env = TestEnv::new().await;
    let old = OlderNode { name: "old".to_owned(), level: level::RECURRING - 1 };
    env.node.levels.set_oldest(Some(old));
    create(&env, Duration::from_secs(3600), Overlap::Skip).await;
    let before = snapshot_of_schedule(&env).await;

    let refusal = "the node old has no support for this change yet; finish the upgrade";
    assert_eq!(set_grace_period(&env).await, Err(CallError::Unavailable(refusal.to_owned())));
    assert_eq!(snapshot_of_schedule(&env).await, before);
    assert_eq!(env.store.meta_scan(NOTES).await.unwrap(), []);

    env.node.levels.set_oldest(None);
    set_grace_period(&env).await.unwrap();
    assert_ne!(snapshot_of_schedule(&env).await, before);
    let note = (format!("{NOTES}{}", level::RECURRING), level::VERSION.into());
    assert_eq!(env.store.meta_scan(NOTES).await.unwrap(), [note]);
    assert_eq!(check_store(&*env.store).await, Ok(Ok(())));
}

#[tokio::test]
async fn a_change_fails_with_its_note() {
    let store = Arc::new(FaultyStore::default());
    let env = TestEnv::over(store.clone()).await;
    create(&env, Duration::from_secs(3600), Overlap::Skip).await;
    let before = snapshot_of_schedule(&env).await;

    store.full.store(true, Ordering::SeqCst);
    set_grace_period(&env).await.unwrap_err();
    store.full.store(false, Ordering::SeqCst);
    assert_eq!(snapshot_of_schedule(&env).await, before);

    set_grace_period(&env).await.unwrap();
    assert_eq!(env.store.meta_scan(NOTES).await.unwrap().len(), 1);
}

#[tokio::test]
async fn the_highest_note_names_the_version_that_a_store_needs() {
    let env = TestEnv::new().await;
    let note =
        |level: u32, version: &'static str| (format!("{NOTES}{level}"), Some(version.into()));
    env.store
        .meta_put(vec![note(100, "3.0.0"), note(99, "2.0.0"), note(7, "4.0.0")])
        .await
        .unwrap();
    let refusal = check_store(&*env.store).await.unwrap().unwrap_err().to_string();
    assert!(refusal.starts_with("Steadfast 3.0.0 has written data of level 100, but"), "{refusal}");
}

#[tokio::test]
async fn a_run_with_a_record_of_a_higher_level_is_refused_and_cannot_be_deleted() {
    let folder = Folder::create();
    let env = TestEnv::over(folder.store()).await;
    let run_id = env.start("order-1").await;
    env.node.stop().await;

    let (store, namespace, shard) = (folder.store(), env.namespace.id, env.shard_of("order-1"));
    let (slot, kind) = (slot_of(namespace, "order-1"), Kind::Workflow.number());
    let key = ExecutionKey { slot, namespace, kind, id: "order-1".into(), run_id };
    let newer = engine::workflows::workflow::Record { level: level::OWN + 1, ..Default::default() };
    let record = Some(NewRecord { seq: 2, bytes: newer.encode() });
    let writes = vec![Write { record, ..Write::new(key.clone()) }];
    let epoch = store.open_epoch(shard, None).await.unwrap();
    store.commit(Batch { shard, epoch, writes, audit: Vec::new() }).await.unwrap();
    let stored = store.load(&key).await.unwrap().unwrap().records;

    let env = env.again(store).await;
    let deleted = env.node.shards.delete(&env.namespace, Kind::Workflow, "order-1", None).await;
    let signaled = env.signal("order-1", "go").await.map(drop);
    for outcome in [deleted.map(drop), signaled, env.try_start("order-1").await.map(drop)] {
        let Err(CallError::Unavailable(why)) = outcome else { panic!("{outcome:?}") };
        assert!(why.contains(&format!("this is Steadfast {}", level::VERSION)), "{why}");
    }
    env.start("order-2").await;
    assert_eq!(env.store.load(&key).await.unwrap().unwrap().records, stored);
}
