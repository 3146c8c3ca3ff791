//! The pack index, cuts and recalls.

mod postgres;
mod sqlite;

use std::sync::Arc;

use store::packs::{
    ClosedQuery, ClosedRun, Cut, Pack, PackQuery, PackState, PackTotal, Packs, Pointer, Recall,
};
use store::{Bytes, ExecutionKey, MemoryStore, Row, Snapshot, Store, StoreError, Uuid, Write};

use crate::support::{
    Folder, NAMESPACE, OTHER_NAMESPACE, Shard, append, begin, check, closed, delete, key, record,
    row, wait,
};

/// Runs each case against a new store of each kind.
macro_rules! on_each_store {
    ($($case:ident),+ $(,)?) => {
        $(mod $case {
            #[test]
            fn in_memory() {
                super::$case(&super::MemoryStore::new());
            }
            #[test]
            #[ignore = "needs PostgreSQL"]
            fn in_postgres() {
                super::$case(&crate::postgres::new_store());
            }
            #[test]
            fn in_sqlite() {
                let folder = super::Folder::new();
                super::$case(&folder.open());
            }
            #[test]
            fn in_sqlite_with_redo() {
                let folder = super::Folder::new();
                super::$case(&folder.open_with_redo());
            }
        })+
    };
}

on_each_store! {
    there_is_no_pack_index_until_it_is_prepared,
    a_row_changes_only_from_the_revision_before,
    packs_are_listed_by_namespace_state_and_close_times,
    closed_runs_come_in_the_order_of_their_close_times,
    a_cut_and_a_recall_keep_the_later_records,
    a_refused_cut_harms_nothing,
    cuts_keep_their_place_among_commits,
    many_cuts_take_several_transactions,
    a_pointer_without_its_pack_is_damage,
}

const BODY: Bytes = Bytes::from_static(b"place and stub");

/// A new row for a pack that takes pointers.
pub(crate) fn pack(number: u128) -> Pack {
    Pack {
        id: Uuid::from_u128(number),
        namespace: NAMESPACE,
        revision: 1,
        state: PackState::Used,
        since: -5,
        bytes: 1000,
        runs: 10,
        closed: (10, 20),
        body: Bytes::from_static(b"generation"),
    }
}

fn prepared(store: &dyn Store) -> Arc<dyn Packs> {
    let packs = store.packs().unwrap();
    wait(packs.prepare()).unwrap();
    packs
}

fn all_packs() -> PackQuery {
    PackQuery { limit: usize::MAX, ..PackQuery::default() }
}

/// The writes of a closed run with three records and a snapshot.
fn whole_run(key: &ExecutionKey) -> Vec<Write> {
    let snapshot = Some(Snapshot { seq: 3, bytes: "state".into() });
    vec![
        begin(key, row(key)),
        append(key, 2),
        Write { row: Some(closed(key, 0, 10)), snapshot, ..append(key, 3) },
    ]
}

fn closed_run(shard: &Shard<'_>, number: u128) -> ExecutionKey {
    let key = key(&format!("run {number}"), number);
    shard.commit(whole_run(&key));
    key
}

fn cut(key: &ExecutionKey) -> Cut {
    Cut { shard: 1, key: key.clone(), last: 3, body: BODY }
}

fn recall(key: &ExecutionKey) -> Recall {
    let records = (1..=3).map(|seq| record(seq).bytes).collect();
    Recall { shard: 1, key: key.clone(), pack: pack(1).id, records }
}

/// To the first pack.
fn pointer() -> Pointer {
    Pointer { pack: pack(1).id, body: BODY }
}

fn journal(packs: &dyn Packs, key: &ExecutionKey) -> Vec<(u64, Bytes)> {
    wait(packs.journals(vec![key.clone()])).unwrap().remove(0)
}

fn records(seqs: std::ops::RangeInclusive<u64>) -> Vec<(u64, Bytes)> {
    seqs.map(|seq| (seq, record(seq).bytes)).collect()
}

