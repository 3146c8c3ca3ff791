//! The work of expressions. They run on a shard, which other namespaces share.

/// About ten milliseconds.
const MAX: usize = 8 << 20;

/// What expressions have cost so far. The unit is the work to copy one byte of an event.
///
/// Expressions that count in the same value share one limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Work(usize);

impl Work {
    /// Counts work before it is done. Returns false, and counts nothing, if it exceeds the limit.
    #[must_use]
    pub(super) fn try_add(&mut self, more: usize) -> bool {
        let fits = more <= MAX - self.0;
        self.0 += if fits { more } else { 0 };
        fits
    }

    pub(crate) fn amount(self) -> usize {
        self.0
    }
}
