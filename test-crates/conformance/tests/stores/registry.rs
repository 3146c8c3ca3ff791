//! The registry: entries that many read and that any server may change.

use store::{Bytes, Changes, Store, StoreError};

use crate::support::*;

fn entry(key: &str, value: Option<&'static str>) -> (String, Option<Bytes>) {
    (key.to_owned(), value.map(Bytes::from))
}

pub(crate) fn of_two_writers_that_know_the_same_one_is_behind(store: &dyn Store) {
    let write = |prefix, known, value| {
        let writes = vec![entry("ns/a", Some(value)), entry("ns/b", None)];
        wait(store.registry_write(prefix, known, writes, Vec::new()))
    };
    let before = wait(store.registry_read("ns/", 0)).unwrap().revision;
    // Both writes run at the same time.
    let one = store.registry_write("ns/", before, vec![entry("ns/a", Some("1"))], Vec::new());
    let other = store.registry_write("ns/", before, vec![entry("ns/a", Some("2"))], Vec::new());
    let revision = wait(one).unwrap();
    assert!(revision > before);
    assert_eq!(wait(other), Err(StoreError::Behind { known: before }));
    let changed = wait(store.registry_read("ns/", before)).unwrap();
    assert_eq!(
        changed,
        Changes { revision, entries: vec![entry("ns/a", Some("1"))], ..Changes::default() }
    );
    // Entries with another prefix may change in the meantime.
    let elsewhere =
        wait(store.registry_write("nt/", 0, vec![entry("nt/a", Some("3"))], Vec::new())).unwrap();
    assert!(elsewhere > revision);
    assert_eq!(write("", revision, "4"), Err(StoreError::Behind { known: revision }));
    assert!(write("ns/", revision, "4").unwrap() > elsewhere);
}

pub(crate) fn a_reader_gets_what_came_after(store: &dyn Store) {
    let first = vec![entry("ns/b", Some("1")), entry("ns/a", Some("")), entry("nt/a", Some("2"))];
    let first = wait(store.registry_write("", 0, first, Vec::new())).unwrap();
    let all = wait(store.registry_read("ns/", 0)).unwrap();
    let entries = vec![entry("ns/a", Some("")), entry("ns/b", Some("1"))];
    assert_eq!(all, Changes { revision: first, entries, ..Changes::default() });
    let second =
        wait(store.registry_write("ns/", first, vec![entry("ns/a", None)], Vec::new())).unwrap();
    let changed = wait(store.registry_read("ns/", first)).unwrap();
    assert_eq!(
        changed,
        Changes { revision: second, entries: vec![entry("ns/a", None)], ..Changes::default() }
    );
    let nothing = Changes { revision: second, ..Changes::default() };
    assert_eq!(wait(store.registry_read("", second)), Ok(nothing));
}

pub(crate) fn notes_leave_the_registry_alone(store: &dyn Store) {
    let known =
        wait(store.registry_write("", 0, vec![entry("ns/a", Some("1"))], Vec::new())).unwrap();
    wait(store.meta_put(vec![entry("ns/a", Some("2")), entry("ns/a", None)])).unwrap();
    assert_eq!(wait(store.registry_read("", known)).unwrap().entries, []);
    assert!(wait(store.registry_write("", known, Vec::new(), Vec::new())).is_ok());
}
