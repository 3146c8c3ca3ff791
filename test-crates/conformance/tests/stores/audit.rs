//! The audit log: its entries share the fate of their writes, and come back in order.

use store::{AuditEntry, AuditQuery, Batch, Bytes, Store, StoreError, Uuid};

use crate::support::*;

const HOUR: i64 = 3600 * 1_000_000_000;

fn entry(time: i64, subject: &str) -> AuditEntry {
    AuditEntry { time, subject: subject.to_owned(), ..AuditEntry::default() }
}

/// The entries of all pages.
fn read(store: &dyn Store, mut query: AuditQuery) -> Vec<AuditEntry> {
    let mut entries = Vec::new();
    loop {
        let page = wait(store.audit_list(query.clone())).unwrap();
        assert!(page.entries.len() <= query.count_max.min(query.examined_max));
        entries.extend(page.entries);
        match page.rest {
            Some(rest) => query.times = rest,
            None => return entries,
        }
    }
}

fn subjects(store: &dyn Store, query: AuditQuery) -> String {
    read(store, query).into_iter().map(|entry| entry.subject).collect::<Vec<_>>().join(" ")
}

fn oldest_first() -> AuditQuery {
    AuditQuery { oldest_first: true, ..AuditQuery::default() }
}

pub(crate) fn an_entry_is_written_only_with_its_change(store: &dyn Store) {
    let commit = |epoch, subject| {
        let audit = vec![entry(1, subject)];
        wait(store.commit(Batch { shard: 1, epoch, writes: Vec::new(), audit }))
    };
    let old = wait(store.open_epoch(1, None)).unwrap();
    commit(old, "committed").unwrap();
    wait(store.open_epoch(1, None)).unwrap();
    assert!(matches!(commit(old, "fenced"), Err(StoreError::Fenced { .. })));
    let register = |subject| {
        let writes = vec![("ns/a".to_owned(), Some(Bytes::new()))];
        wait(store.registry_write("ns/", 0, writes, vec![entry(2, subject); 2]))
    };
    register("registered").unwrap();
    assert_eq!(register("behind"), Err(StoreError::Behind { known: 0 }));
    assert_eq!(subjects(store, oldest_first()), "committed registered registered");
}

pub(crate) fn entries_keep_their_order_and_get_times_of_their_own(store: &dyn Store) {
    // The clock of the fourth entry is far ahead, and is then corrected.
    let wanted = [10, 10, 5, 9 * HOUR, 11, 20];
    let entries = wanted.map(|time| entry(time, ""));
    wait(store.audit_append(entries.into())).unwrap();
    let times: Vec<_> = read(store, oldest_first()).iter().map(|entry| entry.time).collect();
    assert_eq!(times, [10, 11, 12, 13, 20, 9 * HOUR]);
}

pub(crate) fn filters_and_pages_find_every_entry_once(store: &dyn Store) {
    let entries = (1..=12).map(|number: i64| AuditEntry {
        namespace: Uuid::from_u128((number % 3) as u128),
        is_refusal: number % 2 == 0,
        principal: format!("user:{}", number % 4).into(),
        action: format!("Do{}", number % 6).into(),
        rest: number.to_string().into(),
        ..entry(number, &format!("w{number}"))
    });
    let entries: Vec<_> = entries.collect();
    wait(store.audit_append(entries.clone())).unwrap();
    assert_eq!(read(store, oldest_first()), entries);
    let (all, one) = (AuditQuery::default, Some(Uuid::from_u128(1)));
    for (query, expected) in [
        (AuditQuery { namespace: one, ..all() }, "w10 w7 w4 w1"),
        (AuditQuery { namespace: one, is_refusal: Some(true), ..all() }, "w10 w4"),
        (AuditQuery { namespace: one, is_refusal: Some(false), ..oldest_first() }, "w1 w7"),
        (AuditQuery { is_refusal: Some(true), times: 4..8, ..all() }, "w6 w4"),
        (AuditQuery { times: 4..7, ..oldest_first() }, "w4 w5 w6"),
        (AuditQuery { times: std::ops::Range { start: 7, end: 4 }, ..all() }, ""),
        (AuditQuery { principal: "user:1".into(), ..all() }, "w9 w5 w1"),
        (AuditQuery { principal: "user:".into(), ..all() }, ""),
        (AuditQuery { action: "Do0".into(), ..all() }, "w12 w6"),
        (AuditQuery { subject: "2".into(), ..all() }, "w12 w2"),
        (AuditQuery { subject: "%".into(), ..all() }, ""),
    ] {
        for (count_max, examined_max) in [(100, 100), (1, 100), (100, 1), (2, 5)] {
            let query = AuditQuery { count_max, examined_max, ..query.clone() };
            assert_eq!(subjects(store, query.clone()), expected, "{query:?}");
        }
    }
    let rare = AuditQuery { action: "none".into(), examined_max: 5, ..all() };
    assert_eq!(wait(store.audit_list(rare)).unwrap().rest, Some(i64::MIN..8));
}

