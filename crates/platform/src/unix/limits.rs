//! The resource limits of this process. `None` means that none is known.

use rlimit::Resource;
/// Raises the limit of open files as far as the system allows it, and returns the new one.
pub use rlimit::increase_nofile_limit as raise_open_files;

pub fn open_files() -> Option<u64> {
    Resource::NOFILE.get_soft().ok()
}

/// How far the process may raise [`open_files`].
pub fn open_files_hard() -> Option<u64> {
    Resource::NOFILE.get_hard().ok()
}

pub fn file_size() -> Option<u64> {
    Resource::FSIZE.get_soft().ok().filter(|size| *size < u64::MAX / 2)
}
