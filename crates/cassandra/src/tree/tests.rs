use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use fastrand::Rng;

use super::page::Page;
use super::*;
use crate::simulated::SimulatedTables;
use crate::tables::{Table, Tables as _};
use crate::tuning::Tuning;

impl Snapshot {
    /// How many pages its root reaches.
    pub(crate) async fn page_count(&self) -> usize {
        let (mut count, mut links) = (0, Vec::from_iter(self.root));
        while let Some(link) = links.pop() {
            count += 1;
            match &*self.pages.page(link.page).await.unwrap() {
                Page::Inner(children) => links.extend(children.iter().map(|child| child.link)),
                Page::Leaf(rows) => {
                    count += rows
                        .iter()
                        .filter_map(|row| row.blob().unwrap())
                        .flat_map(Blob::pages)
                        .count()
                }
            }
        }
        count
    }
}

struct Tree {
    tables: SimulatedTables,
    snapshot: Snapshot,
}

impl Tree {
    fn new(tuning: Tuning) -> Self {
        let tables = SimulatedTables::new(1);
        let pages = Pages::new(Arc::new(tables.clone()), tuning);
        Self { tables, snapshot: Snapshot::new(&pages, None, Vec::new()) }
    }

    async fn write_frozen(&mut self) {
        let frozen = Snapshot { active: Default::default(), ..self.snapshot.clone() };
        let series = Series::new(&frozen.pages, self.tables.new_id());
        let new = rewrite(&series, frozen.root, frozen.changes()).await.unwrap();
        frozen.pages.delete(&new.garbage).await.unwrap();
        self.snapshot.replace_root(new.root);
    }

    async fn write(&mut self, changes: impl Iterator<Item = Entry>) {
        self.snapshot.apply(changes.collect());
        self.snapshot.freeze();
        self.write_frozen().await;
    }

    fn stored_pages(&self) -> usize {
        self.tables.partitions(Table::Pages).len()
    }
}

fn key(number: u32) -> Bytes {
    format!("{number:010}").into()
}

fn change(
    chance: &mut Rng,
    model: &mut BTreeMap<Bytes, Bytes>,
    key: Bytes,
    deletes: bool,
) -> Entry {
    if deletes {
        model.remove(&key);
        return if chance.u8(..4) == 0 { Entry::delete(key) } else { Entry::delete_lazily(key) };
    }
    let len = chance.choice([0, 5, 20, 60, 60, 200, 300]).unwrap();
    let value = Bytes::from(vec![chance.u8(..); len]);
    match model.insert(key.clone(), value.clone()) {
        None if chance.bool() => Entry::insert(key, value),
        _ => Entry::put(key, value),
    }
}

async fn compare(chance: &mut Rng, snapshot: &Snapshot, model: &BTreeMap<Bytes, Bytes>) {
    let start = chance.u32(..1500);
    let (range, is_reverse) = (key(start)..key(start + chance.u32(..700)), chance.bool());
    let mut found = Vec::new();
    for row in snapshot.scan(range.clone()).reversed_if(is_reverse).all().await.unwrap() {
        found.push((row.key.clone(), snapshot.value(&row).await.unwrap()));
    }
    if is_reverse {
        found.reverse();
    }
    assert!(
        found.iter().map(|(key, value)| (key, value)).eq(model.range(range.clone())),
        "{range:?}"
    );
    assert!(snapshot.estimate(&range).await.unwrap().rows >= found.len() as u64);
    for key in (start..start + 20).map(key) {
        assert_eq!(snapshot.get(&key).await.unwrap().as_ref(), model.get(&key));
    }
}

#[tokio::test]
async fn it_equals_a_map_on_random_work_and_leaks_no_page() {
    for seed in 0..4 {
        let (mut chance, mut tree, mut model) =
            (Rng::with_seed(seed), Tree::new(Tuning::tiny()), BTreeMap::new());
        for round in 0..150 {
            let (start, width) = (chance.u32(..1500), chance.choice([30, 200, 1500]).unwrap());
            let deletions = if round % 75 < 40 { 2 } else { 10 };
            for _ in 0..chance.choice([3, 40, 400]).unwrap() {
                let (key, deletes) =
                    (key((start + chance.u32(..width)) % 1500), chance.u8(..10) < deletions);
                tree.snapshot.apply(vec![change(&mut chance, &mut model, key, deletes)]);
            }
            if chance.bool() {
                tree.snapshot.freeze()
            } else {
                tree.write_frozen().await
            }
            compare(&mut chance, &tree.snapshot, &model).await;
            assert_eq!(tree.stored_pages(), tree.snapshot.page_count().await, "seed {seed}");
        }
        tree.write((0..1500).map(key).map(Entry::delete)).await;
        assert_eq!((tree.snapshot.root, tree.stored_pages()), (None, 0));
    }
}

#[tokio::test]
async fn small_pages_are_merged() {
    let mut tree = Tree::new(Tuning::tiny());
    tree.write((0..2000).map(|number| Entry::put(key(number), vec![0; 36].into()))).await;
    assert!(tree.stored_pages() > 100);
    for start in (0..2000).step_by(20) {
        tree.write((start + 1..start + 20).map(key).map(Entry::delete)).await;
    }
    assert!(tree.stored_pages() < 30, "{}", tree.stored_pages());
}

#[tokio::test]
async fn random_keys_share_the_pages_that_they_cause() {
    let (mut chance, mut tree) = (Rng::with_seed(1), Tree::new(Tuning::default()));
    let mut row = |_| Entry::put(key(chance.u32(..)), vec![0; 66].into());
    tree.write((0..40_000).map(&mut row)).await;
    let before = tree.snapshot.pages.writes.load(Relaxed);
    for _ in 0..100 {
        tree.write((0..50).map(&mut row)).await;
    }
    let pages = tree.snapshot.pages.writes.load(Relaxed) - before;
    assert!(pages < 5000 / 8, "{pages}");
}

#[tokio::test]
async fn the_front_of_a_queue_costs_the_same_after_many_deletions() {
    let mut tree = Tree::new(Tuning::default());
    tree.write((0..20_000).map(|number| Entry::put(key(number), vec![0; 200].into()))).await;
    tree.write((0..15_000).map(key).map(Entry::delete)).await;
    let cold = Pages::new(Arc::new(tree.tables.clone()), Tuning::default());
    let snapshot = Snapshot::new(&cold, tree.snapshot.root, Vec::new());
    assert_eq!(snapshot.scan(prefixed(&[])).take(128).await.unwrap()[0].key, key(15_000));
    assert!(cold.reads.load(Relaxed) <= 5);
}
