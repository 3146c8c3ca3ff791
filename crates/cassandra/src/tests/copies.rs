//! Backups while members work.

use std::cell::Cell;
use std::time::Duration;

use store::Store as _;
use tokio::time::sleep;

use super::cluster::{Cluster, Member, eventually, seeds, simulate, step};
use crate::CassandraError;
use crate::tables::{Mutation, Selection, Table, Tables as _};
use crate::tree::prefixed;

/// Each step is the cause of the next one, which is on the other member.
async fn take_turns(members: &[Member; 2], acknowledged: &Cell<u64>, pause: &Cell<Duration>) {
    let mut epochs = [members[0].open(0).await, members[1].open(1).await];
    for seq in 1..u64::MAX {
        for ((shard, member), epoch) in (0..).zip(members).zip(&mut epochs) {
            while member.store.commit(step(shard, *epoch, seq)).await.is_err() {
                *epoch = member.open(shard).await;
                if member.steps(shard).await == seq {
                    break;
                }
            }
        }
        acknowledged.set(seq);
        sleep(pause.get()).await;
    }
}

async fn copy_pages(from: &Cluster, to: &Cluster) {
    for partition in from.tables.partitions(Table::Pages) {
        let cells =
            from.tables.read(partition.clone(), Selection::Range(prefixed(&[]))).await.unwrap();
        to.tables.write(partition, Mutation::Put(cells)).await.unwrap();
    }
}

async fn scenario(seed: u64) {
    let (mut cluster, copy) = (Cluster::new(seed), Cluster::new(!seed));
    (cluster.tuning.log_row_bytes, cluster.tuning.checkpoint_rows) = (4096, 4);
    let members = [cluster.join().await, cluster.join().await];
    let (acknowledged, pause) = (Cell::new(0), Cell::new(Duration::ZERO));
    cluster.tables.set_faulty(true);
    let back_up = async {
        while acknowledged.get() < 20 {
            sleep(Duration::from_millis(100)).await;
        }
        let backup = eventually(async || cluster.keyspace().begin_backup().await).await;
        pause.set(Duration::from_secs(2));
        cluster.tables.set_faulty(false);
        sleep(Duration::from_secs(20)).await;
        copy_pages(&cluster, &copy).await;
        backup.finish().await.unwrap()
    };
    let manifest = tokio::select! {
        biased;
        manifest = back_up => manifest,
        () = take_turns(&members, &acknowledged, &pause) => unreachable!(),
    };
    assert_eq!(copy.keyspace().restore(&manifest).await.unwrap(), 8);
    let restored = copy.join().await;
    let (causes, effects) = (restored.steps(0).await, restored.steps(1).await);
    assert!(effects >= 20 && (effects..=effects + 1).contains(&causes), "{causes} {effects}");
    assert!(acknowledged.get() > causes, "commits have gone on");
    restored.assert_sound().await;
}

#[test]
fn random_backups_are_one_moment_although_their_snapshots_come_later() {
    for seed in seeds(8) {
        println!("seed {seed}");
        simulate(scenario(seed));
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_needs_all_pages_a_whole_manifest_and_a_new_keyspace() {
    let (cluster, empty) = (Cluster::new(0), Cluster::new(1).keyspace());
    let member = cluster.join().await;
    member.store.commit(step(0, member.open(0).await, 1)).await.unwrap();
    sleep(Duration::from_secs(10)).await;
    let mut manifest = cluster.keyspace().begin_backup().await.unwrap().finish().await.unwrap();
    assert!(matches!(empty.restore(&manifest).await, Err(CassandraError::Incomplete(_))));
    assert!(matches!(cluster.keyspace().restore(&manifest).await, Err(CassandraError::HasData)));
    *manifest.last_mut().unwrap() ^= 1;
    assert!(matches!(empty.restore(&manifest).await, Err(CassandraError::NoManifest)));
}

#[tokio::test(start_paused = true)]
async fn the_hold_of_a_silent_backup_ends_and_that_backup_fails() {
    let cluster = Cluster::new(0);
    let member = cluster.join().await;
    let backup = cluster.keyspace().begin_backup().await.unwrap();
    cluster.tables.cut_after(Some(0));
    for seq in 1..=2 {
        member.store.commit(step(0, member.open(0).await, seq)).await.unwrap();
        sleep(Duration::from_secs(310)).await;
    }
    cluster.tables.cut_after(None);
    assert!(backup.finish().await.unwrap_err().to_string().contains("was silent"));
}

#[tokio::test(start_paused = true)]
async fn a_backup_has_the_notes_that_only_a_log_has() {
    let (cluster, copy) = (Cluster::new(0), Cluster::new(1));
    let member = cluster.join().await;
    member.store.meta_put(vec![("key".into(), Some("value".into()))]).await.unwrap();
    (0..3).for_each(|replica| cluster.tables.lose_replica(Table::Notes, replica));
    let manifest = cluster.keyspace().begin_backup().await.unwrap().finish().await.unwrap();
    copy.keyspace().restore(&manifest).await.unwrap();
    assert_eq!(copy.join().await.store.meta_get("key").await.unwrap().unwrap(), "value");
}
