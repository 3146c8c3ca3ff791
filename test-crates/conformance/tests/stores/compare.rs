//! The stores do the same random work and must give the same answers.

use store::packs::{ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackState, Recall};
use store::{
    AttributeValue, Batch, Column, Comparison, ExecutionKey, Filter, MemoryStore, NewRecord,
    OrderBy, Page, RecordRange, Row, SearchAttributeType, Snapshot, Store, StoreError, Uuid, Value,
    Write,
};

use crate::support::*;

mod owners;

/// A small generator (splitmix64): the same seed gives the same work everywhere.
struct Chance(u64);

impl Chance {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.below(values.len() as u64) as usize].clone()
    }

    fn vec<T>(&mut self, count_max: u64, mut make: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.below(count_max + 1)).map(|_| make(self)).collect()
    }
}

/// An index may have only the beginning of a long text.
macro_rules! long {
    ($end:literal) => {
        concat!(
            "a123456789b123456789c123456789d123456789e123456789",
            "f123456789g123456789h123456789i123456789j12345",
            $end
        )
    };
}

const TEXTS: [&str; 13] = [
    "",
    "a",
    "ab",
    "A",
    "a b",
    "é",
    "a\u{10FFFF}",
    "a\0b",
    "0000",
    "Ab, cd-EF",
    long!(""),
    long!("x"),
    long!("y"),
];
const NAMES: [&str; 3] = ["x", "y", "z"];
const TYPES: [SearchAttributeType; 7] = [
    SearchAttributeType::Keyword,
    SearchAttributeType::Text,
    SearchAttributeType::Int,
    SearchAttributeType::Double,
    SearchAttributeType::Bool,
    SearchAttributeType::Datetime,
    SearchAttributeType::KeywordList,
];

fn text(chance: &mut Chance) -> String {
    chance.pick(&TEXTS).to_owned()
}

fn small(chance: &mut Chance) -> i64 {
    chance.below(7) as i64 - 3
}

fn int(chance: &mut Chance) -> i64 {
    if chance.one_in(8) { chance.pick(&[i64::MIN, i64::MAX, 1 << 53]) } else { small(chance) }
}

fn double(chance: &mut Chance) -> f64 {
    chance.pick(&[0.0, -0.0, 0.5, 1.0, -1.0, 1e300, f64::INFINITY, f64::NEG_INFINITY, f64::NAN])
}

/// Times of rows. There are few different ones, so that rows have equal values.
fn time(chance: &mut Chance) -> i64 {
    chance.below(5) as i64
}

/// The number of runs. There are few, so that most writes change an existing one.
const RUNS: u64 = 25;

/// One of the runs. Sometimes another part of its key is wrong.
fn some_key(chance: &mut Chance) -> ExecutionKey {
    let mut key = key_of(chance.below(RUNS) + 1);
    if chance.one_in(25) {
        let other = key_of(chance.below(RUNS) + 1);
        match chance.below(4) {
            0 => key.slot = other.slot,
            1 => key.namespace = other.namespace,
            2 => key.kind = other.kind,
            _ => key.id = other.id,
        }
    }
    key
}

/// The key of the run with this number, which is always the same.
fn key_of(number: u64) -> ExecutionKey {
    ExecutionKey {
        slot: (number % 5) as u16,
        namespace: if number.is_multiple_of(8) { OTHER_NAMESPACE } else { NAMESPACE },
        kind: (number % 3) as u8,
        id: TEXTS[(number % 6) as usize].into(),
        run_id: run(u128::from(number)),
    }
}

fn attribute(chance: &mut Chance) -> AttributeValue {
    match chance.pick(&TYPES) {
        SearchAttributeType::Keyword => AttributeValue::Keyword(text(chance)),
        SearchAttributeType::Text => AttributeValue::Text(text(chance)),
        SearchAttributeType::Int => AttributeValue::Int(int(chance)),
        SearchAttributeType::Double => AttributeValue::Double(double(chance)),
        SearchAttributeType::Bool => AttributeValue::Bool(chance.one_in(2)),
        SearchAttributeType::Datetime => AttributeValue::Datetime(int(chance)),
        SearchAttributeType::KeywordList => AttributeValue::KeywordList(chance.vec(3, text)),
    }
}

