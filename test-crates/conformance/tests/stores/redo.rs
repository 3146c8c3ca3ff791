//! The redo log of the SQLite store: crashes, full disks, damage, and tools that read the files.

use std::fs;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rusqlite::Connection;
use store::continuity::REDO_LOG_LOST;
use store::{
    AuditEntry, AuditQuery, Batch, ExecutionKey, Filter, NewRecord, Part, RedoPolicy, RowQuery,
    SqliteStore, Store, StoreError, Write,
};

use crate::support::*;

fn redo(folder: &Folder) -> PathBuf {
    folder.path().join("steadfast.db-redo")
}

/// The records that another program finds in the tables.
fn records_in_tables(folder: &Folder) -> i64 {
    let conn = Connection::open(folder.file()).unwrap();
    conn.query_row("SELECT count(*) FROM journal", (), |row| row.get(0)).unwrap()
}

#[test]
fn a_start_after_a_crash_finds_each_commit() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    // Each segment becomes full twice, and then has old entries behind the new ones.
    for seq in 2..=1000 {
        shard.commit(vec![append(&a, seq)]);
        if seq % 225 <= 2 {
            let crashed = folder.crashed();
            for _ in 0..2 {
                let store = crashed.open();
                assert_eq!(records_of(&store, &a) as u64, seq);
                check(&store);
            }
            assert!(!redo(&crashed).exists());
        }
    }
    assert!((675..=900).contains(&records_in_tables(&folder)));
}

/// The files after a crash, with the records 1 and 2 of `a` in one generation, and the first record of `b` in the next.
fn crashed_with_two_generations() -> (Folder, [ExecutionKey; 2]) {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let ((shard, a), b) = (write_run(&store, 1), key("b", 2));
    // The applier waits for this lock.
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    let filler = |_| Write { wake_at: Some(Some(1)), ..Write::new(a.clone()) };
    shard.commit((0..1024).map(filler).chain([append(&a, 2)]).collect());
    shard.begin(&b, row(&b));
    let crashed = folder.crashed();
    drop(holder);
    let log = fs::read(redo(&crashed)).unwrap();
    assert!(log[..8] != [0; 8] && log[1 << 20..][..8] != [0; 8], "both segments have entries");
    assert_eq!([records_of(&store, &a), records_of(&store, &b)], [2, 1]);
    (crashed, [a, b])
}

fn damage_log(folder: &Folder, record: &[u8; 8]) {
    let mut bytes = fs::read(redo(folder)).unwrap();
    let place = bytes.windows(8).position(|bytes| bytes == record).unwrap();
    bytes[place] ^= 1;
    fs::write(redo(folder), bytes).unwrap();
}

fn knows_of_loss(store: &SqliteStore) -> bool {
    wait(store.meta_get(REDO_LOG_LOST)).unwrap().is_some()
}

fn has_copy_of_log(folder: &Folder) -> bool {
    folder.path().join("steadfast.db-redo.damaged").exists()
}

#[test]
fn commits_go_on_while_the_log_is_applied_and_a_crash_finds_both_generations() {
    let (crashed, keys) = crashed_with_two_generations();
    assert_eq!(records_in_tables(&crashed.crashed()), 0);
    let store = crashed.open();
    assert_eq!(keys.map(|key| records_of(&store, &key)), [2, 1]);
}

#[test]
fn nothing_after_a_damaged_entry_is_applied_and_everybody_learns_of_it() {
    let (crashed, keys) = crashed_with_two_generations();
    damage_log(&crashed, b"record 2");
    let copied = SqliteStore::copy(&crashed.file(), &Folder::new().file()).unwrap_err();
    let dumped = SqliteStore::dump(&crashed.file(), false, &mut |_| ControlFlow::Continue(()));
    let examined = SqliteStore::examine(&crashed.file()).unwrap().unwrap().damage().unwrap();
    for text in [copied.to_string(), dumped.unwrap_err().to_string(), examined.concat()] {
        assert!(text.contains("the redo log is damaged"), "{text}");
    }
    let store = crashed.open_with_redo();
    assert_eq!(keys.each_ref().map(|key| records_of(&store, key)), [1, 0]);
    assert!(has_copy_of_log(&crashed) && knows_of_loss(&store));
    Shard::open(&store).commit(vec![append(&keys[0], 2)]);
}

