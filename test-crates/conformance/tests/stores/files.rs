//! What happens when the files of an open database are moved, deleted or replaced.

#![cfg(unix)]

use std::fs;
use std::path::{Path, PathBuf};

use store::{SqliteStore, Store, StoreError};

use crate::support::*;

/// A database in its own folder inside the test's folder.
fn file(folder: &Folder) -> PathBuf {
    let data = folder.path().join("data");
    fs::create_dir(&data).unwrap();
    data.join("steadfast.db")
}

fn log(file: &Path) -> PathBuf {
    file.with_file_name("steadfast.db-wal")
}

/// Nothing is acknowledged, and the error names the file.
#[track_caller]
fn refuses(store: &SqliteStore, taken: &Path) {
    let a = key("a", 1);
    let shard = Shard { store, number: 1, epoch: 1 };
    let answers = [
        // A write while they are missing is refused, too, but may exist when they are back.
        wait(store.meta_put(Vec::new())),
        shard.try_commit(vec![append(&a, 2)]),
        wait(store.open_epoch(1, None)).map(drop),
        wait(store.meta_put(vec![("lost".into(), Some("x".into()))])),
        // Scans open their connections when they are first needed.
        wait(store.check()).map(drop),
        wait(store.wakes(0..1, 0, None, 1)).map(drop),
    ];
    for answer in answers {
        let Err(StoreError::Unavailable { cause }) = answer else { panic!("{answer:?}") };
        assert!(cause.contains(&*taken.to_string_lossy()), "{cause}");
    }
}

/// Removes something and puts it back.
fn taken_and_put_back(taken: &Path, take: impl Fn(&Path, &Path), put_back: impl Fn(&Path, &Path)) {
    let folder = Folder::new();
    let file = file(&folder);
    let store = SqliteStore::open(&file).unwrap();
    let a = key("a", 1);
    Shard::open(&store).begin(&a, row(&a));
    assert_eq!(wait(store.meta_put(Vec::new())), Ok(()));
    let aside = folder.path().join("aside");
    take(&file, &aside);
    refuses(&store, taken);
    put_back(&file, &aside);
    // The store continues by itself, and nothing that was refused exists.
    assert_eq!(wait(store.meta_put(Vec::new())), Ok(()));
    Shard::open(&store).commit(vec![append(&a, 2)]);
    drop(store);
    let store = SqliteStore::open(&file).unwrap();
    assert_eq!(wait(store.load(&a)).unwrap().unwrap().records.len(), 2);
    assert_eq!(wait(store.meta_get("lost")), Ok(None));
    check(&store);
}

#[test]
fn a_moved_database_is_written_again_when_it_is_back() {
    let name = Path::new("steadfast.db");
    let rename = |from: &Path, to: &Path| fs::rename(from, to).unwrap();
    taken_and_put_back(name, rename, |file, aside| rename(aside, file));
    // Its log.
    taken_and_put_back(
        Path::new("steadfast.db-wal"),
        |file, aside| rename(&log(file), aside),
        |file, aside| rename(aside, &log(file)),
    );
    // Its folder.
    taken_and_put_back(
        name,
        |file, aside| rename(file.parent().unwrap(), aside),
        |file, aside| rename(aside, file.parent().unwrap()),
    );
    // Another file has its name in the meantime.
    taken_and_put_back(
        name,
        |file, aside| {
            rename(file, aside);
            fs::copy(aside, file).unwrap();
        },
        |file, aside| rename(aside, file),
    );
}

/// The readiness check relies on this: an empty transaction writes nothing, but one that writes and then undoes it
/// does.
#[test]
fn a_write_that_is_taken_back_at_once_reaches_the_disk() {
    let folder = Folder::new();
    let file = file(&folder);
    let store = SqliteStore::open(&file).unwrap();
    let size = || fs::metadata(log(&file)).unwrap().len();
    let put = |writes| assert_eq!(wait(store.meta_put(writes)), Ok(()));
    for _ in 0..2 {
        let before = size();
        put(Vec::new());
        assert_eq!(size(), before);
        put(vec![("k".into(), Some("v".into())), ("k".into(), None)]);
        assert!(size() > before);
    }
    assert_eq!(wait(store.meta_get("k")), Ok(None));
}