fn some_row(chance: &mut Chance, key: &ExecutionKey) -> Row {
    let attributes =
        NAMES.iter().filter(|_| chance.0 & 1 == 0).map(|name| (*name).into()).collect::<Vec<_>>();
    let relative = |chance: &mut Chance| (text(chance).into(), run(chance.below(4).into()));
    Row {
        current: !chance.one_in(3),
        status: chance.below(4) as i32,
        workflow_type: text(chance).into(),
        task_queue: text(chance).into(),
        start_time: time(chance),
        execution_time: time(chance),
        close_time: chance.one_in(2).then(|| time(chance)),
        history_length: small(chance),
        history_size: small(chance),
        state_transition_count: small(chance),
        parent: chance.one_in(3).then(|| relative(chance)),
        root: if chance.one_in(3) { relative(chance) } else { (key.id.clone(), key.run_id) },
        memo: text(chance).into_bytes().into(),
        search_attributes: text(chance).into_bytes().into(),
        attributes: attributes.into_iter().map(|name| (name, attribute(chance))).collect(),
        division: chance.one_in(4).then(|| text(chance).into()),
    }
}

/// A write that is usually valid.
fn some_write(chance: &mut Chance, last: impl Fn(&ExecutionKey) -> u64) -> Write {
    let key = some_key(chance);
    let last = last(&key);
    if chance.one_in(12) {
        return delete(&key);
    }
    let mut write = Write::new(key);
    if last == 0 || chance.one_in(2) {
        let seq = if chance.one_in(15) { chance.below(4) } else { last + 1 };
        let bytes = vec![chance.next() as u8; chance.below(40) as usize].into();
        write.record = Some(NewRecord { seq, bytes });
    }
    if last == 0 || chance.one_in(3) {
        write.row = Some(some_row(chance, &write.key));
    }
    if chance.one_in(6) {
        let bytes = vec![chance.next() as u8; 10].into();
        write.snapshot = Some(Snapshot { seq: chance.below(last + 2), bytes });
    }
    if chance.one_in(3) {
        write.wake_at = Some((!chance.one_in(3)).then(|| small(chance)));
    }
    if chance.one_in(40) {
        write.delete = true;
    }
    write
}

fn column(chance: &mut Chance) -> Column {
    match chance.below(25) {
        0 => Column::WorkflowId,
        1 => Column::RunId,
        2 => Column::WorkflowType,
        3 => Column::Status,
        4 => Column::TaskQueue,
        5 => Column::StartTime,
        6 => Column::ExecutionTime,
        7 => Column::CloseTime,
        8 => Column::HistoryLength,
        9 => Column::HistorySize,
        10 => Column::StateTransitionCount,
        11 => Column::ExecutionDuration,
        12 => Column::ParentWorkflowId,
        13 => Column::ParentRunId,
        14 => Column::RootWorkflowId,
        15 => Column::RootRunId,
        16 => Column::Division,
        _ => Column::Attribute(chance.pick(&NAMES).into(), chance.pick(&TYPES)),
    }
}

/// A value that usually fits the column.
fn value(chance: &mut Chance, column: &Column) -> Value {
    if chance.one_in(60) {
        return chance.pick(&[Value::Null, Value::Bool(true), Value::Double(f64::NAN)]);
    }
    match column {
        Column::WorkflowId
        | Column::WorkflowType
        | Column::TaskQueue
        | Column::ParentWorkflowId
        | Column::RootWorkflowId
        | Column::Division
        | Column::Attribute(
            _,
            SearchAttributeType::Keyword
            | SearchAttributeType::Text
            | SearchAttributeType::KeywordList,
        ) => Value::Text(text(chance)),
        Column::RunId | Column::ParentRunId | Column::RootRunId => {
            let run_id = run(chance.below(26).into());
            match chance.below(4) {
                0 => Value::Text(text(chance)),
                1 => Value::Text(run_id.to_string()),
                2 => Value::Text(run_id.simple().to_string()),
                _ => Value::Uuid(run_id),
            }
        }
        Column::Attribute(_, SearchAttributeType::Bool) => Value::Bool(chance.one_in(2)),
        Column::Attribute(_, SearchAttributeType::Double) if chance.one_in(2) => {
            Value::Double(double(chance))
        }
        _ => Value::Int(int(chance)),
    }
}

