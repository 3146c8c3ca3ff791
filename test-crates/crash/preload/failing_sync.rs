//! A library for `LD_PRELOAD`, on Linux. One sync of the file `FAILING_FILE` fails, as soon as the file `FAILING_TRIGGER` exists.
//! Linux also reports a failed write only once.

#![cfg(target_os = "linux")]
#![expect(unsafe_code, reason = "these are functions of the C library")]

use std::env::var_os;
use std::ffi::c_int;
use std::fs;

const EIO: c_int = 5;

unsafe extern "C" {
    safe fn __errno_location() -> *mut c_int;
}

/// Nothing is synced: tests with this library have no power failures.
#[unsafe(no_mangle)]
extern "C" fn fsync(fd: c_int) -> c_int {
    let path = fs::read_link(format!("/proc/self/fd/{fd}")).unwrap_or_default();
    let fails = var_os("FAILING_FILE").is_some_and(|failing| failing == path)
        && var_os("FAILING_TRIGGER").is_some_and(|trigger| fs::remove_file(trigger).is_ok());
    if !fails {
        return 0;
    }
    // SAFETY: this is the thread's own `errno`.
    unsafe { *__errno_location() = EIO };
    -1
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(fd: c_int) -> c_int {
    fsync(fd)
}
