//! What callers see while the database is away, contended, or damaged.

use std::time::Duration;

use store::{Membership as _, Store as _, StoreError};
use tokio::time::sleep;

use super::cluster::{Cluster, Member, eventually, key, step};
use crate::tables::{Mutation, Table, Tables as _};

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

async fn lose(cluster: &Cluster, table: Table) {
    for partition in cluster.tables.partitions(table) {
        // Each reaches a random quorum.
        for _ in 0..20 {
            cluster.tables.write(partition.clone(), Mutation::DELETE).await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_that_has_lost_commits_is_reported() {
    let cluster = Cluster::new(0);
    let [one, other] = [cluster.join().await, cluster.join().await];
    one.store.commit(step(0, one.open(0).await, 1)).await.unwrap();
    one.store.heartbeat().await.unwrap();
    one.connection.cut_after(Some(0));
    lose(&cluster, Table::Log).await;
    other.fence(one.store.id()).await;
    assert!(other.store.commits_lost_at().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_missing_page_is_an_error_and_not_an_empty_shard() {
    let cluster = Cluster::new(0);
    let one = cluster.join().await;
    one.store.commit(step(0, one.open(0).await, 1)).await.unwrap();
    one.store.close().await.unwrap();
    lose(&cluster, Table::Pages).await;
    let other = cluster.join().await;
    let error = other.store.load(&key(0, 0)).await.unwrap_err();
    assert!(error.to_string().contains("is missing"), "{error}");
    assert!(other.store.open_epoch(0, None).await.is_err());
    other.store.commit(step(1, other.open(1).await, 1)).await.unwrap();
}
