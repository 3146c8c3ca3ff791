//! What a closed run looks like, whether its records are in the database or in a pack.

use store::{
    AttributeValue, Bytes, Comparison, ExecutionKey, NewRecord, RecordRange, SearchAttributeType,
    Snapshot, Store, Value, Write,
};

use crate::support::*;

type Records = Vec<(u64, Bytes)>;

const ALL: RecordRange =
    RecordRange { from: 0, to: u64::MAX, count_max: 1000, bytes_max: usize::MAX, reverse: false };

/// Appends records of these sizes. The first call begins the run, and closes it in the same commit.
fn write(shard: &Shard<'_>, key: &ExecutionKey, journal: &mut Records, sizes: &[usize]) {
    let mut writes = Vec::new();
    for size in sizes {
        let seq = journal.len() as u64 + 1;
        let bytes = Bytes::from(format!("{}{seq}{}", key.id, ".".repeat(*size)));
        journal.push((seq, bytes.clone()));
        let row = (seq == 1).then(|| closed(key, 0, 10));
        writes.push(Write {
            record: Some(NewRecord { seq, bytes }),
            row,
            ..Write::new(key.clone())
        });
    }
    shard.commit(writes);
}

fn expected(journal: &Records, range: RecordRange) -> Records {
    let mut records = journal.clone();
    records.retain(|(seq, _)| (range.from..=range.to).contains(seq));
    if range.reverse {
        records.reverse();
    }
    let mut bytes = 0;
    let fits = |(at, (_, record)): &(usize, (u64, Bytes))| {
        bytes += record.len();
        *at < range.count_max && (*at == 0 || bytes <= range.bytes_max)
    };
    records.into_iter().enumerate().take_while(fits).map(|(_, record)| record).collect()
}

#[track_caller]
fn assert_each_range(store: &dyn Store, key: &ExecutionKey, journal: &Records, bytes_max: usize) {
    let ends = || (0..=journal.len() as u64 + 1).chain([u64::MAX]);
    let limits = [(0, usize::MAX), (2, usize::MAX), (99, 0), (99, bytes_max), (99, usize::MAX)];
    for (from, to) in ends().flat_map(|from| ends().map(move |to| (from, to))) {
        for ((count_max, bytes_max), reverse) in
            limits.iter().flat_map(|it| [(*it, false), (*it, true)])
        {
            let range = RecordRange { from, to, count_max, bytes_max, reverse };
            assert!(wait(store.records(key, range)) == Ok(expected(journal, range)), "{range:?}");
        }
    }
}

pub(crate) fn each_range_of_a_closed_run_has_its_records(store: &dyn Store) {
    let shard = Shard::open(store);
    // In a pack, the second run has several blocks.
    let runs = [
        (key("a", 1), &[30, 0, 50][..], 60),
        (key("b", 2), &[40_000, 30_000, 9, 70_000, 20], 70_020),
    ];
    for (key, sizes, bytes_max) in runs {
        let mut journal = Vec::new();
        write(&shard, &key, &mut journal, sizes);
        assert_each_range(store, &key, &journal, bytes_max);
    }
    check(store);
}

pub(crate) fn a_closed_run_takes_further_records_and_snapshots(store: &dyn Store) {
    let (shard, a, mut journal) = (Shard::open(store), key("a", 1), Vec::new());
    write(&shard, &a, &mut journal, &[40, 40, 40]);
    write(&shard, &a, &mut journal, &[40, 40]);
    assert_each_range(store, &a, &journal, 130);
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    let folded = loaded.snapshot.map_or(0, |snapshot| snapshot.seq as usize);
    assert!(folded <= 3 && loaded.records == journal[folded..]);
    let snapshot = Snapshot { seq: 4, bytes: "folded".into() };
    shard.commit(vec![Write { snapshot: Some(snapshot.clone()), ..Write::new(a.clone()) }]);
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    assert_eq!((loaded.snapshot, &loaded.records[..]), (Some(snapshot), &journal[4..]));
    for seq in [1, 3, 5, 7] {
        assert!(Shard::open(store).try_commit(vec![append(&a, seq)]).is_err(), "{seq}");
    }
    assert_eq!(wait(store.records(&a, ALL)), Ok(journal));
    check(store);
}

pub(crate) fn a_closed_run_is_reached_only_under_its_key_and_goes_whole(store: &dyn Store) {
    let (shard, a) = (Shard::open(store), key("a", 1));
    write(&shard, &a, &mut Vec::new(), &[9, 9, 9]);
    let is_gone = |key: &ExecutionKey| {
        let found =
            [ALL, RecordRange { to: 1, ..ALL }].map(|range| wait(store.records(key, range)));
        wait(store.load(key)) == Ok(None) && found == [Ok(Vec::new()), Ok(Vec::new())]
    };
    assert!(!is_gone(&a));
    assert!(is_gone(&ExecutionKey { namespace: OTHER_NAMESPACE, ..a.clone() }));
    assert!(is_gone(&ExecutionKey { id: "b".into(), ..a.clone() }));
    shard.commit(vec![delete(&a)]);
    assert!(is_gone(&a));
    assert_eq!(wait(store.check()).unwrap().records, 0);
    check(store);
}

pub(crate) fn closed_runs_keep_their_rows_and_attributes(store: &dyn Store) {
    let (shard, a, b) = (Shard::open(store), key("a", 1), key("b", 2));
    let row = |key, size| with(closed(key, 0, 10), &[("Size", AttributeValue::Int(size))]);
    shard.commit(vec![
        Write { wake_at: Some(Some(99)), ..begin(&a, row(&a, 1)) },
        begin(&b, row(&b, 2)),
    ]);
    let size = attribute("Size", SearchAttributeType::Int);
    assert_eq!(matching(store, &compare(&size, Comparison::Gt, Value::Int(1))), [2]);
    assert_eq!(wait(store.current(7, NAMESPACE, 0, "a")), Ok(Some(a.clone())));
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    assert_eq!((loaded.row, loaded.wake_at), (closed(&a, 0, 10), Some(99)));
    assert_eq!(wait(store.records(&b, ALL)), Ok(vec![(1, record(1).bytes)]));
}
