//! Replaces the clocks and the random numbers of the operating system (docs/internals/simulation.md#a-seed-repeats-exactly).
//!
//! The linker prefers the two functions in `replacements` to those of the C library. So the standard library, tokio and all other crates
//! follow the simulation, and the server needs no code for it.

#![expect(unsafe_code, reason = "these are functions of the C library")]
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux reads the clocks"))]

use std::cell::{Cell, RefCell};
use std::time::Duration;

use workloads::random::Random;

/// What the clocks of a process show.
#[derive(Clone, Copy)]
pub(crate) struct Clocks {
    pub(crate) monotonic: Duration,
    /// Since the epoch.
    pub(crate) wall: Duration,
}

// On a thread that does not simulate, both are `None`.
thread_local! {
    static CLOCKS: Cell<Option<Clocks>> = const { Cell::new(None) };
    static RANDOM: RefCell<Option<Random>> = const { RefCell::new(None) };
    /// No two readings of a real wall clock are equal, so each one here takes a nanosecond.
    static READINGS: Cell<u64> = const { Cell::new(0) };
}

/// Call this on a new thread, which has not drawn any keys for hash tables yet.
pub(crate) fn seed(seed: u64) {
    RANDOM.set(Some(Random::named(seed, "operating system")));
}

pub(crate) fn set_clocks(clocks: Clocks) {
    CLOCKS.set(Some(clocks));
}

/// Lets the kernel end this process when it has computed for this long. Simulated time stands still in an endless loop.
pub(crate) fn limit_processor_time(limit: Duration) {
    let limit = libc::rlimit { rlim_cur: limit.as_secs(), rlim_max: limit.as_secs() };
    // SAFETY: the pointer is valid during the call. It can only fail if there is a lower limit already.
    unsafe { libc::setrlimit(libc::RLIMIT_CPU, &raw const limit) };
}

#[cfg(target_os = "linux")]
mod replacements {
    use std::time::Duration;

    use libc::{c_int, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};

    use super::{CLOCKS, RANDOM, READINGS};

    #[unsafe(no_mangle)]
    unsafe extern "C" fn clock_gettime(clock: clockid_t, out: *mut timespec) -> c_int {
        let time = match (CLOCKS.get(), clock) {
            (Some(clocks), libc::CLOCK_MONOTONIC) => clocks.monotonic,
            (Some(clocks), libc::CLOCK_REALTIME) => {
                clocks.wall + Duration::from_nanos(READINGS.replace(READINGS.get() + 1))
            }
            // SAFETY: the system call has the same contract as this function.
            _ => return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, out) } as c_int,
        };
        let time =
            timespec { tv_sec: time.as_secs().cast_signed(), tv_nsec: time.subsec_nanos().into() };
        // SAFETY: the caller passes room for one value.
        unsafe { out.write(time) };
        0
    }

    #[unsafe(no_mangle)]
    unsafe extern "C" fn getrandom(out: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
        RANDOM.with_borrow_mut(|random| match random {
            Some(random) => {
                for index in 0..length {
                    // SAFETY: the caller passes room for `length` bytes.
                    unsafe { out.cast::<u8>().add(index).write(random.draw() as u8) };
                }
                length.cast_signed()
            }
            // SAFETY: the system call has the same contract as this function.
            None => (unsafe { libc::syscall(libc::SYS_getrandom, out, length, flags) }) as ssize_t,
        })
    }
}
