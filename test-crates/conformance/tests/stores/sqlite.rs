//! What only a file can do.

use std::collections::VecDeque;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rusqlite::Connection;
use store::{
    AttributeValue, AuditEntry, AuditQuery, Bytes, Column, Comparison, ExecutionKey, Filter,
    NewRecord, Row, SearchAttributeType, SqliteStore, Store, StoreError, Value, Write,
};

use crate::support::*;

fn refusal(path: &Path) -> StoreError {
    match SqliteStore::open(path) {
        Ok(_) => panic!("{} was opened", path.display()),
        Err(error) => error,
    }
}

fn large_record(seq: u64) -> NewRecord {
    NewRecord { seq, bytes: Bytes::from(vec![7; 100_000]) }
}

#[test]
fn what_was_committed_is_there_after_a_reopen() {
    let folder = Folder::new();
    let a = key("a", 1);
    let full = Row {
        parent: Some(("parent".into(), run(9))),
        root: ("root".into(), run(8)),
        division: Some("d".into()),
        ..closed(&a, 3, 5)
    };
    let epoch = {
        let store = folder.open();
        let shard = Shard::open(&store);
        let attributes = [("k", AttributeValue::Keyword("v".into()))];
        shard.commit(vec![Write {
            wake_at: Some(Some(9)),
            ..begin(&a, with(full.clone(), &attributes))
        }]);
        wait(store.meta_put(vec![("name".into(), Some("value".into()))])).unwrap();
        // Every kind of connection was open.
        wait(store.list(NAMESPACE, &Filter::True, &[], None, 1)).unwrap();
        wait(store.wakes(0..9, 9, None, 1)).unwrap();
        wait(store.load(&a)).unwrap();
        wait(store.close()).unwrap();
        // From here on, another process may open the file.
        drop(folder.open());
        shard.epoch
    };
    // After a clean end there are two files: the database and the lock.
    let mut names: Vec<_> =
        fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["steadfast.db", "steadfast.db-lock"]);
    let store = folder.open();
    let loaded = wait(store.load(&a)).unwrap().unwrap();
    assert_eq!((loaded.row, loaded.wake_at), (full, Some(9)));
    assert_eq!(wait(store.meta_get("name")), Ok(Some("value".into())));
    // Epochs continue from the last one.
    let shard = Shard::open(&store);
    assert!(shard.epoch > epoch);
    shard.commit(vec![append(&a, 2)]);
    check(&store);
}

#[test]
fn what_was_acknowledged_survives_a_crash() {
    let folder = Folder::new();
    let store = folder.open();
    let shard = Shard::open(&store);
    let a = key("a", 1);
    shard.begin(&a, row(&a));
    for seq in 2..=50 {
        shard.commit(vec![append(&a, seq)]);
        if seq % 7 == 0 {
            let crashed = folder.crashed();
            let store = crashed.open();
            let records = wait(store.load(&a)).unwrap().unwrap().records;
            assert_eq!(records.last().map(|(seq, _)| *seq), Some(seq));
            check(&store);
        }
    }
}

#[test]
fn dropping_the_store_finishes_what_is_queued() {
    let folder = Folder::new();
    let a = key("a", 1);
    {
        let store = folder.open();
        let shard = Shard::open(&store);
        drop(store.commit(shard.batch(vec![begin(&a, row(&a))])));
        for seq in 2..=100 {
            drop(store.commit(shard.batch(vec![append(&a, seq)])));
        }
    }
    assert_eq!(wait(folder.open().load(&a)).unwrap().unwrap().records.len(), 100);
}