pub(crate) fn only_old_entries_are_deleted(store: &dyn Store) {
    let entries = (1..=5).map(|hour| entry(hour * HOUR, &hour.to_string()));
    wait(store.audit_append(entries.collect())).unwrap();
    wait(store.audit_trim(4 * HOUR, 2)).unwrap();
    assert_eq!(subjects(store, oldest_first()), "3 4 5");
    wait(store.audit_trim(4 * HOUR, 2)).unwrap();
    assert_eq!(subjects(store, oldest_first()), "4 5");
}

/// A store may keep such entries together.
pub(crate) fn entries_that_differ_only_in_their_subjects_stay_apart(store: &dyn Store) {
    let namespace = Uuid::from_u128(1);
    let similar =
        |number: i64| AuditEntry { namespace, ..entry(10 * number, &format!("w{number}")) };
    let mut entries = Vec::from_iter((1..=90).map(similar));
    entries[40].namespace = Uuid::nil();
    entries[43].is_refusal = true;
    entries[46].principal = "key:other".into();
    entries[49].action = "Other".into();
    entries[52].rest = "other".into();
    wait(store.audit_append(entries.clone())).unwrap();
    for times in [0..1000, 15..16, 20..21, 55..105, 300..700] {
        for (oldest_first, count_max, namespace) in
            [(true, 7, None), (false, 1, None), (false, 50, Some(namespace))]
        {
            let wanted = |it: &&AuditEntry| {
                times.contains(&it.time) && namespace.is_none_or(|id| id == it.namespace)
            };
            let mut expected = Vec::from_iter(entries.iter().filter(wanted).cloned());
            if !oldest_first {
                expected.reverse();
            }
            let query = AuditQuery {
                times: times.clone(),
                namespace,
                oldest_first,
                count_max,
                ..AuditQuery::default()
            };
            assert_eq!(read(store, query.clone()), expected, "{query:?}");
        }
    }
    let searched =
        AuditQuery { subject: "w7".into(), times: 0..730, examined_max: 5, ..oldest_first() };
    assert_eq!(subjects(store, searched), "w7 w70 w71 w72");
    // A wrong clock is corrected, and comes back to times that have entries.
    wait(store.audit_append(vec![entry(9 * HOUR, "ahead"), entry(20, "a"), entry(45, "b")]))
        .unwrap();
    let times = Vec::from_iter(read(store, oldest_first()).iter().map(|entry| entry.time));
    assert!(times.len() == 93 && times.is_sorted_by(|one, next| one < next), "{times:?}");
    wait(store.audit_trim(105, 100)).unwrap();
    let young = AuditQuery { times: 105..1000, namespace: Some(namespace), ..oldest_first() };
    assert_eq!(read(store, young).len(), 79);
    wait(store.audit_trim(1000, 100)).unwrap();
    assert_eq!(subjects(store, oldest_first()), "ahead");
}
