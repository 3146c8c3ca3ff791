//! The reads behind retention.

use std::ops::Range;

use store::expiry::{DeadlineQuery, ExpiredQuery, Rest, before};
use store::{ExecutionKey, Row, Store, Write};

use crate::support::{NAMESPACE, OTHER_NAMESPACE, Shard, begin, closed, key, row, wait};

const DAY: i64 = 86_400_000_000_000;

fn key_in(slot: u16, number: u128) -> ExecutionKey {
    ExecutionKey { slot, ..key(&format!("run-{number}"), number) }
}

pub(crate) fn expired_runs_come_by_close_time(store: &dyn Store) {
    let shard = Shard::open(store);
    for (number, slot, division, close_time, wake_at) in [
        (1, 7, None, 30, Some(30 + DAY)),
        (2, 7, Some("wanted"), 10, Some(10 + 2 * DAY)),
        (3, 300, None, 20, Some(0)),
        (4, 7, None, 20, Some(19 + DAY)),
        (5, 7, Some("other"), 20, None),
        (6, 7, Some("wanted"), 50, None),
    ] {
        let key = key_in(slot, number);
        let row = Row { division: division.map(Into::into), ..closed(&key, 5, close_time) };
        shard.commit(vec![Write { wake_at: Some(wake_at), ..begin(&key, row) }]);
    }
    let (open, foreign) =
        (key_in(7, 7), ExecutionKey { namespace: OTHER_NAMESPACE, ..key_in(7, 8) });
    shard.commit(vec![begin(&open, row(&open)), begin(&foreign, closed(&foreign, 0, 1))]);
    let read = |slots: &[Range<u16>], from, closed_before, limit| {
        let (mut after, mut runs) = (before(from), Vec::new());
        loop {
            let (namespace, divisions, slots) = (NAMESPACE, vec!["wanted"], slots.to_vec());
            let query = ExpiredQuery { namespace, divisions, slots, after, closed_before, limit };
            let page = wait(store.expired(query)).unwrap();
            assert!(page.runs.len() <= limit);
            for run in page.runs {
                assert_eq!((run.current, run.history_size), (true, 100));
                runs.push((run.key.run_id.as_u128(), run.is_silent()));
            }
            match page.rest {
                Rest::After(cursor) => after = cursor,
                rest => return (runs, rest),
            }
        }
    };
    let all = [0..256, 256..512];
    for limit in [1, 2, 100] {
        let due = vec![(2, true), (3, false), (4, false), (1, true)];
        assert_eq!(read(&all, 0, 50, limit), (due, Rest::From(50)));
        let due = vec![(4, false), (1, true), (6, false)];
        assert_eq!(read(&[0..8, 301..400], 20, 51, limit), (due, Rest::Nothing));
        assert_eq!(read(&all, 0, 10, limit), (Vec::new(), Rest::From(10)));
        assert_eq!(read(&all, 25, 15, limit), (Vec::new(), Rest::From(30)));
        assert_eq!(read(&[], 0, 51, limit), (Vec::new(), Rest::Nothing));
    }
}

pub(crate) fn deadlines_leave_out_what_only_expires(store: &dyn Store) {
    let shard = Shard::open(store);
    for (number, slot, close_time, wake_at) in [
        (1, 7, Some(5), 0),
        (2, 7, Some(5), 5),
        (3, 7, Some(5), 4 + DAY),
        (4, 7, Some(5), 5 + DAY),
        (5, 7, Some(5), 5 + DAY),
        (6, 300, None, 5 + DAY),
        (7, 600, None, 5 + DAY),
        (8, 7, Some(5), 5 + 2 * DAY),
        (9, 7, None, 3 * DAY),
    ] {
        let key = key_in(slot, number);
        let row = Row { close_time, ..row(&key) };
        shard.commit(vec![Write { wake_at: Some(Some(wake_at)), ..begin(&key, row) }]);
    }
    for (limit, examined_max) in [(100, 100), (1, 100), (100, 1), (2, 2), (2, 3)] {
        let (mut after, mut found, mut pages) = (None, Vec::new(), 0);
        while pages == 0 || after.is_some() {
            let slots = vec![0..256, 290..310];
            let query = DeadlineQuery { slots, before: 3 * DAY, after, limit, examined_max };
            let page = wait(store.deadlines(query)).unwrap();
            assert!(page.wakes.len() <= limit);
            found.extend(page.wakes.iter().map(|it| (it.key.run_id.as_u128(), it.is_closed)));
            (after, pages) = (page.next, pages + 1);
        }
        assert_eq!(found, [(1, true), (2, true), (3, true), (6, false)]);
        assert!(pages * examined_max >= 7, "{pages}");
    }
}