#[test]
fn a_second_store_on_the_same_file_is_refused() {
    let folder = Folder::new();
    let store = folder.open();
    let error = refusal(&folder.file());
    assert_eq!(error, StoreError::Locked { path: folder.file() });
    assert!(error.to_string().contains("in use by another process"), "{error}");
    #[cfg(unix)]
    {
        let link = folder.path().join("link.db");
        std::os::unix::fs::symlink(folder.file(), &link).unwrap();
        assert_eq!(refusal(&link), StoreError::Locked { path: link });
    }
    #[cfg(target_os = "linux")]
    {
        let second_name = folder.path().join("second.db");
        fs::hard_link(folder.file(), &second_name).unwrap();
        assert_eq!(refusal(&second_name), StoreError::Locked { path: second_name });
        // An operator thinks that the file is left over from a crash.
        fs::remove_file(folder.path().join("steadfast.db-lock")).unwrap();
        assert_eq!(refusal(&folder.file()), StoreError::Locked { path: folder.file() });
    }
    // The refusal does not affect the first process.
    let a = key("a", 1);
    Shard::open(&store).begin(&a, row(&a));
    assert!(matches!(refusal(&folder.file()), StoreError::Locked { .. }));
    wait(store.close()).unwrap();
    drop(store);
    assert!(wait(folder.open().load(&a)).unwrap().is_some());
}

#[test]
fn what_is_not_a_database_is_refused_and_left_alone() {
    let folder = Folder::new();
    let long = "not a database ".repeat(1000);
    for content in ["x", "SQLite format 3", &long] {
        fs::write(folder.file(), content).unwrap();
        let error = refusal(&folder.file());
        assert!(matches!(error, StoreError::Corrupt { .. }), "{error:?}");
        assert_eq!(fs::read_to_string(folder.file()).unwrap(), content);
    }
    // An empty file counts as no file.
    fs::write(folder.file(), "").unwrap();
    folder.open();
}

#[test]
fn a_damaged_database_is_an_error_and_no_panic() {
    let folder = Folder::new();
    let a = key("a", 1);
    {
        let store = folder.open();
        Shard::open(&store).begin(&a, row(&a));
    }
    // Damage only shows on pages with data.
    let conn = Connection::open(folder.file()).unwrap();
    conn.execute_batch("VACUUM").unwrap();
    // Without this page, the store only bypasses its redo log.
    let redo = "SELECT rootpage - 1 FROM sqlite_schema WHERE name = 'redo'";
    let redo: u32 = conn.query_row(redo, (), |row| row.get(0)).unwrap();
    drop(conn);
    let whole = fs::read(folder.file()).unwrap();
    // The header contains the page size.
    let size = usize::from(u16::from_be_bytes([whole[16], whole[17]]));
    for page in 0..whole.len() / size {
        let mut damaged = whole.clone();
        damaged[page * size..(page + 1) * size].fill(0xAB);
        fs::write(folder.file(), &damaged).unwrap();
        match SqliteStore::open(folder.file()) {
            Err(error) => assert!(matches!(error, StoreError::Corrupt { .. }), "{error:?}"),
            Ok(store) => {
                // The damage must show somewhere, but must never end the process.
                let epoch = wait(store.open_epoch(1, None)).unwrap_or(0);
                let shard = Shard { store: &store, number: 1, epoch };
                let begun = shard.try_commit(vec![begin(&key("b", 2), row(&key("b", 2)))]);
                let refusal = AuditEntry { time: 1, is_refusal: true, ..AuditEntry::default() };
                let found = [
                    wait(store.audit_append(vec![refusal; 2])).is_err(),
                    wait(store.audit_list(Default::default())).is_err(),
                    begun.is_err(),
                    wait(store.load(&a)).is_err(),
                    wait(store.current(7, NAMESPACE, 0, "a")).is_err(),
                    wait(store.list(NAMESPACE, &Filter::True, &[], None, 9)).is_err(),
                    wait(store.check()).is_err(),
                    wait(store.meta_scan("")).is_err(),
                    wait(store.registry_write("", 0, vec![("a".into(), None)], Vec::new()))
                        .is_err(),
                    wait(store.wakes(0..100, 5, None, 5)).is_err(),
                ];
                let text = AttributeValue::Text("t".into());
                let search = Row {
                    parent: Some(("a".into(), a.run_id)),
                    root: ("a".into(), a.run_id),
                    close_time: Some(5),
                    ..with(row(&key("c", 3)), &[("t", text)])
                };
                let snapshot = store::Snapshot { seq: 1, bytes: "".into() };
                let rest = shard.try_commit(vec![Write {
                    snapshot: Some(snapshot),
                    wake_at: Some(Some(4)),
                    owned_rows: vec![("k".into(), Some("v".into()))],
                    ..begin(&key("c", 3), search)
                }]);
                assert!(
                    found.contains(&true) || rest.is_err() || page == redo as usize,
                    "page {page}"
                );
            }
        }
    }
}

