//! Packs in a file: its format, crashes, the tools, and the room that a cut frees.

use std::ops::ControlFlow;

use rusqlite::Connection;
use store::{Part, SqliteStore};
use test_stores::BareWrapper;

use super::*;

fn number(folder: &Folder, pragma: &str) -> i64 {
    Connection::open(folder.file())
        .unwrap()
        .pragma_query_value(None, pragma, |row| row.get(0))
        .unwrap()
}

#[test]
fn the_pack_index_raises_the_format() {
    let folder = Folder::new();
    assert_eq!(SqliteStore::pack_totals(&folder.file()), Ok(vec![]));
    let store = folder.open();
    assert_eq!(wait(store.packs().unwrap().totals()), Ok(vec![]));
    assert_eq!(SqliteStore::list_packs(&folder.file(), &all_packs()), Ok(vec![]));
    drop(store);
    assert_eq!(number(&folder, "user_version"), 9);
    prepared(&folder.open());
    drop(folder.open());
    assert_eq!(number(&folder, "user_version"), 10);
}

#[test]
fn streams_and_packs_raise_the_format_in_any_order() {
    for packs_come_first in [true, false] {
        let folder = Folder::new();
        let store = folder.open_with_redo();
        if packs_come_first {
            prepared(&store);
        }
        assert_eq!([(); 2].map(|()| wait(store.raise_format())), [Ok(()), Ok(())]);
        assert_eq!(number(&folder.crashed(), "user_version"), 11);
        drop(store);
        assert_eq!(SqliteStore::pack_totals(&folder.file()), Ok(vec![]));
        a_cut_and_a_recall_keep_the_later_records(&folder.open());
        assert_eq!(number(&folder, "user_version"), 11);
    }
}

#[test]
fn a_wrapper_need_not_forward_the_raise() {
    let folder = Folder::new();
    let store = BareWrapper(Arc::new(folder.open()));
    assert_eq!((wait(store.raise_format()), number(&folder, "user_version")), (Ok(()), 11));
}

#[test]
fn the_format_of_packs_is_refused_without_a_pack_index() {
    let folder = Folder::new();
    drop(folder.open());
    Connection::open(folder.file()).unwrap().pragma_update(None, "user_version", 10).unwrap();
    let newer = StoreError::Newer { path: folder.file(), found: 10, known: 9 };
    assert_eq!(SqliteStore::open(folder.file()).err(), Some(newer));
}

#[test]
fn after_a_crash_the_redo_log_continues_a_cut_run() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    let a = closed_run(&shard, 1);
    assert_eq!(wait(packs.cut(pack(1), vec![cut(&a)])), Ok(Some(vec![true])));
    shard.commit(vec![append(&a, 4)]);

    let crashed = folder.crashed();
    let store = crashed.open_with_redo();
    Shard::open(&store).commit(vec![append(&a, 5)]);
    assert_eq!(
        journal(&*store.packs().unwrap(), &a),
        [vec![(3, pointer().encode())], records(4..=5)].concat()
    );
    check(&store);
}

#[test]
fn the_tools_know_pointers_and_the_pack_index() {
    let (folder, backup) = (Folder::new(), Folder::new());
    let store = folder.open();
    let packs = prepared(&store);
    wait(packs.cut(pack(1), vec![cut(&closed_run(&Shard::open(&store), 1))])).unwrap();
    let totals = wait(packs.totals());
    assert_eq!(SqliteStore::pack_totals(&folder.file()), totals);

    let copied = SqliteStore::copy(&folder.file(), &backup.file()).unwrap().unwrap();
    assert_eq!((copied.executions, copied.gaps, number(&backup, "user_version")), (1, 0, 10));
    assert_eq!(SqliteStore::list_packs(&backup.file(), &all_packs()), Ok(vec![pack(1)]));
    let mut dumped = Vec::new();
    let mut sink = |part| {
        if let Part::Record(record) = part {
            dumped.push((record.seq, record.bytes));
        }
        ControlFlow::Continue(())
    };
    assert_eq!(SqliteStore::dump(&backup.file(), true, &mut sink), Ok(true));
    assert_eq!(dumped, [(3, pointer().encode())]);

    let examine = || SqliteStore::examine(&backup.file()).unwrap().unwrap();
    assert_eq!(
        (examine().pack_totals(), examine().damage(), examine().needs_upgrade()),
        (totals, Ok(vec![]), false)
    );
    Connection::open(backup.file()).unwrap().execute("DELETE FROM packs", ()).unwrap();
    assert_eq!(examine().damage().unwrap(), ["1 executions without a part of their history"]);

    drop(store);
    SqliteStore::clear(&folder.file(), "").unwrap();
    assert_eq!(SqliteStore::pack_totals(&folder.file()), Ok(vec![]));
}

#[test]
fn a_cut_that_meets_a_full_disk_changes_nothing_and_stops_no_shard() {
    let folder = Folder::new();
    let store = folder.open();
    let (shard, packs) = (Shard::open(&store), prepared(&store));
    let a = closed_run(&shard, 1);
    wait(store.set_size_max(Some(1))).unwrap();
    let large = Cut { body: vec![7; 1 << 20].into(), ..cut(&a) };
    assert!(matches!(wait(packs.cut(pack(1), vec![large])), Err(StoreError::Unavailable { .. })));
    wait(store.set_size_max(None)).unwrap();
    shard.commit(vec![append(&a, 4)]);
    assert_eq!((journal(&*packs, &a), wait(packs.get(pack(1).id))), (records(1..=4), Ok(None)));
}

#[test]
fn new_runs_take_the_room_of_cut_ones() {
    let folder = Folder::new();
    let size_after = |round: u128| {
        let store = folder.open();
        let cuts = write_interleaved(&Shard::open(&store), round * 200..(round + 1) * 200, 32);
        assert_eq!(wait(prepared(&store).cut(pack(round), cuts)), Ok(Some(vec![true; 200])));
        drop(store);
        std::fs::metadata(folder.file()).unwrap().len()
    };
    let [first, .., last] = [1, 2, 3, 4].map(size_after);
    // A run had 10 kB of records.
    let kept = (last - first) / 600;
    assert!(kept < 1000, "{kept} bytes for a cold run");
}
