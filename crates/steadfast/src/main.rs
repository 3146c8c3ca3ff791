//! The `steadfast` binary.

use std::process::ExitCode;

/// Short-lived allocations are a good part of each request, and this allocator serves them with less CPU than the
/// system's. It also gives memory back after a peak.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    steadfast::cli::main()
}