#[test]
fn a_log_is_only_missed_after_a_crash() {
    let misses_log = |folder: &Folder| {
        let damage = SqliteStore::examine(&folder.file()).unwrap().unwrap().damage().unwrap();
        damage.concat().contains("-redo is missing")
    };
    let (folder, backup) = (Folder::new(), Folder::new());
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 2);
    assert_eq!(records_of(&store, &a), 2);
    let crashed = folder.crashed();
    SqliteStore::copy(&folder.file(), &backup.file()).unwrap();
    drop(store);
    assert!(![&folder, &backup, &crashed].into_iter().any(misses_log));
    fs::remove_file(redo(&crashed)).unwrap();
    assert!(misses_log(&crashed));
}

#[test]
fn a_start_a_backup_and_a_dump_note_a_lost_log_from_its_first_entry_on() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    write_run(&store, 1);
    let [whole, missing, cut] = [(); 3].map(|()| folder.crashed());
    fs::remove_file(redo(&missing)).unwrap();
    fs::write(redo(&cut), b"").unwrap();
    drop(store);
    for (files, is_lost) in [(folder, false), (whole, false), (missing, true), (cut, true)] {
        let (backup, mut is_in_dump) = (Folder::new(), false);
        let dumped = SqliteStore::dump(&files.file(), false, &mut |part| {
            is_in_dump |= matches!(part, Part::Note(name, _) if name == REDO_LOG_LOST);
            ControlFlow::Continue(())
        });
        assert_eq!((dumped, is_in_dump), (Ok(true), is_lost));
        SqliteStore::copy(&files.file(), &backup.file()).unwrap();
        assert_eq!([&backup, &files, &files].map(|it| knows_of_loss(&it.open())), [is_lost; 3]);
    }
}

#[test]
fn a_log_that_was_missed_is_not_applied_later() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    assert_eq!(records_of(&store, &a), 1);
    shard.commit(vec![append(&a, 2)]);
    let crashed = folder.crashed();
    fs::remove_file(redo(&crashed)).unwrap();
    drop(crashed.open());
    fs::copy(redo(&folder), redo(&crashed)).unwrap();
    assert_eq!(records_of(&crashed.open(), &a), 1);
}

#[test]
fn the_wal_shrinks_after_a_long_read() {
    let folder = Folder::new();
    let store = folder.open();
    let (shard, a) = write_run(&store, 1);
    let wal_mib = || fs::metadata(folder.path().join("steadfast.db-wal")).unwrap().len() >> 20;
    let reader = Connection::open(folder.file()).unwrap();
    reader.execute_batch("BEGIN; SELECT count(*) FROM journal").unwrap();
    let large = |seq| Write {
        record: Some(NewRecord { seq, bytes: vec![7; 4 << 20].into() }),
        ..append(&a, seq)
    };
    (2..20).for_each(|seq| shard.commit(vec![large(seq)]));
    assert!(wal_mib() > 64);
    drop(reader);
    let has_shrunk = |seq| {
        shard.commit(vec![large(seq)]);
        wal_mib() <= 64
    };
    assert!((20..80).any(has_shrunk));
}

#[test]
fn a_torn_last_entry_is_no_damage() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 3);
    let crashed = folder.crashed();
    damage_log(&crashed, b"record 3");
    let store = crashed.open_with_redo();
    let shard = Shard::open(&store);
    (3..=5).for_each(|seq| shard.commit(vec![append(&a, seq)]));
    assert!(!has_copy_of_log(&crashed) && records_in_tables(&crashed) < 5);
    assert_eq!(records_of(&crashed.crashed().open(), &a), 5);
}

#[test]
fn only_batches_end_the_bypass_after_a_start() {
    let folder = Folder::new();
    let policy = RedoPolicy { bypass_after_start: 2, ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    for _ in 0..3 {
        wait(store.meta_put(vec![("clock".into(), Some("1".into()))])).unwrap();
    }
    write_run(&store, 5);
    assert_eq!(records_in_tables(&folder), 2);
}

#[test]
fn the_log_of_another_database_changes_nothing() {
    let (folder, other) = (Folder::new(), Folder::new());
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 2);
    // First without a database, and then with one.
    for _ in 0..2 {
        fs::copy(redo(&folder), redo(&other)).unwrap();
        assert_eq!(records_of(&other.open(), &a), 0);
    }
    assert!(other.path().join("steadfast.db-redo.orphan").exists());
}