fn there_is_no_pack_index_until_it_is_prepared(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), store.packs().unwrap());
    let a = closed_run(&shard, 1);
    assert_eq!(wait(packs.get(pack(1).id)), Ok(None));
    assert_eq!(wait(packs.list(all_packs())), Ok(vec![]));
    assert_eq!(wait(packs.totals()), Ok(vec![]));
    assert_eq!(wait(packs.pointers(vec![a.clone()])), Ok(vec![None]));
    assert_eq!(wait(packs.recall(vec![recall(&a)])), Ok(vec![false]));
    assert!(wait(packs.remove(pack(1).id, 1)).is_err());
    assert!(wait(packs.cut(pack(1), vec![cut(&a)])).is_err());
    shard.commit(vec![append(&a, 4)]);
    assert_eq!(journal(&*packs, &a), records(1..=4));

    wait(packs.prepare()).unwrap();
    assert_eq!(wait(packs.put(pack(1))), Ok(true));
    wait(packs.prepare()).unwrap();
    assert_eq!(wait(packs.get(pack(1).id)), Ok(Some(pack(1))));
    wait(store.close()).unwrap();
    assert_eq!(wait(packs.put(pack(2))), Err(StoreError::Closed));
    assert_eq!(wait(packs.totals()), Err(StoreError::Closed));
}

fn a_row_changes_only_from_the_revision_before(store: &dyn Store) {
    let (packs, id) = (prepared(store), pack(1).id);
    let put =
        |revision| wait(packs.put(Pack { revision, since: revision as i64, ..pack(1) })).unwrap();
    assert_eq!([0, 2, 1, 1, 3, 2, 2].map(put), [false, false, true, false, false, true, false]);
    assert_eq!(wait(packs.get(id)), Ok(Some(Pack { revision: 2, since: 2, ..pack(1) })));
    assert_eq!(
        [1, 3, 2, 2].map(|revision| wait(packs.remove(id, revision)).unwrap()),
        [false, false, true, false]
    );
    assert!(!put(3));
    assert_eq!(wait(packs.get(id)), Ok(None));
}

fn packs_are_listed_by_namespace_state_and_close_times(store: &dyn Store) {
    let packs = prepared(store);
    let rows = [
        Pack { closed: (21, 30), ..pack(3) },
        Pack { state: PackState::Archive, ..pack(2) },
        Pack { namespace: OTHER_NAMESPACE, ..pack(4) },
        pack(1),
    ];
    assert!(rows.into_iter().all(|pack| wait(packs.put(pack)).unwrap()));
    let ids = |query| {
        Vec::from_iter(wait(packs.list(query)).unwrap().iter().map(|pack| pack.id.as_u128()))
    };
    let after = Some(pack(3).id);
    assert_eq!(ids(PackQuery { limit: 3, ..all_packs() }), [1, 2, 3]);
    assert_eq!(ids(PackQuery { after, ..all_packs() }), [4]);
    assert_eq!(ids(PackQuery { after, newest_first: true, ..all_packs() }), [2, 1]);
    assert_eq!(
        ids(PackQuery { namespace: Some(NAMESPACE), state: Some(PackState::Used), ..all_packs() }),
        [1, 3]
    );
    assert_eq!(ids(PackQuery { closed: Some(20..21), ..all_packs() }), [1, 2, 4]);
    assert_eq!(ids(PackQuery { closed: Some(21..i64::MAX), ..all_packs() }), [3]);
    assert_eq!(ids(PackQuery { closed: Some(i64::MIN..10), ..all_packs() }), [0; 0]);
    let total = |namespace, state, packs| PackTotal {
        namespace,
        state,
        packs,
        runs: packs * 10,
        bytes: packs * 1000,
    };
    let totals = vec![
        total(NAMESPACE, PackState::Used, 2),
        total(NAMESPACE, PackState::Archive, 1),
        total(OTHER_NAMESPACE, PackState::Used, 1),
    ];
    assert_eq!(wait(packs.totals()), Ok(totals));
}