#[test]
fn a_deleted_database_takes_no_writes() {
    let folder = Folder::new();
    let file = file(&folder);
    let store = SqliteStore::open(&file).unwrap();
    Shard::open(&store).begin(&key("a", 1), row(&key("a", 1)));
    fs::remove_file(&file).unwrap();
    refuses(&store, Path::new("steadfast.db"));
    fs::write(&file, "").unwrap();
    refuses(&store, Path::new("steadfast.db"));
}

#[test]
fn a_backup_put_in_the_place_of_the_database_stays_whole() {
    let folder = Folder::new();
    let file = file(&folder);
    let store = SqliteStore::open(&file).unwrap();
    let (a, b) = (key("a", 1), key("b", 2));
    let shard = Shard::open(&store);
    shard.begin(&a, row(&a));
    let backup = folder.path().join("backup");
    fs::copy(&file, &backup).unwrap();
    fs::copy(log(&file), backup.with_extension("log")).unwrap();
    shard.begin(&b, row(&b));
    fs::rename(&backup, &file).unwrap();
    fs::rename(backup.with_extension("log"), log(&file)).unwrap();
    refuses(&store, Path::new("steadfast.db"));
    // Reads never mix the two, however many there are at once.
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let found = wait(store.load(&b));
                assert!(!matches!(found, Ok(None)), "read from the backup");
            });
        }
    });
    wait(store.close()).unwrap();
    drop(store);
    let store = SqliteStore::open(&file).unwrap();
    assert!(wait(store.load(&a)).unwrap().is_some());
    assert_eq!(wait(store.load(&b)), Ok(None));
    check(&store);
}

/// SQLite would delete the log, and everything since the last checkpoint with it.
#[test]
fn a_log_without_its_database_is_kept() {
    let folder = Folder::new();
    let open = file(&folder);
    let store = SqliteStore::open(&open).unwrap();
    let a = key("a", 1);
    Shard::open(&store).begin(&a, row(&a));
    // The files as after a crash, without the database.
    let crashed = folder.path().join("steadfast.db");
    fs::copy(log(&open), log(&crashed)).unwrap();
    for empty_file in [false, true] {
        if empty_file {
            fs::write(&crashed, "").unwrap();
        }
        let refused = SqliteStore::open(&crashed).map(drop).unwrap_err();
        assert!(matches!(refused, StoreError::LogOnly { .. }), "{refused:?}");
    }
    // The same with a link to the missing database.
    let link = folder.path().join("link.db");
    fs::remove_file(&crashed).unwrap();
    std::os::unix::fs::symlink(&crashed, &link).unwrap();
    let refused = SqliteStore::open(&link).map(drop).unwrap_err();
    assert!(matches!(refused, StoreError::LogOnly { .. }), "{refused:?}");
    fs::copy(&open, &crashed).unwrap();
    let found = SqliteStore::open(&crashed).unwrap();
    assert!(wait(found.load(&a)).unwrap().is_some());
    check(&found);
}

/// The way to back up a running server, as the README describes it.
#[test]
fn sqlite_copies_a_database_that_is_in_use() {
    let folder = Folder::new();
    let open = file(&folder);
    let store = SqliteStore::open(&open).unwrap();
    let a = key("a", 1);
    Shard::open(&store).begin(&a, row(&a));
    let backup = folder.path().join("backup.db");
    let other_program = rusqlite::Connection::open(&open).unwrap();
    let target = [backup.to_str().unwrap()];
    other_program.execute("VACUUM INTO ?", target).unwrap();
    let found = SqliteStore::open(&backup).unwrap();
    assert!(wait(found.load(&a)).unwrap().is_some());
    check(&found);
}

#[test]
fn only_the_owner_can_read_a_new_database() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = Folder::new();
    let file = file(&folder);
    let _store = SqliteStore::open(&file).unwrap();
    for file in [log(&file), file] {
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o077, 0, "{file:?}");
    }
}
