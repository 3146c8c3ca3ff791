//! Failures of the real server program: files and ports on which it cannot start, a full disk or log, stops, malformed
//! requests, workflows that always fail, kills while runs move to a bucket, and the commands with which people examine failures.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod bucket;
mod cold_moves;
mod damaged;
#[cfg(target_os = "linux")]
mod disk_full;
#[cfg(target_os = "linux")]
mod failed_sync;
mod log;
mod malformed;
#[cfg(target_os = "linux")]
mod mounts;
mod poisoned;
mod postgres;
mod refused_start;
mod scene;
mod shutdown;
mod tokens;
mod tools;