fn filter(chance: &mut Chance, depth: u32) -> Filter {
    if depth > 0 && chance.one_in(2) {
        return match chance.below(3) {
            0 => Filter::And(chance.vec(3, |chance| filter(chance, depth - 1))),
            1 => Filter::Or(chance.vec(3, |chance| filter(chance, depth - 1))),
            _ => Filter::Not(Box::new(filter(chance, depth - 1))),
        };
    }
    let column = column(chance);
    let several = matches!(
        column,
        Column::Attribute(_, SearchAttributeType::Text | SearchAttributeType::KeywordList)
    );
    if several && !chance.one_in(10) {
        return match (chance.below(3), &column) {
            (0, _) => Filter::IsNull(column),
            (_, Column::Attribute(_, SearchAttributeType::Text)) => {
                Filter::AnyToken { column, tokens: chance.vec(3, text) }
            }
            _ => Filter::Contains { column, values: chance.vec(3, text) },
        };
    }
    match chance.below(11) {
        10 => Filter::HasPart {
            column,
            text: chance.pick(&["", "A", "B", "É", "\0", "\x01", "00", "D-e"]).into(),
        },
        0 => Filter::True,
        1 => Filter::IsNull(column),
        2 => Filter::StartsWith {
            column,
            prefix: chance.pick(&["", "a", "0000", "a\u{10FFFF}", long!(""), long!("x")]).into(),
        },
        3 => {
            let values = chance.vec(4, |chance| value(chance, &column));
            Filter::In { column, values }
        }
        4 => {
            let (low, high) = (value(chance, &column), value(chance, &column));
            Filter::Between { column, low, high }
        }
        _ => {
            use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
            let op = chance.pick(&[Eq, Ne, Lt, Le, Gt, Ge]);
            let value = value(chance, &column);
            Filter::Compare { column, op, value }
        }
    }
}

/// What was refused, without the text.
fn kind(error: StoreError) -> String {
    match error {
        StoreError::Conflict { run_id, .. } => format!("conflict at {run_id}"),
        StoreError::InvalidFilter { .. } => "invalid filter".into(),
        other => other.to_string(),
    }
}

struct Pair<'a> {
    stores: [&'a dyn Store; 2],
}

