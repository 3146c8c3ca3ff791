//! The work of expressions. They run on a shard, which other namespaces share.

/// What expressions have cost so far. The unit is the work to copy one byte of an event.
///
/// Expressions that count in the same value share its limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Work {
    amount: usize,
    max: usize,
}

impl Default for Work {
    /// Its limit takes about ten milliseconds.
    fn default() -> Self {
        Self { amount: 0, max: 8 << 20 }
    }
}

impl Work {
    /// For the key of a task. One step can make a thousand tasks, and cannot pause between them.
    pub(crate) fn for_task() -> Self {
        Self { amount: 0, max: 64 << 10 }
    }

    /// Counts work before it is done. Returns false if it exceeds the limit, which is then used up.
    #[must_use]
    pub(super) fn try_add(&mut self, more: usize) -> bool {
        let wanted = self.amount.saturating_add(more);
        self.amount = wanted.min(self.max);
        wanted <= self.max
    }

    pub(crate) fn amount(self) -> usize {
        self.amount
    }
}
