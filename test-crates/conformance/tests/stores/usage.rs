//! What takes the room in a store.

use bytes::Bytes;
use store::usage::{Content, Share};
use store::{AuditEntry, ExecutionKey, NewRecord, Row, Store, Uuid, Write};

use crate::support::{NAMESPACE, OTHER_NAMESPACE, Shard, begin, closed, delete, key, row, wait};

fn runs(division: Option<&str>, is_open: bool) -> Content {
    Content::Runs { division: division.map(str::to_owned), is_open }
}

fn with_bytes(key: &ExecutionKey, row: Row, bytes: usize) -> Write {
    Write { record: Some(NewRecord { seq: 1, bytes: vec![7; bytes].into() }), ..begin(key, row) }
}

#[track_caller]
fn share(shares: &[Share], namespace: Uuid, content: &Content) -> Share {
    shares.iter().find(|it| it.namespace == namespace && it.content == *content).unwrap().clone()
}

pub(crate) fn a_small_store_is_measured_whole(store: &dyn Store) {
    assert_eq!(wait(store.usage()).unwrap().shares, []);
    let (shard, open, ended) = (Shard::open(store), key("open", 1), key("ended", 2));
    let owner = ExecutionKey { namespace: OTHER_NAMESPACE, kind: 5, ..key("owner", 3) };
    let owned = |tag, number| (Bytes::from(vec![tag, number]), Some(Bytes::from(vec![7; 1000])));
    let owned_rows = (0..200).map(|number| owned(1, number)).chain([owned(2, 0)]).collect();
    shard.commit(vec![
        with_bytes(&open, row(&open), 100_000),
        with_bytes(&ended, closed(&ended, 1, 2), 300_000),
        Write { owned_rows, ..begin(&owner, Row { division: Some("sets".into()), ..row(&owner) }) },
    ]);
    wait(store.audit_append(vec![AuditEntry { rest: vec![0; 1000].into(), ..Default::default() }]))
        .unwrap();

    let shares = wait(store.usage()).unwrap().shares;
    let wanted = [
        (Uuid::nil(), Content::Audit, 1, 1000),
        (NAMESPACE, runs(None, false), 1, 300_000),
        (NAMESPACE, runs(None, true), 1, 100_000),
        (OTHER_NAMESPACE, runs(Some("sets"), true), 1, 0),
        (OTHER_NAMESPACE, Content::OwnedRows { kind: 5, tag: 1 }, 200, 200_000),
        (OTHER_NAMESPACE, Content::OwnedRows { kind: 5, tag: 2 }, 1, 1000),
    ];
    assert_eq!(shares.len(), wanted.len(), "{shares:?}");
    for (namespace, content, count, bytes) in wanted {
        let found = share(&shares, namespace, &content);
        assert!(found.count == count && !found.is_estimate, "{found:?}");
        assert!((bytes..bytes + bytes / 5 + 1500).contains(&found.bytes), "{found:?}");
    }
    shard.commit([&open, &ended, &owner].map(delete).into());
    assert_eq!(wait(store.usage()).unwrap().shares.len(), 1, "only the audit log is left");
}

pub(crate) fn a_large_store_is_measured_by_a_sample(store: &dyn Store) {
    const RUNS: u128 = 3000;
    // Many small runs close within a moment, and some large ones over a long time.
    let run = |number: u128| {
        let key = key(&number.to_string(), number);
        let (close_time, bytes) =
            if number > 500 { (number as i64, 100) } else { (number as i64 * 1_000_000, 10_000) };
        with_bytes(&key, closed(&key, 0, close_time), bytes)
    };
    Shard::open(store).commit((1..=RUNS).map(run).collect());
    let found = share(&wait(store.usage()).unwrap().shares, NAMESPACE, &runs(None, false));
    assert_eq!(u128::from(found.count), RUNS);
    assert!((5_000_000..9_000_000).contains(&found.bytes), "{found:?}");
    let Some(size) = wait(store.size()).unwrap() else { return assert!(!found.is_estimate) };
    // The SQL stores read a sample. That on Cassandra, which has no packs, counts with each commit.
    assert_eq!(found.is_estimate, store.packs().is_some());
    assert!((0.7..1.3).contains(&(found.bytes as f64 / size.total as f64)), "{found:?} {size:?}");
}