#[test]
fn a_read_only_file_is_refused() {
    let folder = Folder::new();
    drop(folder.open());
    let mut permissions = fs::metadata(folder.file()).unwrap().permissions();
    permissions.set_readonly(true);
    fs::set_permissions(folder.file(), permissions).unwrap();
    let error = refusal(&folder.file());
    assert!(matches!(error, StoreError::ReadOnly { .. }), "{error:?}");
    assert!(error.to_string().contains("cannot be written"), "{error}");
}

#[test]
fn a_wrong_path_is_an_error() {
    let folder = Folder::new();
    let error = refusal(&folder.path().join("missing/steadfast.db"));
    assert!(error.to_string().contains("there is no folder"), "{error}");
    fs::write(folder.path().join("file"), "").unwrap();
    let error = refusal(&folder.path().join("file/steadfast.db"));
    assert!(matches!(error, StoreError::Open { .. }), "{error:?}");
    let error = refusal(folder.path());
    assert!(error.to_string().ends_with("it is a folder"), "{error}");
}

#[test]
fn a_database_of_another_program_is_refused_and_left_alone() {
    let folder = Folder::new();
    let conn = Connection::open(folder.file()).unwrap();
    conn.execute_batch("CREATE TABLE theirs (x); INSERT INTO theirs VALUES (1)").unwrap();
    conn.close().unwrap();
    let before = fs::read(folder.file()).unwrap();
    assert_eq!(refusal(&folder.file()), StoreError::Foreign { path: folder.file() });
    assert_eq!(fs::read(folder.file()).unwrap(), before);
}

#[test]
fn a_newer_schema_is_refused() {
    let folder = Folder::new();
    drop(folder.open());
    let conn = Connection::open(folder.file()).unwrap();
    conn.pragma_update(None, "user_version", 12).unwrap();
    conn.close().unwrap();
    let newer = StoreError::Newer { path: folder.file(), found: 12, known: 11 };
    assert_eq!(refusal(&folder.file()), newer);
}

#[test]
fn a_full_disk_refuses_what_does_not_fit_and_the_store_goes_on() {
    let folder = Folder::new();
    let store = folder.open();
    let (a, b) = (key("a", 1), key("b", 2));
    let (shard, other) = (Shard::open(&store), Shard::numbered(&store, 2));
    shard.begin(&a, row(&a));
    other.begin(&b, row(&b));
    wait(store.set_size_max(Some(0))).unwrap();
    let lost = Write { record: Some(large_record(2)), ..append(&a, 2) };
    let answers =
        [lost, append(&a, 3), append(&a, 2)].map(|write| store.commit(shard.batch(vec![write])));
    for answer in answers {
        let answer = wait(answer);
        let Err(StoreError::Unavailable { cause }) = answer else { panic!("{answer:?}") };
        assert!(cause.contains("full"), "{cause}");
    }
    // The error stays when there is room again, because something was lost in this epoch.
    wait(store.set_size_max(None)).unwrap();
    let answer = shard.try_commit(vec![append(&a, 2)]);
    assert!(matches!(answer, Err(StoreError::Unavailable { .. })), "{answer:?}");
    // Reads continued all the time, and so do shards that lost nothing.
    assert_eq!(wait(store.load(&a)).unwrap().unwrap().records.len(), 1);
    other.commit(vec![append(&b, 2)]);
    let shard = Shard::open(&store);
    shard.commit(vec![Write { record: Some(large_record(2)), ..append(&a, 2) }]);
    assert_eq!(wait(store.load(&a)).unwrap().unwrap().records.len(), 2);
    assert_eq!(store.stats().queued, 0);
    check(&store);
}

