//! A process has none of these limits here.

pub use rlimit::increase_nofile_limit as raise_open_files;

pub fn open_files() -> Option<u64> {
    None
}

pub fn open_files_hard() -> Option<u64> {
    None
}

pub fn file_size() -> Option<u64> {
    None
}
