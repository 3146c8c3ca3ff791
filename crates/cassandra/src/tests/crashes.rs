//! Members die at any statement, and shards move while checkpoints run.

use std::time::Duration;

use fastrand::Rng;
use store::{Membership as _, Store as _};
use tokio::time::sleep;

use super::cluster::{Cluster, Member, eventually, seeds, simulate, step};
use crate::error::Result;
use crate::tables::Table;

/// Takes over from a dead member, works, changes the registry, hands a shard over, and leaves.
async fn live(
    member: &Member,
    dead: &store::Member,
    heir: &Member,
    acknowledged: &mut u64,
) -> Result<()> {
    member.store.fence(dead.id, dead.commits).await?;
    let epoch = member.store.open_epoch(0, None).await?;
    for seq in 2..=7 {
        member.store.commit(step(0, epoch, seq)).await?;
        *acknowledged = seq;
    }
    member
        .store
        .registry_write("", 0, vec![("key".into(), Some("value".into()))], Vec::new())
        .await?;
    member.store.hand_over(vec![0], heir.store.id()).await?;
    member.store.close().await
}

/// Returns whether the member has got to its end.
async fn crash_after(statements: u64) -> bool {
    let mut cluster = Cluster::new(statements);
    (cluster.tuning.log_row_bytes, cluster.tuning.checkpoint_rows) = (1024, 5);
    let [first, victim, heir] = [cluster.join().await, cluster.join().await, cluster.join().await];
    first.store.commit(step(0, first.open(0).await, 1)).await.unwrap();
    let ids = [first.store.id(), victim.store.id()];
    drop(first);
    sleep(Duration::from_secs(2)).await;
    let dead = victim.store.views().borrow().member(ids[0]).cloned().unwrap();
    victim.connection.cut_after(Some(statements));
    let mut acknowledged = 1;
    let has_ended = live(&victim, &dead, &heir, &mut acknowledged).await.is_ok();
    drop(victim);
    for id in ids {
        heir.fence(id).await;
    }
    heir.open(0).await;
    assert!((acknowledged..=acknowledged + 1).contains(&heir.steps(0).await), "{statements}");
    heir.assert_sound().await;
    has_ended
}

#[test]
fn a_crash_at_any_statement_loses_nothing() {
    let statements = (0..1000).find(|statements| simulate(crash_after(*statements))).unwrap();
    assert!(statements > 60, "{statements}");
}

/// Commits until one fails, and returns how many steps the shard has at least.
async fn work(member: &Member, shard: u32, at_least: u64, count: u64) -> u64 {
    let epoch = member.open(shard).await;
    let found = member.steps(shard).await;
    assert!((at_least..=at_least + 1).contains(&found), "{found} steps of {at_least}");
    for seq in found + 1..=found + count {
        if member.store.commit(step(shard, epoch, seq)).await.is_err() {
            return seq - 1;
        }
    }
    found + count
}

/// Returns the last member, which owns both shards.
async fn move_around(cluster: &Cluster, chance: &mut Rng) -> Member {
    let (mut owner, mut steps) = (cluster.join().await, (0, 0));
    for _ in 0..5 {
        let next = cluster.join().await;
        steps = tokio::join!(biased; work(&owner, 0, steps.0, chance.u64(..9)), work(&owner, 1, steps.1, chance.u64(..9)));
        if chance.bool() {
            eventually(async || owner.store.hand_over(vec![1], next.store.id()).await).await;
            steps = tokio::join!(biased; work(&owner, 0, steps.0, 4), work(&next, 1, steps.1, 4));
        }
        match chance.u8(..3) {
            0 => drop(owner.store.close().await),
            1 => sleep(Duration::from_millis(chance.u64(..7000))).await,
            _ => {}
        }
        let dead = std::mem::replace(&mut owner, next).store.id();
        owner.fence(dead).await;
    }
    tokio::join!(biased; work(&owner, 0, steps.0, 1), work(&owner, 1, steps.1, 1));
    owner
}

#[test]
fn random_moves_and_kills_lose_nothing() {
    for seed in seeds(12) {
        println!("seed {seed}");
        simulate(async {
            let cluster = Cluster::new(seed);
            cluster.tables.set_faulty(true);
            let last = move_around(&cluster, &mut Rng::with_seed(seed)).await;
            cluster.tables.set_faulty(false);
            last.assert_sound().await;
        });
    }
}

#[test]
fn moves_and_kills_leave_no_page_and_no_log_behind() {
    for seed in 0..6 {
        simulate(async {
            let cluster = Cluster::new(seed);
            let last = move_around(&cluster, &mut Rng::with_seed(seed)).await;
            sleep(Duration::from_secs(30)).await;
            let mut used = 0;
            for shard in last.store.node.all_shards() {
                used += shard.tree.page_count().await;
            }
            assert_eq!(cluster.tables.partitions(Table::Pages).len(), used, "seed {seed}");
            last.store.close().await.unwrap();
            assert_eq!(cluster.tables.partitions(Table::Log), [], "seed {seed}");
        });
    }
}