#[test]
fn one_transaction_takes_all_that_waits_and_one_bad_batch_spoils_none() {
    let folder = Folder::new();
    let store = folder.open();
    let shards: Vec<_> = (0..4).map(|number| Shard::numbered(&store, number)).collect();
    let before = store.stats();
    // Another connection locks the file for a moment, so that everything queues up.
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    let answers: Vec<_> = (1..=200_u32)
        .map(|number| {
            let key = key(&format!("w{number}"), number.into());
            let shard = &shards[number as usize % 4];
            let writes = match number % 50 {
                // The first half of an invalid batch must not remain.
                0 => vec![begin(&key, row(&key)), append(&key, 3)],
                _ => vec![begin(&key, row(&key)), append(&key, 2)],
            };
            (number, store.commit(shard.batch(writes)))
        })
        .collect();
    holder.execute_batch("ROLLBACK").unwrap();
    for (number, answer) in answers {
        let answer = wait(answer);
        assert_eq!(answer.is_err(), number % 50 == 0, "{number}: {answer:?}");
    }
    let after = store.stats();
    assert_eq!(after.batches - before.batches, 196);
    assert_eq!(after.refused - before.refused, 4);
    assert!(after.transactions - before.transactions <= 2, "{before:?} {after:?}");
    let found = wait(store.check()).unwrap();
    assert_eq!((found.executions, found.records, found.gaps), (196, 392, 0));
    assert_eq!(found.orphans, 0, "what was taken back is not counted either");
}

/// The store does not search for a run that begins. Only the database knows that the run's id is in use.
#[test]
fn a_run_id_that_is_taken_refuses_its_batch_alone() {
    let folder = Folder::new();
    let keys: Vec<_> = (1..=20).map(|number| key("a", number)).collect();
    Shard::open(&folder.open()).begin(&keys[7], row(&keys[7]));
    let store = folder.open();
    let shard = Shard::open(&store);
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    let begin = |key| store.commit(shard.batch(vec![begin(key, row(key))]));
    let answers: Vec<_> = keys.iter().map(begin).collect();
    holder.execute_batch("ROLLBACK").unwrap();
    for (key, answer) in keys.iter().zip(answers) {
        match wait(answer) {
            Err(StoreError::Conflict { run_id, .. }) => assert_eq!(run_id, keys[7].run_id),
            answer => assert_eq!((answer, key != &keys[7]), (Ok(()), true)),
        }
    }
    shard.try_commit(vec![append(&keys[7], 2)]).unwrap_err();
    shard.commit(vec![append(&keys[8], 2)]);
    check(&store);
}

#[test]
fn many_deletions_do_not_make_one_long_transaction() {
    let folder = Folder::new();
    let store = folder.open();
    begin_many(&store, 2000);
    let shard = Shard::open(&store);
    let before = store.stats();
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    let delete = |number| store.commit(shard.batch(vec![delete(&key("a", number))]));
    let answers: Vec<_> = (1..=2000).map(delete).collect();
    holder.execute_batch("ROLLBACK").unwrap();
    for answer in answers {
        assert_eq!(wait(answer), Ok(()));
    }
    let transactions = store.stats().transactions - before.transactions;
    assert!(transactions >= 4, "{transactions}");
}

/// The writer remembers the runs that it wrote last. It must read those that it has forgotten, or that another process
/// wrote.
#[test]
fn a_write_to_a_run_of_long_ago_knows_what_is_stored() {
    const RUNS: u32 = 5000;
    let folder = Folder::new();
    let store = folder.open();
    let shard = Shard::open(&store);
    let keys: Vec<_> = (1..=RUNS).map(|number| key(&format!("w{number}"), number.into())).collect();
    for keys in keys.chunks(100) {
        shard.commit(keys.iter().map(|key| begin(key, row(key))).collect());
    }
    let close =
        |key: &ExecutionKey, seq| Write { row: Some(closed(key, 1, 9)), ..append(key, seq) };
    let (first, last) = (&keys[0], &keys[keys.len() - 1]);
    for key in [first, last] {
        shard.try_commit(vec![close(key, 3)]).unwrap_err();
    }
    // A refusal for a run lasts until the next epoch.
    let shard = Shard::open(&store);
    for key in [first, last] {
        shard.commit(vec![close(key, 2)]);
    }
    drop(store);
    let store = folder.open();
    Shard::open(&store).commit(vec![close(&keys[1], 2), append(first, 3)]);
    let found = wait(store.check()).unwrap();
    let records = u64::from(RUNS) + 4;
    assert_eq!((found.records, found.gaps, found.orphans), (records, 0, 0));
    let is_open = compare(&Column::Status, Comparison::Eq, Value::Int(1));
    let open = wait(store.count(NAMESPACE, &is_open, &[])).unwrap();
    assert_eq!(open, [(vec![], u64::from(RUNS) - 3)]);
}

