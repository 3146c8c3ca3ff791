//! How many connections the system allows: each takes a file descriptor, and so do the store's files.

use platform::limits;

/// The most open files that the server can use. The usual limit is 1,024, and a process may raise it.
const WANTED: u64 = 1 << 16;
/// File descriptors that are reserved for the store and for outgoing requests, if there are enough.
const KEPT: usize = 1200;

/// Raises the limit of open files as far as it helps and the system allows it. Returns the number of connections for
/// which there are file descriptors.
pub fn connections_max() -> usize {
    let limit = limits::raise_open_files(WANTED)
        .inspect_err(|error| tracing::warn!(%error, "the limit of open files could not be raised"))
        .ok()
        .or_else(limits::open_files);
    let limit = limit.map_or(KEPT, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let open = std::fs::read_dir("/dev/fd").map_or(0, Iterator::count);
    let left = limit.saturating_sub(open);
    left - KEPT.min(left / 4)
}
