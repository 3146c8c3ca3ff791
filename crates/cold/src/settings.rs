//! What the operator decides.

use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    /// How long a run has been closed when it moves.
    pub after: Duration,
    /// How long a retired pack stays, for backups.
    pub keep: Duration,
    /// Nothing is written to a bucket, or deleted in it.
    pub is_read_only: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self { after: DAY, keep: 35 * DAY, is_read_only: false }
    }
}