#[test]
fn epochs_go_on_above_all_those_of_earlier_versions() {
    let folder = Folder::new();
    drop(folder.open());
    let conn = Connection::open(folder.file()).unwrap();
    // The first version had a shard per core. Here, four cores were followed by one.
    conn.execute_batch(
        "DELETE FROM shards; INSERT INTO shards VALUES (0, 7), (3, 2); DROP TABLE registry; \
         CREATE TABLE attribute_names (id, namespace, name, type); DROP TABLE audit; DROP TABLE audit_series; DROP TABLE owned_rows; DROP TABLE redo; PRAGMA user_version = 1",
    )
    .unwrap();
    drop(conn);
    let store = folder.open();
    for shard in 0..64 {
        assert_eq!(wait(store.open_epoch(shard, None)), Ok(8));
    }
}

#[test]
fn the_registry_of_earlier_versions_has_a_revision() {
    let folder = Folder::new();
    drop(folder.open());
    let conn = Connection::open(folder.file()).unwrap();
    conn.execute_batch(
        "DROP TABLE registry; CREATE TABLE attribute_names (id, namespace, name, type); \
         DROP TABLE audit; DROP TABLE audit_series; DROP TABLE owned_rows; DROP TABLE redo; PRAGMA user_version = 2; INSERT INTO meta VALUES \
         ('cluster/id', x'01'), ('namespace/n', x'02'), ('task-queue/q', x'03'), \
         ('task-queue-limit/q', x'04'), ('clock', x'05')",
    )
    .unwrap();
    drop(conn);
    let store = folder.open();
    let found = wait(store.registry_read("", 0)).unwrap();
    let keys: Vec<_> = found.entries.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys, ["cluster/id", "namespace/n", "task-queue/q"]);
    let notes = wait(store.meta_scan("")).unwrap();
    let keys: Vec<_> = notes.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys, ["clock", "task-queue-limit/q"]);
}

#[test]
fn revisions_grow_over_a_reopen() {
    let folder = Folder::new();
    let write = |known, value: Option<Bytes>| {
        let writes = vec![("a".to_owned(), value)];
        wait(folder.open().registry_write("", known, writes, Vec::new())).unwrap()
    };
    let first = write(0, Some("1".into()));
    let second = write(first, None);
    // Removed entries are forgotten, but not the revision.
    let third = write(second, None);
    assert!(first < second && second < third);
    let found = wait(folder.open().registry_read("", 0)).unwrap();
    assert_eq!(found.revision, third);
}

#[test]
fn texts_of_earlier_versions_are_found_by_all_their_words() {
    let folder = Folder::new();
    let store = folder.open();
    let shard = Shard::open(&store);
    for (number, value) in (1..).zip(["order-17", "order-18", "order"]) {
        let key = key("a", number);
        let text = AttributeValue::Text(value.into());
        shard.begin(&key, with(row(&key), &[("t", text)]));
    }
    wait(store.close()).unwrap();
    drop(store);
    // They stored the words, but not their order.
    let conn = Connection::open(folder.file()).unwrap();
    let deleted = conn.execute("DELETE FROM attributes WHERE value LIKE ' %'", []);
    assert_eq!(deleted, Ok(2));
    drop(conn);
    let tokens = vec!["order-17".into(), "17-x".into()];
    let column = attribute("t", SearchAttributeType::Text);
    let filter = Filter::AnyToken { column, tokens };
    assert_eq!(matching(&folder.open(), &filter), [1]);
}