#[test]
fn neither_notes_nor_reads_of_other_things_apply_the_log() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 2);
    let owned_rows = vec![("b".into(), Some("value".into()))];
    shard.commit(vec![Write { owned_rows, ..Write::new(a.clone()) }]);
    let rows_between = |start: &'static str, end: &'static str| {
        let ranges = vec![start.into()..end.into()];
        let query = RowQuery { ranges, reverse: false, skip: 0, count_max: 9, bytes_max: 99 };
        wait(store.owned_rows(&a, query)).unwrap().concat().len()
    };
    assert_eq!(wait(store.current(7, NAMESPACE, 0, "other")), Ok(None));
    wait(store.meta_put(vec![("clock".into(), Some("1".into()))])).unwrap();
    assert_eq!(wait(store.meta_get("clock")), Ok(Some("1".into())));
    assert_eq!([rows_between("a", "b"), rows_between("c", "d")], [0, 0]);
    assert_eq!(records_in_tables(&folder), 0);
    assert_eq!(rows_between("b", "c"), 1);
    assert_eq!(records_in_tables(&folder), 2);
}

#[test]
fn a_scan_that_ends_before_the_first_changed_row_does_not_need_the_log() {
    let scan = |changed: (&'static str, Option<&'static str>), reverse, count_max, bytes_max| {
        let folder = Folder::new();
        let store = folder.open_with_redo();
        let (shard, a) = write_run(&store, 1);
        let owned_rows = ["a", "b", "d"].map(|key| (key.into(), Some("v".into()))).into();
        shard.commit(vec![Write { owned_rows, ..Write::new(a.clone()) }]);
        // After fewer entries, a read would make the next commit bypass the log.
        (2..=4).for_each(|seq| shard.commit(vec![append(&a, seq)]));
        assert_eq!(records_of(&store, &a), 4);
        let owned_rows = vec![(changed.0.into(), changed.1.map(Into::into))];
        shard.commit(vec![Write { owned_rows, ..append(&a, 5) }]);
        let ranges = vec!["a".into().."z".into(), "y".into().."z".into()];
        let query = RowQuery { ranges, reverse, skip: 0, count_max, bytes_max };
        let rows = wait(store.owned_rows(&a, query)).unwrap().concat();
        let keys = String::from_iter(rows.iter().map(|(key, _)| char::from(key[0])));
        (keys, records_in_tables(&folder) == 5)
    };
    let added = ("c", Some("v"));
    assert_eq!(scan(added, false, 2, 99), ("ab".into(), false));
    assert_eq!(scan(added, false, 9, 2), ("ab".into(), false));
    assert_eq!(scan(added, false, 3, 99), ("abc".into(), true));
    assert_eq!(scan(added, true, 2, 99), ("dc".into(), true));
    assert_eq!(scan(("b", None), false, 2, 99), ("ad".into(), true));
    assert_eq!(scan(("y", Some("v")), false, 2, 99), ("aby".into(), true));
}

#[test]
fn an_idle_store_applies_its_log_and_an_export_waits_for_that() {
    let folder = Folder::new();
    let policy = RedoPolicy { apply_after: Duration::from_secs(1), ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    write_run(&store, 3);
    assert_eq!(dumped_records(&folder, false), 3);
    assert_eq!(records_in_tables(&folder), 3);
}

fn dumped_records(folder: &Folder, is_exclusive: bool) -> usize {
    let mut records = 0;
    let mut count = |part| {
        records += usize::from(matches!(part, Part::Record(_)));
        ControlFlow::Continue(())
    };
    assert_eq!(SqliteStore::dump(&folder.file(), is_exclusive, &mut count), Ok(true));
    records
}

#[test]
fn tools_see_what_only_the_log_has() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 3);
    let backup = Folder::new();
    assert_eq!(SqliteStore::copy(&folder.file(), &backup.file()).unwrap().unwrap().records, 3);
    assert_eq!(records_in_tables(&folder), 0);
    assert_eq!(dumped_records(&folder.crashed(), true), 3);
    let cleared = folder.crashed();
    SqliteStore::clear(&cleared.file(), "").unwrap();
    assert_eq!(records_of(&cleared.open(), &a), 0);
}

