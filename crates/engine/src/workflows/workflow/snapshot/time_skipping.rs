//! A run's own time as a snapshot keeps it.

use super::pending::span;
use crate::values::formats::workflow::TimeSkippingFields;
use crate::values::time::Timestamp;
use crate::workflows::workflow::state::time_skipping::{FastForward, TimeSkipping};

impl TimeSkippingFields {
    pub(super) fn of(own: &TimeSkipping) -> Self {
        Self {
            config: own.config.clone(),
            ahead: span::to_nanos(own.ahead),
            skip_count: own.skip_count,
            fast_forward_target: own.fast_forward.map(|it| it.target.0),
            fast_forward_completed: own.fast_forward.is_some_and(|it| it.completed),
            buffered: own.buffered,
        }
    }

    pub(super) fn into_time_skipping(self) -> TimeSkipping {
        let completed = self.fast_forward_completed;
        let fast_forward = |target| FastForward { target: Timestamp(target), completed };
        TimeSkipping {
            config: self.config,
            ahead: span::from_nanos(self.ahead),
            skip_count: self.skip_count,
            fast_forward: self.fast_forward_target.map(fast_forward),
            buffered: self.buffered,
        }
    }
}
