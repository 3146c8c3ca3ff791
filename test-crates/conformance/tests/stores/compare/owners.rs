//! The store on Cassandra: on one node, and with many runs in the shards of two.

use std::sync::Arc;

use cassandra::Tuning;
use cassandra::tables::Tables;
use store::expiry::{ExpiredQuery, before};

use super::*;
use crate::cassandra::{eager, open, second_node, simulated_tables, with_real_tables};

const RUNS: u64 = 600;

/// Begins the runs in three shards, and then rewrites or deletes half of them.
fn fill(pair: &Pair<'_>, chance: &mut Chance) {
    let epoch = pair.ask(&"epoch", |store| wait(store.open_epoch(0, None))).unwrap();
    let mut writes = Vec::new();
    for (index, number) in (1..).zip((1..=RUNS).chain((1..=RUNS).step_by(2))) {
        let key = ExecutionKey { slot: (number % 7 * 100) as u16, ..key_of(number) };
        let mut row = some_row(chance, &key);
        // Few groups, as in real work.
        (row.workflow_type, row.task_queue) = (chance.pick(&["a", "ab"]).into(), "a".into());
        row.division = row.division.map(|_| "a".into());
        let write = Write { wake_at: Some(Some(small(chance))), ..begin(&key, row) };
        writes.push(match (index > RUNS, chance.one_in(3)) {
            (false, _) => write,
            (true, false) => Write { record: None, ..write },
            (true, true) => delete(&key),
        });
    }
    for writes in writes.chunks(10) {
        let batch = Batch { shard: 0, epoch, writes: writes.into(), audit: Vec::new() };
        pair.ask(&batch, |store| wait(store.commit(batch.clone()))).unwrap();
    }
}

fn compare_two_nodes(tables: &Arc<dyn Tables>, tuning: Tuning, seed: u64, queries: usize) {
    let (memory, first, mut chance) =
        (MemoryStore::new(), Arc::new(open(tables, tuning)), Chance(seed));
    fill(&Pair { stores: [&memory, &*first] }, &mut chance);
    let second = second_node(&first, tables, vec![1]);
    let pair = Pair { stores: [&memory, &second] };
    for _ in 0..queries {
        pair.list(&mut chance, 400);
        let (limit, time) = (1 + chance.below(30) as usize, small(&mut chance));
        pair.ask(&time, |store| wait(store.wakes(100..600, time, None, limit))).unwrap();
        let (divisions, slots) = (vec!["a"], vec![0..200, 300..700]);
        let query = ExpiredQuery {
            namespace: NAMESPACE,
            divisions,
            slots,
            after: before(time),
            closed_before: 3,
            limit,
        };
        pair.ask(&query, |store| wait(store.expired(query.clone()))).unwrap();
    }
    pair.ask(&seed, |store| wait(store.check())).unwrap();
}

#[test]
fn simulated_tables_agree_with_memory_on_random_work() {
    for seed in 0..2 {
        compare_with(&open(&simulated_tables(), Tuning::tiny()), seed, 600);
    }
}

#[test]
fn two_nodes_agree_with_memory_on_random_queries() {
    compare_two_nodes(&simulated_tables(), Tuning::tiny(), 0, 150);
}

mod on_replicas {
    use super::*;

    /// Each run takes a new seed, unless `STORE_SEED` has one.
    #[test]
    #[ignore = "needs Cassandra"]
    fn cassandra_agrees_with_memory() {
        let seed = std::env::var("STORE_SEED")
            .map_or(Uuid::now_v7().as_u128() as u64, |it| it.parse().unwrap());
        println!("seed {seed}");
        with_real_tables(|tables| compare_with(&open(&tables, eager()), seed, 600));
        with_real_tables(|tables| compare_two_nodes(&tables, eager(), seed, 200));
    }
}
