//! The work of expressions. They run on a shard, which other namespaces share.

use super::failure::Failure;
use crate::values::time::Timestamp;

/// About ten milliseconds.
const MAX: usize = 8 << 20;

/// What expressions have cost so far, and the time at which they run. The unit is the work to copy one byte of an event.
///
/// Expressions that count in the same value share one limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Work {
    amount: usize,
    pub(super) now: Timestamp,
}

impl Work {
    /// For expressions whose `now()` gives this time.
    pub(crate) fn at(now: Timestamp) -> Self {
        Self { amount: 0, now }
    }

    /// For an expression that may only cost this much.
    pub(crate) fn with_room(self, room: usize) -> Self {
        Self { amount: MAX.saturating_sub(room), ..self }
    }

    /// Counts work before it is done.
    ///
    /// # Errors
    /// If it exceeds the limit, which is then used up.
    pub(super) fn add(&mut self, more: usize) -> Result<(), Failure> {
        let wanted = self.amount.saturating_add(more);
        self.amount = wanted.min(MAX);
        if wanted <= MAX { Ok(()) } else { Err(Failure::TooMuchWork) }
    }

    pub(crate) fn amount(self) -> usize {
        self.amount
    }
}
