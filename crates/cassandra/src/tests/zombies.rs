//! A member that still works is fenced by two others, while statements fail, reach one replica, and arrive again later.

use std::cell::Cell;
use std::panic::catch_unwind;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use futures_util::FutureExt as _;
use store::{Membership as _, Store as _};
use tokio::time::{Instant, sleep};

use super::cluster::{Cluster, Member, eventually, seeds, simulate, step};
use crate::membership::fence;
use crate::plant::{Fault, PLANTED};

const NOTE: &str = "note";

fn note(seq: u64) -> Vec<(String, Option<Bytes>)> {
    vec![(NOTE.to_owned(), Some(seq.to_string().into()))]
}

/// Each step shares its entry of the log with a note that has its number.
async fn work(zombie: &Member, epoch: u64, acknowledged: &Cell<u64>) {
    for seq in 1..30 {
        drop(zombie.store.meta_put(note(seq)));
        if zombie.store.commit(step(0, epoch, seq)).await.is_err() {
            return;
        }
        acknowledged.set(seq);
    }
}

async fn assert_has(member: &Member, steps: u64) {
    assert_eq!(member.steps(0).await, steps);
    let found = eventually(async || member.store.meta_get(NOTE).await).await;
    assert_eq!(
        found,
        note(steps).remove(0).1.filter(|_| steps > 0),
        "the note differs from the log"
    );
}

async fn fence(member: &Member, zombie: &Member) {
    eventually(async || {
        let removed = fence::remove(&member.store.node, zombie.store.id(), 0).await;
        member.store.heartbeat().await?;
        let is_gone = member.store.views().borrow().member(zombie.store.id()).is_none();
        if is_gone { Ok(()) } else { removed }
    })
    .await;
}

/// It begins at any time, or just when a checkpoint has ended. Returns the steps that the successor finds.
async fn take_over(chance: &mut Rng, zombie: &Member, [successor, rival]: [&Member; 2]) -> u64 {
    let milliseconds = Duration::from_millis;
    let awaits_checkpoint = chance.bool();
    let has_checkpoint = || zombie.store.node.shard(0).unwrap().tree.root.is_some();
    let start =
        Instant::now() + milliseconds(if awaits_checkpoint { 5000 } else { chance.u64(..2500) });
    while Instant::now() < start && !(awaits_checkpoint && has_checkpoint()) {
        sleep(milliseconds(1)).await;
    }
    zombie.connection.freeze(milliseconds(chance.choice([0, 50, 50, 6000]).unwrap()));
    let (rival_at, stall_at) = (milliseconds(chance.u64(..800)), milliseconds(chance.u64(..40)));
    let stall =
        sleep(stall_at).map(|()| successor.connection.freeze(milliseconds(chance.u64(..200))));
    let succeed = async {
        fence(successor, zombie).await;
        assert!(!zombie.store.holds_lease());
        assert!(successor.open(0).await > 1);
        successor.steps(0).await
    };
    tokio::join!(biased; succeed, stall, sleep(rival_at).then(|()| fence(rival, zombie))).0
}

/// With small rows, the log is trimmed often. With large ones, an entry that nobody has confirmed is often whole.
async fn scenario(seed: u64) {
    let (mut chance, mut cluster) = (Rng::with_seed(seed), Cluster::new(seed));
    (cluster.tuning.log_row_bytes, cluster.tuning.checkpoint_rows) =
        chance.choice([(64, 70), (4096, 4)]).unwrap();
    let [zombie, rival, successor] =
        [cluster.join().await, cluster.join().await, cluster.join().await];
    let (epoch, acknowledged) = (zombie.open(0).await, Cell::new(0));
    cluster.tables.set_faulty(true);
    let takeover = take_over(&mut chance, &zombie, [&successor, &rival]);
    let (steps, ()) = tokio::join!(biased; takeover, work(&zombie, epoch, &acknowledged));
    sleep(Duration::from_secs(8)).await;
    assert!(steps >= acknowledged.get(), "an acknowledged commit is lost");
    assert_has(&rival, steps).await;
    cluster.tables.set_faulty(false);
    successor.store.commit(step(0, successor.open(0).await, steps + 1)).await.unwrap();
    successor.store.meta_put(note(steps + 1)).await.unwrap();
    assert_has(&rival, steps + 1).await;
    successor.assert_sound().await;
}

fn first_failure(seeds: impl IntoIterator<Item = u64>) -> Option<u64> {
    seeds.into_iter().find(|seed| catch_unwind(|| simulate(scenario(*seed))).is_err())
}

#[test]
fn random_zombies_lose_nothing_and_change_nothing() {
    assert_eq!(first_failure(seeds(60)), None);
}

fn assert_found(fault: Fault) {
    PLANTED.set(Some(fault));
    let seed = first_failure(0..500).expect("the fault is not found");
    println!("seed {seed} finds {fault:?}");
    PLANTED.set(None);
    assert_eq!(first_failure([seed]), None, "the seed fails without the fault");
}

#[test]
fn it_finds_a_seal_that_is_read_before_the_write() {
    assert_found(Fault::SealReadBeforeWrite);
}

#[test]
fn it_finds_tables_that_are_written_before_the_seal_is_read() {
    assert_found(Fault::TablesBeforeSeal);
}

#[test]
fn it_finds_timestamps_of_the_clock() {
    assert_found(Fault::TimestampsOfClock);
}

#[test]
fn it_finds_fencers_that_do_not_agree_on_the_end() {
    assert_found(Fault::NoAgreementOnEnd);
}

#[test]
fn it_finds_a_trim_without_a_read_of_the_seal() {
    assert_found(Fault::TrimWithoutSeal);
}
