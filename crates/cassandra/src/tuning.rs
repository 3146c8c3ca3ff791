//! Sizes and intervals. None is part of the stored format, so tests can make them small.

use std::time::{Duration, SystemTime};

#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Tuning {
    pub cache_bytes: usize,
    /// A checkpoint begins when the overlays or the log have grown by this.
    pub checkpoint_bytes: usize,
    /// It also begins after this many rows of the log, which bounds the time of a takeover.
    pub(crate) checkpoint_rows: u64,
    pub(crate) checkpoint_interval: Duration,
    /// A replaced page stays at least this long, for the reads that are in progress.
    pub(crate) garbage_delay: Duration,
    pub(crate) leaf_bytes: usize,
    pub(crate) children_max: usize,
    /// How much an inner page buffers for one child.
    pub(crate) buffer_bytes: usize,
    /// A larger value gets pages of its own.
    pub(crate) inline_bytes: usize,
    pub(crate) log_row_bytes: usize,
    /// The wall clock when the store opens, in microseconds since the epoch.
    pub(crate) opened_at: i64,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            cache_bytes: 128 << 20,
            checkpoint_bytes: 16 << 20,
            checkpoint_rows: 4096,
            checkpoint_interval: Duration::from_secs(60),
            garbage_delay: Duration::from_secs(40),
            leaf_bytes: 32 << 10,
            children_max: 32,
            buffer_bytes: 2 << 10,
            inline_bytes: 8 << 10,
            log_row_bytes: 128 << 10,
            opened_at: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64,
        }
    }
}

impl Tuning {
    /// For the simulation of a cluster: within seconds, its load makes checkpoints, deep trees and garbage, but does not wait for them.
    pub fn small() -> Self {
        Self {
            checkpoint_bytes: 1 << 20,
            checkpoint_rows: 400,
            checkpoint_interval: Duration::from_secs(4),
            garbage_delay: Duration::from_secs(8),
            log_row_bytes: 4 << 10,
            ..Self::tiny()
        }
    }

    /// For tests: a few rows make deep trees, blobs, checkpoints and misses of the cache.
    pub fn tiny() -> Self {
        Self {
            cache_bytes: 1 << 20,
            checkpoint_bytes: 32 << 10,
            checkpoint_rows: 48,
            leaf_bytes: 1024,
            children_max: 6,
            buffer_bytes: 200,
            inline_bytes: 256,
            log_row_bytes: 512,
            ..Self::default()
        }
    }
}
