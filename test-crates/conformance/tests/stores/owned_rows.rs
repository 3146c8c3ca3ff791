//! The rows that an execution owns.

use bytes::Bytes;
use store::{ExecutionKey, RowQuery, Store, Write};

use crate::support::{Shard, append, begin, delete, key, row, wait};

fn write(key: &ExecutionKey, rows: &[(&'static [u8], Option<&'static str>)]) -> Write {
    let owned_rows =
        rows.iter().map(|&(key, value)| (Bytes::from(key), value.map(Bytes::from))).collect();
    Write { owned_rows, ..Write::new(key.clone()) }
}

fn all() -> RowQuery {
    let ranges = vec![Bytes::new()..Bytes::from_static(b"\xff\xff\xff")];
    RowQuery { ranges, reverse: false, skip: 0, count_max: 100, bytes_max: 1000 }
}

/// The values of each range, joined.
fn values(store: &dyn Store, key: &ExecutionKey, query: RowQuery) -> Vec<String> {
    let text = |rows: Vec<(Bytes, Bytes)>| {
        String::from_utf8(rows.into_iter().flat_map(|(_, value)| value).collect()).unwrap()
    };
    wait(store.owned_rows(key, query)).unwrap().into_iter().map(text).collect()
}

pub(crate) fn owned_rows_come_in_the_order_of_their_bytes(store: &dyn Store) {
    let (a, shard) = (key("a", 1), Shard::open(store));
    let rows = [
        (&b"\x80"[..], Some("d")),
        (b"\x01\x00", Some("c")),
        (b"\xff", Some("e")),
        (b"\x00", Some("a")),
        (b"\x01", Some("b")),
    ];
    shard.commit(vec![begin(&a, row(&a)), write(&a, &rows)]);
    assert_eq!(values(store, &a, all()), ["abcde"]);
    assert_eq!(
        values(store, &a, RowQuery { reverse: true, skip: 1, count_max: 2, ..all() }),
        ["dc"]
    );
    let range = |from: &'static [u8], to: &'static [u8]| Bytes::from(from)..Bytes::from(to);
    let ranges = vec![
        range(b"\x80", b"\xff"),
        range(b"\x02", b"\x03"),
        range(b"\x05", b"\x05"),
        range(b"\x00", b"\xff"),
    ];
    assert_eq!(values(store, &a, RowQuery { ranges, bytes_max: 3, ..all() }), ["d", "", "", "abc"]);
}

pub(crate) fn the_last_write_of_an_owned_row_counts(store: &dyn Store) {
    let (a, shard) = (key("a", 1), Shard::open(store));
    shard.commit(vec![
        begin(&a, row(&a)),
        write(&a, &[(b"1", Some("a")), (b"2", Some("b")), (b"3", Some("c"))]),
    ]);
    let first = write(&a, &[(b"1", None), (b"2", Some("x")), (b"4", Some("x")), (b"9", None)]);
    shard.commit(vec![
        first,
        write(&a, &[(b"1", Some("A")), (b"2", Some("B")), (b"4", None), (b"5", Some(""))]),
    ]);
    assert_eq!(values(store, &a, all()), ["ABc"]);
    assert_eq!(wait(store.owned_rows(&a, all())).unwrap()[0].len(), 4);
}

pub(crate) fn owned_rows_belong_to_one_execution_and_go_with_it(store: &dyn Store) {
    let (a, b, shard) = (key("a", 1), key("b", 2), Shard::open(store));
    shard.commit(vec![
        begin(&a, row(&a)),
        write(&a, &[(b"1", Some("a"))]),
        begin(&b, row(&b)),
        write(&b, &[(b"1", Some("b"))]),
    ]);
    assert_eq!(
        values(store, &ExecutionKey { namespace: uuid::Uuid::max(), ..a.clone() }, all()),
        [""]
    );
    shard.commit(vec![delete(&a)]);
    shard.begin(&a, row(&a));
    assert_eq!([values(store, &a, all()), values(store, &b, all())], [[""], ["b"]]);
}

pub(crate) fn a_refused_batch_writes_no_owned_row(store: &dyn Store) {
    let (a, shard) = (key("a", 1), Shard::open(store));
    shard.commit(vec![begin(&a, row(&a)), write(&a, &[(b"1", Some("a"))])]);
    shard
        .try_commit(vec![write(&a, &[(b"1", None), (b"2", Some("b"))]), append(&a, 7)])
        .unwrap_err();
    assert_eq!(values(store, &a, all()), ["a"]);
}
