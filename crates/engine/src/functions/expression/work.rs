//! The work of expressions. They run on a shard, which other namespaces share.

/// About ten milliseconds.
const MAX: usize = 8 << 20;

/// What expressions have cost so far. The unit is the work to copy one byte of an event.
///
/// Expressions that count in the same value share one limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Work(usize);

impl Work {
    /// For an expression that may only cost this much.
    pub(crate) fn with_room(room: usize) -> Self {
        Self(MAX.saturating_sub(room))
    }

    /// Counts work before it is done. Returns false if it exceeds the limit, which is then used up.
    #[must_use]
    pub(super) fn try_add(&mut self, more: usize) -> bool {
        let wanted = self.0.saturating_add(more);
        self.0 = wanted.min(MAX);
        wanted <= MAX
    }

    pub(crate) fn amount(self) -> usize {
        self.0
    }
}