#[test]
fn no_server_starts_during_the_export_of_a_crashed_database() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    write_run(&store, 3);
    let (crashed, mut start) = (folder.crashed(), None);
    let mut try_to_start = |_| {
        start = Some(SqliteStore::open(crashed.file()).map(drop));
        ControlFlow::Break(())
    };
    SqliteStore::dump(&crashed.file(), false, &mut try_to_start).unwrap();
    assert!(matches!(start, Some(Err(StoreError::Locked { .. }))), "{start:?}");
}

#[test]
fn a_replaced_database_keeps_its_log() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 3);
    let crashed = folder.crashed();
    let new = crashed.path().join("new.db");
    drop(SqliteStore::open(&new).unwrap());
    let kept = SqliteStore::reserve(&crashed.file()).unwrap().replace(&new, ".old").unwrap();
    assert_eq!(records_of(&SqliteStore::open(&kept[0]).unwrap(), &a), 3);
}

#[test]
fn on_a_full_disk_reads_see_what_the_tables_cannot_take() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    let large = NewRecord { seq: 2, bytes: vec![7; 50_000].into() };
    shard.commit(vec![Write { record: Some(large), wake_at: Some(Some(5)), ..append(&a, 2) }]);
    wait(store.set_size_max(Some(0))).unwrap();
    assert_eq!(records_of(&store, &a), 2);
    assert_eq!(matching(&store, &Filter::True), [1]);
    assert_eq!(wait(store.wakes(0..9, 9, None, 9)).unwrap().len(), 1);
    assert_eq!(records_in_tables(&folder), 0);
    assert_eq!(fs::metadata(redo(&folder)).unwrap().len(), 2 << 20, "the tables get the reserve");
    // The store acknowledges nothing more that it could not apply.
    let refused = shard.try_commit(vec![append(&a, 3)]);
    assert!(matches!(refused, Err(StoreError::Unavailable { .. })), "{refused:?}");
    assert_eq!(records_of(&folder.crashed().open(), &a), 2);
    // Nobody asks for the next attempt.
    wait(store.set_size_max(None)).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while records_in_tables(&folder) < 2 {
        assert!(Instant::now() < deadline, "the log was not applied");
        std::thread::yield_now();
    }
    Shard::open(&store).commit(vec![append(&a, 3)]);
    check(&store);
}

#[test]
fn audit_entries_keep_their_times_while_the_tables_cannot_take_them() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    let audit = Vec::from([100, 200].map(|time| AuditEntry { time, ..AuditEntry::default() }));
    let large = NewRecord { seq: 2, bytes: vec![7; 50_000].into() };
    let batch = shard.batch(vec![Write { record: Some(large), ..append(&a, 2) }]);
    wait(store.commit(Batch { audit: audit.clone(), ..batch })).unwrap();
    let query = AuditQuery { oldest_first: true, ..AuditQuery::default() };
    for size_max in [Some(0), None] {
        wait(store.set_size_max(size_max)).unwrap();
        assert_eq!(wait(store.audit_append(Vec::new())).is_ok(), size_max.is_none());
        assert_eq!(wait(store.audit_list(query.clone())).unwrap().entries, audit);
    }
}

#[test]
fn a_store_that_closes_on_a_full_disk_keeps_its_log() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (_, a) = write_run(&store, 200);
    wait(store.set_size_max(Some(0))).unwrap();
    drop(store);
    assert_eq!(records_in_tables(&folder), 0);
    assert_eq!(records_of(&folder.open(), &a), 200);
}

#[cfg(unix)]
#[test]
fn if_the_log_is_deleted_the_next_commit_saves_all() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 2);
    fs::remove_file(redo(&folder)).unwrap();
    for seq in 3..=5 {
        shard.commit(vec![append(&a, seq)]);
        assert_eq!(records_of(&folder.crashed().open(), &a) as u64, seq);
    }
    assert!(redo(&folder).exists());
}

#[cfg(unix)]
#[test]
fn nothing_is_acknowledged_while_the_database_is_missing() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 2);
    fs::remove_file(folder.file()).unwrap();
    let refused = shard.try_commit(vec![append(&a, 3)]);
    assert!(matches!(refused, Err(StoreError::Unavailable { .. })), "{refused:?}");
}

