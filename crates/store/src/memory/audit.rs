//! The audit log in a map.

use std::collections::BTreeMap;

use crate::audit::{AuditEntry, AuditPage, AuditQuery, next_time};

#[derive(Default)]
pub(super) struct AuditLog {
    pub(super) entries: BTreeMap<i64, AuditEntry>,
    /// The time of the entry that was appended last.
    last: i64,
}

impl AuditLog {
    pub(super) fn append(&mut self, entries: Vec<AuditEntry>) {
        for entry in entries {
            self.last = next_time(self.last, entry.time);
            while self.entries.contains_key(&self.last) {
                self.last += 1;
            }
            self.entries.insert(self.last, AuditEntry { time: self.last, ..entry });
        }
    }

    pub(super) fn trim(&mut self, before: i64, count_max: u32) {
        for _ in 0..count_max {
            match self.entries.first_entry() {
                Some(oldest) if *oldest.key() < before => drop(oldest.remove()),
                _ => break,
            }
        }
    }

    pub(super) fn list(&self, query: &AuditQuery) -> AuditPage {
        let mut page = AuditPage::default();
        if query.times.is_empty() {
            return page;
        }
        let mut range = self.entries.range(query.times.clone());
        let in_order =
            std::iter::from_fn(
                || if query.oldest_first { range.next() } else { range.next_back() },
            );
        for (examined, (time, entry)) in in_order.enumerate() {
            if page.entries.len() >= query.count_max || examined >= query.examined_max {
                page.rest = Some(query.rest_from(*time));
                break;
            }
            if query.shows(entry) {
                page.entries.push(entry.clone());
            }
        }
        page
    }
}
