//! `steadfast::store::expiry`.

use std::fmt::Debug;
use std::ops::Range;

use steadfast::store::expiry::{
    DeadlinePage, DeadlineQuery, Expired, ExpiredPage, ExpiredQuery, Rest, before, is_expiry,
};
use steadfast::store::packs::ClosedCursor;
use steadfast::store::{ExecutionKey, Wake, WakeCursor};
use uuid::Uuid;

const _: fn(i64, i64) -> bool = is_expiry;

all_fields! {
    ExpiredQuery {
        namespace: Uuid,
        divisions: Vec<&'static str>,
        slots: Vec<Range<u16>>,
        after: ClosedCursor,
        closed_before: i64,
        limit: usize,
    }
}
implements! { ExpiredQuery: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! {
    Expired {
        key: ExecutionKey,
        close_time: i64,
        start_time: i64,
        current: bool,
        history_size: i64,
        wake_at: Option<i64>,
    }
}
implements! { Expired: Debug, Clone, PartialEq, Eq, Send, Sync }
const _: fn(&Expired) -> bool = Expired::is_silent;
const _: fn(&Expired) -> ClosedCursor = Expired::cursor;

all_fields! { ExpiredPage { runs: Vec<Expired>, rest: Rest } }
implements! { ExpiredPage: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! { Rest { After(ClosedCursor), From(i64), Nothing } }
implements! { Rest: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

const _: fn(i64) -> ClosedCursor = before;

all_fields! {
    DeadlineQuery {
        slots: Vec<Range<u16>>,
        before: i64,
        after: Option<WakeCursor>,
        limit: usize,
        examined_max: usize,
    }
}
implements! { DeadlineQuery: Debug, Clone, PartialEq, Eq, Send, Sync }

all_fields! { DeadlinePage { wakes: Vec<Wake>, next: Option<WakeCursor> } }
implements! { DeadlinePage: Debug, Clone, PartialEq, Eq, Default, Send, Sync }
