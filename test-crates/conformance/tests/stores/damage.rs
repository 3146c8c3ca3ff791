//! Damaged rows and pages of a file. They must not hide others.

use std::fs;

use rusqlite::Connection;
use store::{
    AttributeValue, Bytes, Column, ExecutionKey, Filter, OrderBy, SearchAttributeType, Store,
    StoreError, Value, Write,
};

use crate::support::*;

/// Changes the file of a closed store. The statement must change one row.
fn damage(folder: &Folder, sql: &str) {
    let conn = Connection::open(folder.file()).unwrap();
    assert_eq!(conn.execute(sql, ()), Ok(1), "{sql}");
}

#[test]
fn a_row_with_a_damaged_key_hides_no_other() {
    for column in [
        "run_id = x'01'",
        "run_id = zeroblob(17)",
        "namespace = x'01'",
        "workflow_id = cast(x'62ff' AS TEXT)",
        "kind = 300",
        "slot = 99999",
    ] {
        let folder = Folder::new();
        let keys = [key("a", 1), key("b", 2), key("c", 3)];
        let store = folder.open();
        let begin = |key| Write { wake_at: Some(Some(5)), ..begin(key, row(key)) };
        Shard::open(&store).commit(keys.iter().map(begin).collect());
        drop(store);
        damage(&folder, &format!("UPDATE executions SET {column} WHERE workflow_id = 'b'"));
        let store = folder.open();
        let mut woken = Vec::new();
        while let Some(wake) = wait(store.wakes(0..9, 9, woken.last().copied(), 1)).unwrap().first()
        {
            woken.push(wake.cursor());
        }
        let woken: Vec<_> = woken.iter().map(|wake| wake.run_id).collect();
        assert_eq!(woken, [run(1), run(3)], "{column}");
        let by = |column| [OrderBy { column, descending: false }];
        for order in [&[][..], &by(Column::StartTime), &by(Column::TaskQueue)] {
            let (mut found, mut after) = (Vec::new(), None);
            loop {
                let page = wait(store.list(NAMESPACE, &Filter::True, order, after.as_deref(), 1));
                let page = page.unwrap();
                found.extend(page.rows.iter().map(|(key, _)| key.run_id));
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
            found.sort();
            assert_eq!(found, [run(1), run(3)], "{column}");
        }
        wait(store.count(NAMESPACE, &Filter::True, &[Column::RunId])).unwrap();
        // A new run can take its place, and the others go on.
        assert_eq!(wait(store.current(7, NAMESPACE, 0, "b")), Ok(None));
        let next = key("b", 4);
        Shard::open(&store).commit(vec![append(&keys[0], 2), begin(&next)]);
        assert_eq!(wait(store.current(7, NAMESPACE, 0, "b")), Ok(Some(next)));
        if column.starts_with("workflow_id") {
            // Who names the run reaches it.
            let named = wait(store.load(&keys[1])).unwrap().unwrap();
            assert_eq!((&named.key, named.records.len()), (&keys[1], 1));
            Shard::open(&store).commit(vec![append(&keys[1], 2)]);
            assert_eq!(wait(store.load(&key("b", 2))).unwrap().unwrap().records.len(), 2);
            drop(store);
            let store = folder.open();
            Shard::open(&store).commit(vec![delete(&keys[1])]);
            assert_eq!(wait(store.load(&keys[1])), Ok(None));
            check(&store);
        }
    }
}

#[test]
fn a_run_with_other_damage_can_be_used_and_deleted() {
    for damaged in [
        "UPDATE executions SET workflow_type = cast(x'ff' AS TEXT), status = 1 << 40, root_workflow_id = 'r'",
        "UPDATE executions SET parent_workflow_id = 'p', parent_run_id = x'', division = cast(x'ff' AS TEXT)",
        "UPDATE attributes SET value = cast(x'ff' AS TEXT)",
        "INSERT INTO snapshots SELECT number, -1, x'' FROM executions",
    ] {
        let folder = Folder::new();
        let a = key("a", 1);
        let store = folder.open();
        let attributes = [("k", AttributeValue::Keyword("v".into()))];
        Shard::open(&store).begin(&a, with(row(&a), &attributes));
        drop(store);
        damage(&folder, damaged);
        let store = folder.open();
        let shard = Shard::open(&store);
        let all = not(Filter::IsNull(Column::RunId));
        let grouped = store.count(NAMESPACE, &all, &[Column::WorkflowType, Column::ParentRunId]);
        wait(grouped).unwrap();
        assert!(wait(store.load(&a)).unwrap().is_some(), "{damaged}");
        shard.commit(vec![Write { row: Some(row(&a)), ..append(&a, 2) }]);
        assert_eq!(listed(&store, &Filter::True, &[]), [1]);
        assert_eq!(wait(store.load(&a)).unwrap().unwrap().row, row(&a));
        shard.commit(vec![delete(&a)]);
        let left = wait(store.check()).unwrap();
        assert_eq!((left.executions, left.records), (0, 0));
    }
}

#[test]
fn damaged_registry_entries_leave_the_others_alone() {
    let folder = Folder::new();
    let entry = |key: &str| (key.to_owned(), Some(Bytes::from("x")));
    let keys = ["ns/a", "ns/b", "ns/c", "ns/d"];
    wait(folder.open().registry_write("", 0, keys.map(entry).into(), Vec::new())).unwrap();
    damage(&folder, "UPDATE registry SET key = cast(x'6e732fff' AS TEXT) WHERE key = 'ns/a'");
    damage(&folder, "UPDATE registry SET revision = -5 WHERE key = 'ns/b'");
    damage(&folder, &format!("UPDATE registry SET revision = {} WHERE key = 'ns/c'", i64::MAX));
    let store = folder.open();
    let found = wait(store.registry_read("ns/", 0)).unwrap();
    assert_eq!(found.entries, ["ns/b", "ns/c", "ns/d"].map(entry));
    assert_eq!(found.unreadable, ["ns/\u{fffd}"]);
    let written =
        wait(store.registry_write("ns/", found.revision, vec![entry("ns/e")], Vec::new())).unwrap();
    assert_eq!(wait(store.registry_read("ns/", found.revision)).unwrap().entries, [entry("ns/e")]);
    assert!(written > found.revision);
}

#[test]
fn a_probe_finds_damage_where_commits_write() {
    let folder = Folder::new();
    let store = folder.open();
    begin_many(&store, 1);
    assert_eq!(wait(store.probe()), Ok(()));
    check(&store);
    drop(store);
    let conn = Connection::open(folder.file()).unwrap();
    // One record fits on the first page of the table.
    let root = "SELECT rootpage FROM sqlite_schema WHERE name = 'journal'";
    let root: u32 = conn.query_row(root, (), |row| row.get(0)).unwrap();
    let size: u32 = conn.pragma_query_value(None, "page_size", |row| row.get(0)).unwrap();
    drop(conn);
    let mut bytes = fs::read(folder.file()).unwrap();
    bytes[((root - 1) * size) as usize..][..size as usize].fill(0xA5);
    fs::write(folder.file(), bytes).unwrap();
    let store = folder.open();
    let holder = Connection::open(folder.file()).unwrap();
    holder.execute_batch("BEGIN IMMEDIATE").unwrap();
    // The first transaction waits for the lock. The rest becomes the second one.
    let first = store.meta_put(Vec::new());
    let (probe, note) = (store.probe(), store.meta_put(vec![("a".into(), Some("x".into()))]));
    holder.execute_batch("ROLLBACK").unwrap();
    wait(first).unwrap();
    // What needs other pages is written.
    assert_eq!(wait(note), Ok(()));
    let error = wait(probe).unwrap_err();
    assert!(matches!(error, StoreError::Corrupt { .. }), "{error}");
    assert!(error.to_string().contains("restore a backup"), "{error}");
}

#[test]
fn an_attribute_with_the_number_of_another_shows_nothing_of_its_namespace() {
    let folder = Folder::new();
    let store = folder.open();
    let shard = Shard::open(&store);
    let theirs = ExecutionKey { namespace: OTHER_NAMESPACE, ..key("b", 2) };
    for (run, value) in [(key("a", 1), 1), (theirs, 2)] {
        shard.begin(&run, with(row(&run), &[("n", AttributeValue::Int(value))]));
    }
    drop(store);
    let ours = "(SELECT attribute FROM attributes WHERE value = 1)";
    damage(&folder, &format!("UPDATE attributes SET attribute = {ours} WHERE value = 2"));
    let (store, column) = (folder.open(), attribute("n", SearchAttributeType::Int));
    let order = [OrderBy { column: column.clone(), descending: false }];
    assert_eq!(listed(&store, &Filter::True, &order), [1]);
    let groups = wait(store.count(NAMESPACE, &Filter::True, &[column])).unwrap();
    assert_eq!(groups, [(vec![Value::Int(1)], 1)]);
}