fn closed_runs_come_in_the_order_of_their_close_times(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let [late, tie, first, open, owner, hidden, not_due] =
        [1, 2, 3, 4, 5, 6, 7].map(|it| key(&it.to_string(), it));
    let elsewhere = ExecutionKey { slot: 8, ..key("8", 8) };
    shard.commit(vec![
        begin(&late, closed(&late, 1, 6)),
        begin(&tie, closed(&tie, 0, 6)),
        Write { wake_at: Some(Some(99)), ..begin(&first, closed(&first, 2, 5)) },
        begin(&open, row(&open)),
        Write {
            owned_rows: vec![("k".into(), Some("v".into()))],
            ..begin(&owner, closed(&owner, 0, 5))
        },
        begin(&hidden, Row { division: Some("d".into()), ..closed(&hidden, 0, 5) }),
        begin(&not_due, closed(&not_due, 0, 7)),
        begin(&elsewhere, closed(&elsewhere, 0, 5)),
    ]);
    let query = ClosedQuery {
        namespace: NAMESPACE,
        division: None,
        slots: vec![0..1, 7..8],
        closed_before: 7,
        after: None,
        limit: 2,
    };
    let found = |query| {
        Vec::from_iter(
            wait(packs.closed(query)).unwrap().iter().map(|run| run.key.run_id.as_u128()),
        )
    };
    let page = wait(packs.closed(query.clone())).unwrap();
    assert_eq!(
        page[0],
        ClosedRun {
            row: closed(&first, 2, 5),
            key: first.clone(),
            wake_at: Some(99),
            is_cold: false
        }
    );
    assert_eq!(found(query.clone()), [3, 2]);
    assert_eq!(
        found(ClosedQuery {
            after: Some(page[1].cursor()),
            closed_before: i64::MAX,
            limit: 9,
            ..query.clone()
        }),
        [1, 7]
    );
    assert_eq!(found(ClosedQuery { division: Some("d".into()), ..query.clone() }), [6]);
    assert_eq!(
        found(ClosedQuery {
            slots: (8..2000).map(|slot| slot..slot + 1).collect(),
            ..query.clone()
        }),
        [8]
    );
    assert_eq!(found(ClosedQuery { slots: vec![], ..query.clone() }), [0; 0]);

    // The pointer of a run with one record has the number 1.
    let cuts = vec![Cut { last: 1, ..cut(&first) }, Cut { last: 1, ..cut(&owner) }];
    assert_eq!(wait(packs.cut(pack(1), cuts)), Ok(Some(vec![true, false])));
    assert_eq!(
        Vec::from_iter(wait(packs.closed(query)).unwrap().iter().map(|run| run.is_cold)),
        [true, false]
    );
}

fn a_cut_and_a_recall_keep_the_later_records(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let (a, b) = (closed_run(&shard, 1), closed_run(&shard, 2));
    assert_eq!(wait(packs.cut(pack(1), vec![cut(&a)])), Ok(Some(vec![true])));
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    assert_eq!((loaded.snapshot, loaded.records), (None, vec![(3, pointer().encode())]));
    let keys = vec![b.clone(), a.clone(), ExecutionKey { kind: 1, ..a.clone() }, a.clone()];
    let cold = Some((3, pointer()));
    assert_eq!(wait(packs.pointers(keys.clone())), Ok(vec![None, cold.clone(), None, cold]));

    shard.commit(vec![Write {
        snapshot: Some(Snapshot { seq: 4, bytes: "stub".into() }),
        ..append(&a, 4)
    }]);
    let of_a = [vec![(3, pointer().encode())], records(4..=4)].concat();
    assert_eq!(wait(packs.journals(keys)), Ok(vec![records(1..=3), of_a.clone(), vec![], of_a]));
    check(store);

    let recalls = vec![
        Recall { pack: pack(2).id, ..recall(&a) },
        Recall { records: vec![record(1).bytes], ..recall(&a) },
        Recall { shard: 2, ..recall(&a) },
        recall(&b),
        recall(&a),
        recall(&a),
    ];
    assert_eq!(wait(packs.recall(recalls)), Ok(vec![false, false, false, false, true, false]));
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    assert_eq!((loaded.snapshot, loaded.records), (None, records(1..=4)));
    shard.commit(vec![append(&a, 5)]);
    check(store);
}

fn a_refused_cut_harms_nothing(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let (a, open) = (closed_run(&shard, 1), key("open", 2));
    shard.begin(&open, row(&open));
    assert_eq!(wait(packs.cut(Pack { revision: 2, ..pack(1) }, vec![cut(&a)])), Ok(None));
    let retired = Pack { state: PackState::Retired, ..pack(2) };
    assert_eq!(wait(packs.cut(retired, vec![cut(&a)])), Ok(Some(vec![false])));
    let refused = vec![
        Cut { last: 2, ..cut(&a) },
        Cut { last: 4, ..cut(&a) },
        Cut { shard: 2, ..cut(&a) },
        cut(&ExecutionKey { slot: 8, ..a.clone() }),
        cut(&key("gone", 3)),
        Cut { last: 1, ..cut(&open) },
    ];
    assert_eq!(wait(packs.cut(pack(3), refused)), Ok(Some(vec![false; 6])));
    assert_eq!(journal(&*packs, &a), records(1..=3));

    assert_eq!(wait(packs.cut(pack(1), vec![cut(&a), cut(&a)])), Ok(Some(vec![true, false])));
    assert_eq!(wait(packs.cut(pack(4), vec![cut(&a)])), Ok(Some(vec![false])));
    shard.commit(vec![append(&a, 4), append(&open, 2)]);
    shard.commit(vec![delete(&a), delete(&open)]);
    assert_eq!(wait(store.check()), Ok(store::Check::default()));
}