#[test]
fn a_failed_transaction_fails_all_in_it() {
    let folder = Folder::new();
    let store = folder.open();
    let shards: Vec<_> = (0..3).map(|number| Shard::numbered(&store, number)).collect();
    let keys: Vec<_> = (0..3).map(|number| key("a", number + 1)).collect();
    for (shard, key) in shards.iter().zip(&keys) {
        shard.begin(key, row(key));
    }
    wait(store.set_size_max(Some(0))).unwrap();
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    // The first transaction waits for the lock. The rest becomes the second one.
    let first = store.meta_put(vec![("a".into(), None)]);
    let small = store.commit(shards[0].batch(vec![append(&keys[0], 2)]));
    let large = Write { record: Some(large_record(2)), ..append(&keys[1], 2) };
    let large = store.commit(shards[1].batch(vec![large]));
    let meta = store.meta_put(vec![("b".into(), Some("x".into()))]);
    holder.execute_batch("ROLLBACK").unwrap();
    drop(wait(first));
    let small = wait(small);
    for answer in [wait(large), wait(meta)] {
        assert!(matches!(answer, Err(StoreError::Unavailable { .. })), "{answer:?}");
    }
    wait(store.set_size_max(None)).unwrap();
    // The small write failed together with the large one, unless it was in an earlier transaction.
    let records = wait(store.load(&keys[0])).unwrap().unwrap().records.len();
    assert_eq!(records == 2, small.is_ok());
    assert_eq!(wait(store.meta_get("b")), Ok(None));
    shards[2].commit(vec![append(&keys[2], 2)]);
    check(&store);
}

/// Commits without a pause until the log starts again from its beginning. Its length at that time depends on the speed of the disk.
fn write_until_the_log_restarts(
    folder: &Folder,
    store: &SqliteStore,
    shard: &Shard,
    run: &ExecutionKey,
) {
    // The header counts the restarts (https://www.sqlite.org/fileformat.html#wal_file_format).
    let restarts = || {
        let (log, mut count) = (fs::File::open(folder.path().join("steadfast.db-wal")), [0; 4]);
        log.unwrap().read_exact_at(&mut count, 12).unwrap();
        count
    };
    let (before, mut answers) = (restarts(), VecDeque::new());
    for seq in (2..).take_while(|_| restarts() == before) {
        assert!(seq < 10_000, "the log has grown to 1 GB");
        let write = Write { record: Some(large_record(seq)), ..append(run, seq) };
        answers.push_back(store.commit(shard.batch(vec![write])));
        if answers.len() > 100 {
            assert_eq!(answers.pop_front().map(wait), Some(Ok(())));
        }
    }
    answers.into_iter().for_each(|answer| assert_eq!(wait(answer), Ok(())));
}

#[test]
fn the_log_does_not_grow_without_end() {
    let folder = Folder::new();
    let store = folder.open();
    let shard = Shard::open(&store);
    let a = key("a", 1);
    shard.begin(&a, row(&a));
    write_until_the_log_restarts(&folder, &store, &shard, &a);
    wait(store.close()).unwrap();
    assert!(!folder.path().join("steadfast.db-wal").exists());
}

#[test]
fn lists_that_overlap_do_not_keep_the_log() {
    let folder = Folder::new();
    let store = folder.open();
    begin_many(&store, 5000);
    let shard = Shard::open(&store);
    // At any time, one read is running that began before another ended.
    let checks: Vec<_> = (0..10_000).map(|_| store.check()).collect();
    write_until_the_log_restarts(&folder, &store, &shard, &key("a", 1));
    drop(checks);
}

#[test]
fn closing_does_not_wait_for_a_long_list() {
    let folder = Folder::new();
    let store = folder.open();
    begin_many(&store, 3000);
    let checks: Vec<_> = (0..200).map(|_| store.check()).collect();
    assert_eq!(wait(store.close()), Ok(()));
    let answers: Vec<_> = checks.into_iter().map(wait).collect();
    assert!(answers.iter().all(|answer| matches!(answer, Ok(_) | Err(StoreError::Closed))));
}

#[test]
fn an_abandoned_list_is_given_up() {
    let folder = Folder::new();
    let store = folder.open();
    begin_many(&store, 3000);
    for _ in 0..50 {
        drop(store.check());
    }
    // The next read still gets a correct answer.
    assert_eq!(wait(store.check()).unwrap().executions, 3000);
}

