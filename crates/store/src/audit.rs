//! The audit log: entries that are only appended, and that are deleted from the old end.
//!
//! Entries are stored in the order of their times. So a range of times needs no index, and a cursor is a time.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use uuid::Uuid;

/// A SQLite file may have similar entries together, as a series. This is the longest time between the first and the last of them.
pub const SERIES_SPAN_MAX: Duration = Duration::from_secs(1);

/// An entry of the audit log: what lists filter by, and bytes that the store does not read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// In nanoseconds since the epoch. The store moves it behind the time of the entry before, so that no two entries
    /// of one node have the same time and their order is that of its commits. Nodes do not wait for each other, so an entry may
    /// appear after a later one of another node.
    pub time: i64,
    /// Nil if the entry belongs to no namespace.
    pub namespace: Uuid,
    pub is_refusal: bool,
    pub principal: SmolStr,
    pub action: SmolStr,
    pub subject: String,
    pub rest: Bytes,
}

/// Which entries of the audit log to read. Empty texts match all entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditQuery {
    /// `None`: the entries of all namespaces, and those of none.
    pub namespace: Option<Uuid>,
    /// In nanoseconds since the epoch.
    pub times: Range<i64>,
    pub is_refusal: Option<bool>,
    pub principal: String,
    pub action: String,
    /// A part of the subject.
    pub subject: String,
    pub oldest_first: bool,
    /// The most entries of a page. Those with the same time as the last one come in addition.
    pub count_max: usize,
    /// The most entries that the store looks at for a page. This bounds the work of a filter that few entries match.
    pub examined_max: usize,
}

impl Default for AuditQuery {
    /// All entries, the newest first.
    fn default() -> Self {
        Self {
            namespace: None,
            times: i64::MIN..i64::MAX,
            is_refusal: None,
            principal: String::new(),
            action: String::new(),
            subject: String::new(),
            oldest_first: false,
            count_max: usize::MAX,
            examined_max: usize::MAX,
        }
    }
}

impl AuditQuery {
    /// Whether an entry with these texts matches.
    pub(crate) fn matches(&self, principal: &str, action: &str, subject: &str) -> bool {
        (self.principal.is_empty() || self.principal == principal)
            && (self.action.is_empty() || self.action == action)
            && subject.contains(&self.subject)
    }

    /// Whether an entry matches, whatever its time is.
    pub(crate) fn shows(&self, entry: &AuditEntry) -> bool {
        self.namespace.is_none_or(|wanted| wanted == entry.namespace)
            && self.is_refusal.is_none_or(|wanted| wanted == entry.is_refusal)
            && self.matches(&entry.principal, &entry.action, &entry.subject)
    }

    /// The times that are left for later pages, if the entry at `time` is the first that a page leaves out.
    pub(crate) fn rest_from(&self, time: i64) -> Range<i64> {
        if self.oldest_first { time..self.times.end } else { self.times.start..time + 1 }
    }
}

/// One page of the audit log. It may be short, or even empty, although it is not the last.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditPage {
    pub entries: Vec<AuditEntry>,
    /// The [`AuditQuery::times`] of the next page. `None` when there is none.
    pub rest: Option<Range<i64>>,
}

/// The time that an entry gets, if it asks for `wanted` and the entry before it has `last`.
pub fn next_time(last: i64, wanted: i64) -> i64 {
    /// Entries overtake each other by much less. A longer way back means that a wrong clock was corrected, and later
    /// entries must not keep the wrong time.
    const OVERTAKEN_MAX: i64 = 3600 * 1_000_000_000;
    if wanted > last || last.saturating_sub(wanted) > OVERTAKEN_MAX { wanted } else { last + 1 }
}