/// A database in which no row can be written.
fn with_damaged_rows() -> Folder {
    let folder = Folder::new();
    drop(folder.open());
    let conn = Connection::open(folder.file()).unwrap();
    let place = "SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = 'owned_rows'";
    let place: u32 = conn.query_row(place, (), |row| row.get(0)).unwrap();
    drop(conn);
    let mut bytes = fs::read(folder.file()).unwrap();
    bytes[place as usize..][..100].fill(0xA5);
    fs::write(folder.file(), bytes).unwrap();
    folder
}

fn with_row(write: Write) -> Write {
    Write { owned_rows: vec![("k".into(), Some("v".into()))], ..write }
}

#[test]
fn a_batch_that_needs_a_damaged_page_does_not_block_the_others_for_long() {
    let folder = with_damaged_rows();
    let give_up_after = Duration::from_millis(300);
    let policy = RedoPolicy { give_up_after, ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    let ((shard, a), b) = (write_run(&store, 1), key("b", 2));
    for write in [begin(&b, row(&b)), with_row(append(&b, 2)), append(&b, 3), append(&a, 2)] {
        shard.commit(vec![write]);
    }
    let asked = Instant::now();
    assert_eq!([records_of(&store, &a), records_of(&store, &b)], [2, 1]);
    assert!(asked.elapsed() >= give_up_after, "the disk had no time to recover");
    // From now on, callers learn of the damage, also after a restart.
    assert!(shard.try_commit(vec![append(&b, 4)]).is_err());
    let restarted = folder.crashed();
    let kept = "steadfast.db-redo.damaged";
    fs::copy(folder.path().join(kept), restarted.path().join(kept)).unwrap();
    for store in [&store, &restarted.open_with_redo()] {
        let shard = Shard::open(store);
        shard.commit(vec![append(&a, 3)]);
        let refused = shard.try_commit(vec![with_row(append(&b, 2))]);
        assert!(matches!(refused, Err(StoreError::Corrupt { .. })), "{refused:?}");
    }
}

#[test]
fn a_write_without_a_record_does_not_build_on_a_lost_batch() {
    let folder = with_damaged_rows();
    let policy = RedoPolicy { give_up_after: Duration::ZERO, ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    let ((shard, a), b) = (write_run(&store, 1), key("b", 2));
    let wake = |run: &ExecutionKey| Write { wake_at: Some(Some(1)), ..Write::new(run.clone()) };
    let wakes = || wait(store.wakes(0..16384, i64::MAX, None, 10)).unwrap().len();
    shard.begin(&b, row(&b));
    shard.commit(vec![with_row(Write::new(a.clone()))]);
    shard.commit(vec![wake(&a), append(&b, 2)]);
    shard.commit(vec![wake(&b)]);
    assert_eq!(wakes(), 0);
    let refused = shard.try_commit(vec![wake(&a)]);
    assert!(matches!(refused, Err(StoreError::Conflict { .. })), "{refused:?}");
    Shard::open(&store).commit(vec![wake(&a)]);
    assert_eq!(wakes(), 1);
}

#[test]
fn no_write_builds_on_a_lost_batch_after_a_crash() {
    let folder = with_damaged_rows();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    assert_eq!(records_of(&store, &a), 1);
    // The applier waits for this lock, until the next generation has a batch.
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    shard.commit(vec![with_row(Write::new(a.clone())); 1024]);
    shard.commit(vec![Write { wake_at: Some(Some(1)), ..Write::new(a.clone()) }]);
    drop(holder);
    // This waits for the applier's transaction.
    wait(store.set_size_max(None)).unwrap();
    let crashed = folder.crashed();
    assert_eq!(wait(crashed.open().wakes(0..16384, i64::MAX, None, 10)).unwrap().len(), 0);
}

#[test]
fn a_log_that_is_ahead_of_its_database_is_reported_and_never_applied() {
    for generations in 3..6 {
        let folder = Folder::new();
        let store = folder.open_with_redo();
        let (shard, a) = write_run(&store, 1);
        assert_eq!(records_of(&store, &a), 1);
        let behind = folder.crashed();
        for at in 0..generations {
            shard.commit(vec![Write { wake_at: Some(Some(at)), ..Write::new(a.clone()) }]);
            assert_eq!(records_of(&store, &a), 1);
        }
        for _ in 0..3 {
            fs::copy(redo(&folder), redo(&behind)).unwrap();
            assert_eq!(wait(behind.open().wakes(0..16384, i64::MAX, None, 10)).unwrap().len(), 0);
        }
        assert!(has_copy_of_log(&behind), "{generations}");
    }
}

/// After a failed sync, the system's cache may have a commit that the disk lacks.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs the build's folder on a local disk"]
fn a_start_reads_the_wal_from_the_disk() {
    const TMPFS: rustix::fs::FsWord = 0x0102_1994;
    let read_from_disk = || {
        let counters = fs::read_to_string("/proc/thread-self/io").unwrap();
        let bytes = counters.lines().find_map(|line| line.strip_prefix("read_bytes: "));
        bytes.unwrap().parse::<u64>().unwrap()
    };
    // The system's temporary folder is often in memory.
    let folder = Folder::inside(env!("CARGO_TARGET_TMPDIR").as_ref());
    let store = folder.open();
    begin_many(&store, 1000);
    let crashed = folder.crashed();
    let wal = fs::File::open(crashed.path().join("steadfast.db-wal")).unwrap();
    assert_ne!(rustix::fs::fstatfs(&wal).unwrap().f_type, TMPFS, "a tmpfs has no disk");
    wal.sync_all().unwrap();
    let (before, size) = (read_from_disk(), wal.metadata().unwrap().len());
    let _store = crashed.open();
    assert!(size > 0 && read_from_disk() - before >= size);
}

/// SQLite reports a failed read as damage. A trigger causes an error of the same kind, and can end by itself.
#[test]
fn no_batch_is_given_up_if_the_tables_refuse_it_only_for_a_moment() {
    let folder = Folder::new();
    let policy = RedoPolicy { give_up_after: Duration::from_secs(60), ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    let (shard, a) = write_run(&store, 1);
    shard.commit(vec![with_row(append(&a, 2))]);
    let fault = "CREATE TABLE fault AS SELECT unixepoch('subsec') + 0.3 AS until;
        CREATE TRIGGER refuse BEFORE INSERT ON owned_rows WHEN unixepoch('subsec') < (SELECT until FROM fault)
        BEGIN SELECT raise(ABORT, 'fault'); END";
    Connection::open(folder.file()).unwrap().execute_batch(fault).unwrap();
    assert_eq!(records_of(&store, &a), 2);
    assert!(!has_copy_of_log(&folder));
}

#[test]
fn no_batch_is_given_up_without_a_copy_of_the_log() {
    let folder = with_damaged_rows();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    shard.commit(vec![with_row(append(&a, 2))]);
    let obstacle = folder.path().join("steadfast.db-redo.partial");
    fs::create_dir(&obstacle).unwrap();
    assert!(wait(store.load(&a)).is_err());
    fs::remove_dir(obstacle).unwrap();
    assert_eq!(records_of(&store, &a), 1);
    assert!(has_copy_of_log(&folder));
}

#[test]
fn a_backup_and_an_upgrade_keep_the_audit_entries_that_an_older_server_has_left_in_the_log() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let entry = |time: i64| AuditEntry { time, subject: time.to_string(), ..AuditEntry::default() };
    wait(store.audit_append(vec![entry(1)])).unwrap();
    let (shard, a) = write_run(&store, 1);
    let audit = vec![entry(2), entry(3)];
    wait(store.commit(Batch { audit, ..shard.batch(vec![append(&a, 2)]) })).unwrap();
    let (old, backup) = (folder.crashed(), Folder::new());
    let conn = Connection::open(old.file()).unwrap();
    assert_eq!(conn.query_row("SELECT count(*) FROM audit", (), |row| row.get(0)), Ok(1));
    conn.execute_batch("DROP TABLE audit_series; PRAGMA user_version = 8").unwrap();
    drop(conn);
    SqliteStore::copy(&old.file(), &backup.file()).unwrap();
    assert!(SqliteStore::examine(&backup.file()).unwrap().unwrap().needs_upgrade());
    for folder in [old, backup] {
        let query = AuditQuery { oldest_first: true, ..AuditQuery::default() };
        assert_eq!(wait(folder.open().audit_list(query)).unwrap().entries, [1, 2, 3].map(entry));
    }
}
