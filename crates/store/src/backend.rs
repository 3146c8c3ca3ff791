//! The rules that all stores share, for a store in another crate.
//!
//! The functions here stand for methods of released types, because a public method would be released, too.

use std::ops::Range;

pub use crate::audit::next_time as next_audit_time;
pub use crate::cursor::Cursor;
pub use crate::evaluation::{Attributes, Counts, Listed};
use crate::expiry::{Expired, ExpiredPage, ExpiredQuery};
pub use crate::group::Shards;
pub use crate::item::{Reply, batch_bytes, has_room, reply};
use crate::{AuditEntry, AuditQuery, Check, ExecutionKey, Row};

/// `None` for an open run.
pub fn expired(key: ExecutionKey, row: &Row, wake_at: Option<i64>) -> Option<Expired> {
    Expired::of(key, row, wake_at)
}

/// `found` has the runs after the query's cursor: up to its limit, or up to the first one that closed too late.
pub fn expired_page(query: &ExpiredQuery, found: Vec<Expired>) -> ExpiredPage {
    query.page(found)
}

/// Whether an entry matches, whatever its time is.
pub fn audit_shows(query: &AuditQuery, entry: &AuditEntry) -> bool {
    query.shows(entry)
}

/// The times that are left for later pages, if the entry at `time` is the first that a page leaves out.
pub fn audit_rest(query: &AuditQuery, time: i64) -> Range<i64> {
    query.rest_from(time)
}

/// What is damaged, in words.
pub fn damage(check: &Check) -> Vec<String> {
    check.damage()
}