/// Query plans matter more than any constant: a list in the default order must not sort.
#[test]
fn the_default_list_reads_off_an_index() {
    let folder = Folder::new();
    drop(folder.open());
    let conn = Connection::open(folder.file()).unwrap();
    let plan = |condition: &str| -> String {
        let sql = format!(
            "EXPLAIN QUERY PLAN SELECT e.memo FROM executions AS e WHERE e.namespace = x'00' \
             AND {condition} ORDER BY e.close_time DESC, e.start_time DESC, e.run_id DESC LIMIT 10"
        );
        let mut statement = conn.prepare(&sql).unwrap();
        let lines = statement.query_map((), |row| row.get::<_, String>(3)).unwrap();
        lines.collect::<Result<Vec<_>, _>>().unwrap().join("\n")
    };
    for condition in [
        "e.division IS NULL",
        "e.division = 'd'",
        "e.division IS NULL AND e.status = 1",
        "e.division IS NULL AND (e.close_time, e.start_time, e.run_id) < (1, 2, x'03')",
        "e.division IS NULL AND e.close_time > 5 AND (nullif(e.close_time, 9) > 5)",
    ] {
        let plan = plan(condition);
        assert!(plan.contains("executions_list") && !plan.contains("TEMP"), "{plan}");
    }
}

/// Stores entries as one series, which no store does by itself.
fn write_series(folder: &Folder, entries: &[AuditEntry]) {
    let (last, others) = entries.split_last().unwrap();
    wait(folder.open().audit_append(vec![last.clone()])).unwrap();
    let encoded = |it: &AuditEntry| postcard::to_vec(&(last.time - it.time, &it.subject)).unwrap();
    let row = (last.time, Vec::from_iter(others.iter().flat_map(encoded)));
    Connection::open(folder.file())
        .unwrap()
        .execute("INSERT INTO audit_series VALUES (?1, ?2)", row)
        .unwrap();
}

#[test]
fn a_series_of_audit_entries_is_dumped_whole() {
    let folder = Folder::new();
    let entry = |time: i64| AuditEntry { time, subject: time.to_string(), ..AuditEntry::default() };
    let entries = Vec::from_iter((1..=40).map(entry));
    entries.chunks(32).for_each(|series| write_series(&folder, series));
    let conn = Connection::open(folder.file()).unwrap();
    let mut dumped = Vec::new();
    let mut keep = |part| {
        if let store::Part::Audit(entry) = part {
            dumped.push(entry);
        }
        std::ops::ControlFlow::Continue(())
    };
    assert_eq!(SqliteStore::dump(&folder.file(), false, &mut keep), Ok(true));
    assert_eq!(dumped, entries);
    wait(folder.open().audit_trim(35, 10)).unwrap();
    assert_eq!(conn.query_row("SELECT count(*) FROM audit_series", (), |row| row.get(0)), Ok(1));
}

#[test]
fn an_entry_from_before_a_correction_of_the_clock_stays_outside_a_series() {
    let folder = Folder::new();
    let entry = |time| AuditEntry { time, ..AuditEntry::default() };
    write_series(&folder, &[entry(10), entry(30)]);
    let (query, corrected) =
        (AuditQuery { oldest_first: true, ..AuditQuery::default() }, entry(20));
    wait(folder.open().audit_append(vec![corrected])).unwrap();
    assert_eq!(wait(folder.open().audit_list(query)).unwrap().entries, [10, 30, 31].map(entry));
}

#[test]
fn lists_and_examinations_show_a_damaged_series() {
    // Cut off, with times out of order, and with the time of the last entry.
    for damaged in ["x'0405'", "x'02000400'", "x'0000'"] {
        let folder = Folder::new();
        let entry = |time, subject: &str| AuditEntry {
            time,
            subject: subject.into(),
            ..Default::default()
        };
        write_series(&folder, &[entry(10, "a"), entry(20, "b"), entry(30, "c")]);
        let damage = || SqliteStore::examine(&folder.file()).unwrap().unwrap().damage().unwrap();
        assert!(damage().is_empty());
        let update = format!("UPDATE audit_series SET earlier = {damaged}");
        Connection::open(folder.file()).unwrap().execute(&update, ()).unwrap();
        assert_eq!(damage(), ["1 rows of the audit log that cannot be read"], "{damaged}");
        let listed = wait(folder.open().audit_list(AuditQuery::default())).unwrap().entries;
        assert_eq!(listed, [entry(30, "c"), entry(29, "(lost: the database is damaged)")]);
    }
}
