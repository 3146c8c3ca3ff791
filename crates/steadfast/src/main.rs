//! The `steadfast` binary.

use std::process::ExitCode;

/// Short-lived allocations are a good part of each request, and this allocator serves them with less CPU than the
/// system's. It also gives memory back after a peak.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// By default, mimalloc keeps freed pages for a second. In that time, large requests free more than a small memory limit allows.
#[cfg(feature = "mimalloc")]
#[expect(unsafe_code, reason = "the safe `option_set` would override `MIMALLOC_PURGE_DELAY`")]
fn purge_freed_pages_sooner() {
    use mimalloc::sys::{mi_option_purge_delay, mi_option_set_default};
    const MILLISECONDS: std::ffi::c_long = 50;
    // SAFETY: the function only stores a number, and no other thread exists yet.
    unsafe { mi_option_set_default(mi_option_purge_delay, MILLISECONDS) };
}

fn main() -> ExitCode {
    #[cfg(feature = "mimalloc")]
    purge_freed_pages_sooner();
    steadfast::cli::main()
}