impl Pair<'_> {
    /// Asks both stores. Their answers must be equal.
    #[track_caller]
    fn ask<T: PartialEq + std::fmt::Debug>(
        &self,
        context: &dyn std::fmt::Debug,
        ask: impl Fn(&dyn Store) -> Result<T, StoreError>,
    ) -> Result<T, String> {
        let [one, other] = self.stores.map(|store| ask(store).map_err(kind));
        assert_eq!(one, other, "{context:#?}");
        one
    }

    fn commit(&self, chance: &mut Chance, epochs: &mut [u64; 3]) {
        let shard = chance.below(3) as u32;
        let current = epochs[shard as usize];
        let epoch = if chance.one_in(20) { current.wrapping_sub(1) } else { current };
        let mut writes: Vec<Write> = Vec::new();
        for _ in 0..chance.below(4) {
            let stored = |key: &ExecutionKey| {
                let all = all_records();
                wait(self.stores[0].records(key, all)).unwrap().last().map_or(0, |(seq, _)| *seq)
            };
            let staged = |key: &ExecutionKey| {
                let of_run = writes.iter().filter(|write| write.key == *key);
                let last = of_run.filter_map(|write| write.record.as_ref()).next_back();
                last.map_or_else(|| stored(key), |record| record.seq)
            };
            let write = some_write(chance, staged);
            writes.push(write);
        }
        let batch = Batch { shard, epoch, writes, audit: Vec::new() };
        let answer = self.ask(&batch, |store| wait(store.commit(batch.clone())));
        // Usually the shard reacts to a refusal as it should.
        if answer.is_err() && !chance.one_in(3) {
            epochs[shard as usize] =
                self.ask(&shard, |store| wait(store.open_epoch(shard, None))).unwrap();
        }
    }

    fn read(&self, chance: &mut Chance) {
        let key = some_key(chance);
        let (slot, namespace) = (key.slot, key.namespace);
        self.ask(&key, |store| wait(store.current(slot, namespace, key.kind, &key.id))).unwrap();
        self.ask(&key, |store| wait(store.load(&key))).unwrap();
        let range = RecordRange {
            from: chance.below(4),
            to: chance.pick(&[0, 2, 5, u64::MAX]),
            count_max: chance.below(5) as usize,
            bytes_max: chance.below(100) as usize,
            reverse: chance.one_in(2),
        };
        self.ask(&range, |store| wait(store.records(&key, range))).unwrap();
        let start = chance.below(5) as u16;
        let slots = start..start + chance.below(3) as u16;
        let before = small(chance);
        let first =
            self.ask(&slots, |store| wait(store.wakes(slots.clone(), before, None, 3))).unwrap();
        let after = first.last().map(store::Wake::cursor);
        self.ask(&after, |store| wait(store.wakes(slots.clone(), before, after, 3))).unwrap();
    }

    /// A page of closed runs. It returns what it has found.
    fn closed(&self, chance: &mut Chance) -> Vec<ClosedRun> {
        let mut query = ClosedQuery {
            namespace: NAMESPACE,
            division: chance.one_in(5).then(|| text(chance)),
            slots: vec![0..chance.below(4) as u16, 3..5],
            closed_before: chance.pick(&[2, i64::MAX]),
            after: None,
            limit: chance.below(6) as usize,
        };
        let ask = |query: &ClosedQuery| {
            self.ask(query, |store| wait(store.packs().unwrap().closed(query.clone()))).unwrap()
        };
        let mut runs = ask(&query);
        query.after = runs.last().map(ClosedRun::cursor);
        runs.extend(ask(&query));
        runs
    }

    /// Cuts some runs into a pack and recalls others. Most of that is valid. Returns how many of both were made.
    fn move_runs(&self, chance: &mut Chance) -> [usize; 2] {
        let mut keys = Vec::from_iter(self.closed(chance).into_iter().map(|run| run.key));
        keys.extend(chance.vec(2, some_key));
        let journals =
            self.ask(&keys, |store| wait(store.packs().unwrap().journals(keys.clone()))).unwrap();
        let pointers =
            self.ask(&keys, |store| wait(store.packs().unwrap().pointers(keys.clone()))).unwrap();
        let (mut cuts, mut recalls) = (Vec::new(), Vec::new());
        for ((key, journal), pointer) in keys.into_iter().zip(journals).zip(pointers) {
            let (shard, error) = (chance.below(4) as u32, u64::from(chance.one_in(8)));
            let last = journal.last().map_or(0, |(seq, _)| *seq) + error;
            cuts.push(Cut { shard, key: key.clone(), last, body: text(chance).into() });
            if let Some((seq, pointer)) = pointer {
                let records = (0..seq + error).map(|_| text(chance).into()).collect();
                recalls.push(Recall { shard, key, pack: pointer.pack, records });
            }
        }
        let pack = self.some_pack(chance);
        let cut = self.ask(&(&pack, &cuts), |store| {
            wait(store.packs().unwrap().cut(pack.clone(), cuts.clone()))
        });
        let recalled =
            self.ask(&recalls, |store| wait(store.packs().unwrap().recall(recalls.clone())));
        [cut.unwrap().unwrap_or_default(), recalled.unwrap()]
            .map(|made| made.iter().filter(|it| **it).count())
    }

    /// Usually the next revision of a row. Only the packs with even ids take pointers.
    fn some_pack(&self, chance: &mut Chance) -> Pack {
        let pack = crate::packs::pack(chance.below(6).into());
        let stored = self.ask(&pack, |store| wait(store.packs().unwrap().get(pack.id))).unwrap();
        let states = match pack.id.as_u128() % 2 {
            0 => [PackState::Used, PackState::Archive],
            _ => [PackState::Uploading, PackState::Retired],
        };
        Pack {
            namespace: chance.pick(&[NAMESPACE, OTHER_NAMESPACE]),
            revision: stored.map_or(0, |it| it.revision) + chance.pick(&[0, 1, 1, 1, 1, 2]),
            state: chance.pick(&states),
            runs: chance.below(9),
            closed: (small(chance), 3 + time(chance)),
            ..pack
        }
    }

    fn pack_index(&self, chance: &mut Chance) {
        let Pack { id, namespace, state, revision, .. } = self.some_pack(chance);
        if !state.takes_pointers() {
            self.ask(&id, |store| {
                wait(store.packs().unwrap().remove(id, revision.saturating_sub(1)))
            })
            .unwrap();
        }
        let query = PackQuery {
            namespace: chance.one_in(2).then_some(namespace),
            state: chance.one_in(2).then_some(state),
            closed: chance.one_in(2).then(|| small(chance) * 2..small(chance) * 2),
            newest_first: chance.one_in(2),
            after: chance.one_in(2).then_some(id),
            limit: chance.below(5) as usize,
        };
        self.ask(&query, |store| wait(store.packs().unwrap().list(query.clone()))).unwrap();
        self.ask(&"totals", |store| wait(store.packs().unwrap().totals())).unwrap();
    }

    /// Part of a list, page by page. The cursors must be equal, too.
    fn list(&self, chance: &mut Chance, limit_max: u64) {
        let filter = filter(chance, 3);
        let order = chance
            .vec(2, |chance| OrderBy { column: column(chance), descending: chance.one_in(2) });
        let limit = chance.below(limit_max + 1) as usize;
        let mut after: Option<Vec<u8>> = None;
        loop {
            let context = (&filter, &order, &after);
            let page: Result<Page, _> = self.ask(&context, |store| {
                wait(store.list(NAMESPACE, &filter, &order, after.as_deref(), limit))
            });
            after = match page {
                Ok(Page { next: Some(next), .. }) => Some(next),
                _ => break,
            };
        }
        let group_by = chance.vec(2, column);
        drop(
            self.ask(&(&filter, &group_by), |store| {
                wait(store.count(NAMESPACE, &filter, &group_by))
            }),
        );
    }
}