/// Nobody waits in between, so the commits are in the queue or in the redo log.
fn cuts_keep_their_place_among_commits(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let [grown, deleted, begun, begun_again] = [1, 2, 3, 4].map(|it| key(&it.to_string(), it));
    let commit = |writes| store.commit(shard.batch(writes));
    let mut commits = Vec::from([&grown, &deleted, &begun_again].map(|key| commit(whole_run(key))));
    commits.push(commit(vec![
        delete(&deleted),
        delete(&begun_again),
        begin(&begun_again, row(&begun_again)),
    ]));
    commits.extend([commit(vec![append(&grown, 4)]), commit(whole_run(&begun))]);
    let made = packs.cut(pack(1), [&grown, &deleted, &begun, &begun_again].map(cut).into());
    let refused = packs.put(pack(1));
    commits.push(commit(vec![append(&begun, 4)]));
    let recalled = packs.recall(vec![recall(&begun)]);
    commits.push(commit(vec![append(&begun, 5)]));

    assert_eq!(wait(made), Ok(Some(vec![false, false, true, false])));
    assert_eq!((wait(refused), wait(recalled)), (Ok(false), Ok(vec![true])));
    assert!(commits.into_iter().all(|commit| wait(commit).is_ok()));
    assert_eq!(journal(&*packs, &begun), records(1..=5));
    check(store);
}

fn many_cuts_take_several_transactions(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let keys = Vec::from_iter((1..=500).map(|it| key(&it.to_string(), it)));
    shard.commit(keys.iter().flat_map(whole_run).collect());
    let cuts = Vec::from_iter(keys.iter().map(cut));

    // The row changes after the first transaction, so no further pointer may name the pack.
    let made = packs.cut(pack(1), cuts.clone());
    assert_eq!(wait(packs.put(Pack { revision: 2, ..pack(1) })), Ok(true));
    let first = wait(made).unwrap().unwrap();
    assert_eq!((first.len(), first[0], first[499]), (500, true, false));
    let pointers = wait(packs.pointers(keys.clone())).unwrap();
    assert_eq!(Vec::from_iter(pointers.iter().map(Option::is_some)), first);

    let rest = wait(packs.cut(Pack { revision: 3, ..pack(1) }, cuts)).unwrap().unwrap();
    assert_eq!(rest, Vec::from_iter(first.iter().map(|is_made| !is_made)));
    assert!(wait(packs.get(pack(1).id)).unwrap().unwrap().revision > 3);
    assert_eq!(wait(store.check()).unwrap().records, 500);
    assert_eq!(wait(packs.recall(keys.iter().map(recall).collect())), Ok(vec![true; 500]));
    assert_eq!(wait(packs.journals(keys)), Ok(vec![records(1..=3); 500]));
}

fn a_pointer_without_its_pack_is_damage(store: &dyn Store) {
    let (shard, packs) = (Shard::open(store), prepared(store));
    let gaps = || wait(store.check()).unwrap().gaps;
    wait(packs.cut(pack(1), vec![cut(&closed_run(&shard, 1))])).unwrap();
    for (revision, state, expected) in
        [(2, PackState::Archive, 0), (3, PackState::Retired, 1), (4, PackState::Used, 0)]
    {
        assert_eq!(wait(packs.put(Pack { revision, state, ..pack(1) })), Ok(true));
        assert_eq!(gaps(), expected, "{state:?}");
    }
    assert_eq!(wait(packs.remove(pack(1).id, 4)), Ok(true));
    assert_eq!(gaps(), 1);
}

/// Closed runs with `count` records of 300 bytes each. The records of all runs lie between each other.
fn write_interleaved(shard: &Shard<'_>, numbers: std::ops::Range<u128>, count: u64) -> Vec<Cut> {
    let keys = Vec::from_iter(numbers.map(|it| key(&it.to_string(), it)));
    for seq in 1..=count {
        let record = Some(store::NewRecord { seq, bytes: vec![7; 300].into() });
        let write = |key: &ExecutionKey| Write {
            record: record.clone(),
            row: (seq == 1).then(|| closed(key, 0, 10)),
            ..Write::new(key.clone())
        };
        shard.commit(keys.iter().map(write).collect());
    }
    keys.iter().map(|key| Cut { last: count, body: vec![7; 200].into(), ..cut(key) }).collect()
}
