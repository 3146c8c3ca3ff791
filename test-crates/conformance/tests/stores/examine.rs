//! An examination says what a start would say, and leaves no trace.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::time::SystemTime;

use rusqlite::Connection;
use store::{SqliteStore, Store, StoreError};

use crate::support::*;

/// The files of a folder, with their contents and the times of their last change.
fn contents(folder: &Path) -> BTreeMap<OsString, (SystemTime, Vec<u8>)> {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let files = files.filter(|path| path.is_file());
    files
        .map(|path| {
            let changed = fs::metadata(&path).unwrap().modified().unwrap();
            (path.file_name().unwrap().to_owned(), (changed, fs::read(&path).unwrap()))
        })
        .collect()
}

/// A store with one execution and a note.
fn fill(folder: &Folder) -> SqliteStore {
    let store = folder.open();
    Shard::open(&store).begin(&key("a", 1), row(&key("a", 1)));
    wait(store.meta_put(vec![("note".into(), Some("x".into()))])).unwrap();
    store
}

#[test]
fn an_examination_reads_everything_and_leaves_no_trace() {
    let (folder, crashed) = (Folder::new(), Folder::new());
    let store = fill(&folder);
    // The files as after a crash: nearly everything is in the log.
    for file in [folder.file(), folder.file().with_extension("db-wal")] {
        fs::copy(&file, crashed.path().join(file.file_name().unwrap())).unwrap();
    }
    drop(store);
    for folder in [&folder, &crashed] {
        let before = contents(folder.path());
        let found = SqliteStore::examine(&folder.file()).unwrap().unwrap();
        assert_eq!(found.meta_get("note"), Ok(Some("x".into())));
        assert_eq!(found.damage(), Ok(Vec::new()));
        assert!(!found.needs_upgrade());
        drop(found);
        assert!(contents(folder.path()) == before, "the examination changed something");
        check(&folder.open());
    }
}

#[test]
fn a_file_that_a_start_refuses_gets_the_same_answer() {
    type Spoil = fn(&Path);
    let spoil: [(&str, Spoil); 6] = [
        ("missing", |file| fs::remove_file(file).unwrap()),
        ("garbage", |file| fs::write(file, vec![7; 5000]).unwrap()),
        ("too short", |file| fs::write(file, "SQLite").unwrap()),
        ("newer", |file| {
            Connection::open(file).unwrap().pragma_update(None, "user_version", 9999).unwrap();
        }),
        ("of another program", |file| {
            Connection::open(file).unwrap().pragma_update(None, "application_id", 7).unwrap();
        }),
        ("log only", |file| {
            fs::remove_file(file).unwrap();
            fs::write(file.with_extension("db-wal"), "commits").unwrap();
        }),
    ];
    for (name, spoil) in spoil {
        let folder = Folder::new();
        drop(fill(&folder));
        spoil(&folder.file());
        let before = contents(folder.path());
        let found = SqliteStore::examine(&folder.file()).map(drop);
        assert!(contents(folder.path()) == before, "{name}: the examination changed something");
        assert_eq!(found, SqliteStore::open(folder.file()).map(drop), "{name}");
        assert_eq!(found.is_ok(), name == "missing");
    }
}

#[test]
fn a_database_in_use_is_left_alone() {
    let folder = Folder::new();
    let store = fill(&folder);
    let found = SqliteStore::examine(&folder.file()).map(drop);
    assert_eq!(found, Err(StoreError::Locked { path: folder.file() }));
    check(&store);
}

#[test]
fn damaged_pages_and_lost_rows_are_found() {
    let damage = |spoil: &dyn Fn(&Path)| {
        let folder = Folder::new();
        let store = folder.open();
        begin_many(&store, 200);
        drop(store);
        spoil(&folder.file());
        SqliteStore::examine(&folder.file()).unwrap().unwrap().damage()
    };
    let lost = damage(&|file| {
        let conn = Connection::open(file).unwrap();
        assert_eq!(conn.execute("DELETE FROM journal WHERE id = 7", ()), Ok(1));
    });
    assert_eq!(lost, Ok(vec!["1 executions without a part of their history".to_owned()]));
    let overwritten = damage(&|file| {
        let mut bytes = fs::read(file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle..middle + 4096].fill(0xff);
        fs::write(file, bytes).unwrap();
    });
    assert!(!matches!(&overwritten, Ok(found) if found.is_empty()), "{overwritten:?}");
}