fn all_records() -> RecordRange {
    RecordRange { from: 1, to: u64::MAX, count_max: 1000, bytes_max: 1 << 20, reverse: false }
}

fn compare_sqlite(seed: u64, steps: usize) {
    let folder = Folder::new();
    compare_with(&folder.open(), seed, steps);
    compare_with(&Folder::new().open_with_redo(), seed, steps);
}

fn compare_postgres(seed: u64, steps: usize) {
    compare_with(&crate::postgres::new_store(), seed, steps);
}

fn compare_with(store: &dyn Store, seed: u64, steps: usize) {
    let memory = MemoryStore::new();
    let pair = Pair { stores: [&memory, store] };
    let mut chance = Chance(seed);
    let mut epochs = [0; 3];
    let mut moved = Vec::new();
    let packs_from = if store.packs().is_some() { steps / 3 } else { steps };
    for step in 0..steps {
        // The first third has no pack index, like most stores.
        if step == packs_from {
            pair.ask(&step, |store| wait(store.packs().unwrap().prepare())).unwrap();
        }
        match chance.below(if step < packs_from { 8 } else { 10 }) {
            0..4 => pair.commit(&mut chance, &mut epochs),
            4 | 5 => pair.read(&mut chance),
            6 | 7 => pair.list(&mut chance, 5),
            8 => moved.push(pair.move_runs(&mut chance)),
            _ => pair.pack_index(&mut chance),
        }
    }
    let has_moved = (0..2).all(|kind| moved.iter().any(|made| made[kind] > 0));
    assert!(has_moved || packs_from == steps, "seed {seed}: {moved:?}");
    let context = format!("seed {seed}");
    let checked = pair.ask(&context, |store| wait(store.check())).unwrap();
    assert_eq!((checked.orphans, checked.gaps, checked.doubles), (0, 0, 0), "{context}");
    // Some of the work must have been accepted.
    assert!(checked.executions > 3, "{context}: {checked:?}");
    // After everything is deleted, nothing may remain.
    let epoch = wait(memory.open_epoch(0, None)).unwrap();
    assert_eq!(wait(store.open_epoch(0, None)), Ok(epoch));
    let all = Filter::Or(vec![Filter::True, Filter::IsNull(Column::Division)]);
    let listed = [NAMESPACE, OTHER_NAMESPACE].map(|namespace| {
        let list = |store: &dyn Store| wait(store.list(namespace, &all, &[], None, 100));
        pair.ask(&context, list).unwrap().rows
    });
    let writes: Vec<_> = listed.iter().flatten().map(|(key, _)| delete(key)).collect();
    let batch = Batch { shard: 0, epoch, writes, audit: Vec::new() };
    pair.ask(&context, |store| wait(store.commit(batch.clone()))).unwrap();
    for namespace in [NAMESPACE, OTHER_NAMESPACE] {
        let count = pair.ask(&context, |store| wait(store.count(namespace, &all, &[]))).unwrap();
        assert_eq!(count, [(vec![], 0)]);
    }
    assert_eq!(pair.ask(&context, |store| wait(store.check())).unwrap(), store::Check::default());
}

#[test]
fn sqlite_agrees_with_memory_on_random_work() {
    for seed in 0..6 {
        compare_sqlite(seed, 600);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_agrees_with_memory_on_random_work() {
    for seed in 0..6 {
        compare_postgres(seed, 600);
    }
}

mod nightly {
    use super::*;

    /// Each run takes a new seed. To choose one: `STORE_SEED=17 STORE_STEPS=100000 cargo test --test stores -- --ignored nightly::`.
    #[test]
    #[ignore = "slow, and needs PostgreSQL"]
    fn the_stores_agree_on_much_random_work() {
        let number = |name: &str| std::env::var(name).ok().map(|text| text.parse().unwrap());
        let seed = number("STORE_SEED").unwrap_or_else(|| Uuid::now_v7().as_u128() as u64);
        let steps = number("STORE_STEPS").unwrap_or(20_000) as usize;
        println!("seed {seed}");
        compare_sqlite(seed, steps);
        compare_postgres(seed, steps);
    }
}
