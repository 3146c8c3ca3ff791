//! Whether a small group commit waits for more batches.
//!
//! Shards commit independently, so under load their batches arrive one by one. A fast database would then get many small
//! transactions. So while groups are often large, a small one waits a moment. A few callers never cause a large group. After a
//! burst, only their next [`BUSY_FOR`] commits wait.

/// After a large group, the load counts as high for this many groups.
pub(crate) const BUSY_FOR: u32 = 32;

/// A group with `LARGE` items shows that the load is high.
#[derive(Default)]
pub(crate) struct Load<const LARGE: usize> {
    /// For how many more groups the load counts as high.
    busy_for: u32,
}

impl<const LARGE: usize> Load<LARGE> {
    pub(crate) fn expects_more_than(&self, items: usize) -> bool {
        self.busy_for > 0 && items < LARGE
    }

    pub(crate) fn note_group(&mut self, items: usize) {
        self.busy_for = if items < LARGE { self.busy_for.saturating_sub(1) } else { BUSY_FOR };
    }
}
