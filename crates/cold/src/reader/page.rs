//! A page of records that is filled from a pack and from the database.

use std::ops::RangeInclusive;

use bytes::Bytes;
use store::RecordRange;

/// It follows the limits of [`Store::records`](store::Store::records).
pub(crate) struct Page {
    pub(crate) records: Vec<(u64, Bytes)>,
    pub(super) range: RecordRange,
    bytes: usize,
    is_full: bool,
}

impl Page {
    pub(crate) fn new(range: RecordRange) -> Self {
        Self { records: Vec::new(), range, bytes: 0, is_full: range.count_max == 0 }
    }

    /// Adds the next record, if it fits. After one that does not, none does.
    pub(crate) fn push(&mut self, seq: u64, record: &Bytes) {
        self.is_full |= !self.records.is_empty() && record.len() > self.bytes_left();
        if !self.is_full {
            self.bytes += record.len();
            self.records.push((seq, record.clone()));
            self.is_full = self.records.len() >= self.range.count_max;
        }
    }

    pub(super) fn bytes_left(&self) -> usize {
        self.range.bytes_max.saturating_sub(self.bytes)
    }

    /// The records up to `last` that it may still take. `None` if there are none.
    pub(super) fn wanted(&self, last: u64) -> Option<RangeInclusive<u64>> {
        let (mut low, mut high) = (self.range.from.max(1), self.range.to.min(last));
        let further = self.range.count_max.checked_sub(self.records.len() + 1)? as u64;
        let previous = self.records.last().map(|(seq, _)| *seq);
        if self.range.reverse {
            high = previous.map_or(high, |seq| high.min(seq.saturating_sub(1)));
            low = low.max(high.saturating_sub(further));
        } else {
            low = previous.map_or(low, |seq| seq.saturating_add(1));
            high = high.min(low.saturating_add(further));
        }
        (!self.is_full && low <= high).then_some(low..=high)
    }
}
