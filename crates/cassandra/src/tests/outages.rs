//! What callers see while the database is away, contended, or damaged.

use std::time::Duration;

use futures_util::FutureExt as _;
use store::{Membership as _, Store as _, StoreError};
use tokio::time::sleep;

use super::cluster::{Cluster, Member, eventually, key, step};
use crate::membership::moves;
use crate::tables::Table;

#[tokio::test(start_paused = true)]
async fn without_a_quorum_calls_fail_and_work_goes_on_afterwards() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    let epoch = one.open(0).await;
    one.connection.cut_after(Some(0));
    other.connection.cut_after(Some(0));
    assert!(matches!(
        one.store.commit(step(0, epoch, 1)).await,
        Err(StoreError::Unavailable { .. })
    ));
    assert!(matches!(one.store.load(&key(0, 0)).await, Err(StoreError::Unavailable { .. })));
    other.connection.cut_after(None);
    other.store.heartbeat().await.unwrap();
    assert!(
        other.store.views().borrow().members.iter().all(store::Member::holds_lease),
        "a late member is excused"
    );
    one.connection.cut_after(None);
    sleep(Duration::from_secs(1)).await;
    assert!(
        one.store.commit(step(0, epoch, 2)).await.is_err(),
        "nothing follows a refused batch in its epoch"
    );
    let epoch = one.store.open_epoch(0, Some(epoch)).await.unwrap();
    assert_eq!(one.steps(0).await, 1);
    one.store.commit(step(0, epoch, 2)).await.unwrap();
    assert_eq!(other.steps(0).await, 2);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_sends_heartbeats_keeps_its_shards() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    let epoch = one.open(0).await;
    let seen = other.store.views().borrow().member(one.store.id()).unwrap().commits;
    sleep(Duration::from_secs(10)).await;
    other.store.fence(one.store.id(), seen).await.unwrap();
    assert!(matches!(other.store.open_epoch(0, None).await, Err(StoreError::Fenced { .. })));
    one.store.commit(step(0, epoch, 1)).await.unwrap();
}

async fn write_entries(member: &Member, name: &str) {
    for number in 0..15 {
        let key = format!("{name}/{number:02}");
        let written = member
            .store
            .registry_write(&key, 0, vec![(key.clone(), Some("value".into()))], Vec::new())
            .await;
        assert!(
            !matches!(written, Err(StoreError::Behind { .. })),
            "it has taken its own change for another's"
        );
        eventually(async || member.store.meta_put(Vec::new()).await).await;
        let found = eventually(async || member.store.registry_read(&key, 0).await).await;
        assert!(written.is_err() || found.entries.len() == 1);
    }
}

#[tokio::test(start_paused = true)]
async fn each_change_of_the_registry_is_made_once() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    one.open(0).await;
    cluster.tables.set_faulty(true);
    tokio::join!(biased; write_entries(&one, "one"), write_entries(&other, "other"));
    cluster.tables.set_faulty(false);
    sleep(Duration::from_secs(30)).await;
    let all = cluster.join().await.store.registry_read("", 0).await.unwrap();
    assert!(all.revision > 20 && all.revision == all.entries.len() as u64, "{all:?}");
}

fn lose(cluster: &Cluster, table: Table) {
    (0..3).for_each(|replica| cluster.tables.lose_replica(table, replica));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_has_lost_commits_is_reported() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    one.store.commit(step(0, one.open(0).await, 1)).await.unwrap();
    one.store.heartbeat().await.unwrap();
    one.connection.cut_after(Some(0));
    lose(&cluster, Table::Log);
    other.fence(one.store.id()).await;
    assert!(other.store.commits_lost_at().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_missing_page_is_an_error_and_not_an_empty_shard() {
    let cluster = Cluster::new(0);
    let one = cluster.join().await;
    one.store.commit(step(0, one.open(0).await, 1)).await.unwrap();
    one.store.close().await.unwrap();
    lose(&cluster, Table::Pages);
    let other = cluster.join().await;
    let error = other.store.load(&key(0, 0)).await.unwrap_err();
    assert!(error.to_string().contains("is missing"), "{error}");
    assert!(other.store.open_epoch(0, None).await.is_err());
    other.store.commit(step(1, other.open(1).await, 1)).await.unwrap();
}

/// Returns the id of a member that has died after three steps, the first two of which are in a checkpoint.
async fn dead_owner(cluster: &Cluster, shard: u32) -> uuid::Uuid {
    let member = cluster.join().await;
    for seq in 1..=3 {
        sleep(Duration::from_secs(6)).await;
        member.store.commit(step(shard, member.open(shard).await, seq)).await.unwrap();
    }
    member.store.id()
}

#[tokio::test(start_paused = true)]
async fn rows_that_only_one_replica_has_left_are_found() {
    let cluster = Cluster::new(0);
    let dead = dead_owner(&cluster, 0).await;
    cluster.tables.lose_replica(Table::Log, 0);
    cluster.tables.lose_replica(Table::Pages, 0);
    let heir = cluster.join().await;
    heir.fence(dead).await;
    assert_eq!(heir.steps(0).await, 3);
    heir.assert_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_log_without_its_checkpoint_is_refused_and_leaves_other_members_their_turn() {
    let cluster = Cluster::new(0);
    let damaged = dead_owner(&cluster, 0).await;
    lose(&cluster, Table::Log);
    let heir = cluster.join().await;
    let dead = dead_owner(&cluster, 1).await;
    sleep(Duration::from_secs(3)).await;
    let seen = |id| heir.store.views().borrow().member(id).cloned().unwrap();
    let error = heir.store.fence(damaged, seen(damaged).commits).await.unwrap_err();
    assert!(error.to_string().contains("lacks its last checkpoint"), "{error}");
    assert!(seen(dead).promise_end < seen(damaged).promise_end);
    assert!(cluster.keyspace().begin_backup().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_hand_over_that_has_timed_out_keeps_its_shard_closed() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    one.open(0).await;
    one.connection.freeze(Duration::from_secs(16));
    assert!(one.store.hand_over(vec![0], other.store.id()).await.is_err());
    assert!(matches!(one.store.open_epoch(0, None).await, Err(StoreError::Fenced { .. })));
    assert_eq!(other.open(0).await, 2);
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_release_keeps_the_log() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    one.store.commit(step(0, one.open(0).await, 1)).await.unwrap();
    assert!(moves::leave(&one.store.node).now_or_never().is_none());
    sleep(Duration::from_secs(20)).await;
    assert!(one.store.node.shard(0).is_none());
    one.connection.cut_after(Some(0));
    other.fence(one.store.id()).await;
    assert_eq!(other.steps(0).await, 1);
}
