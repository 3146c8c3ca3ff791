//! Writes and syncs files.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::os::windows::ffi::OsStrExt as _;
use std::os::windows::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::ptr;

use windows_sys::Win32::Storage::FileSystem::{FILE_FLAG_BACKUP_SEMANTICS, GetDiskFreeSpaceExW};

use crate::FileId;

pub const SQLITE_VFS_WITHOUT_LOCKS: &str = "win32-none";

/// As [`File::sync_all`], which calls `FlushFileBuffers`.
///
/// # Errors
/// Those of the system. The file must be open for writing.
pub fn sync_file(file: &File) -> io::Result<()> {
    file.sync_all()
}

pub fn sync_data(file: &File) -> io::Result<()> {
    file.sync_data()
}

/// NTFS can flush a folder, but other file systems refuse. SQLite does without it, because a file's own sync covers its name.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    let opened =
        OpenOptions::new().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(folder);
    opened.and_then(|opened| opened.sync_all()).or_else(|_| folder.metadata().map(drop))
}

pub fn write_at(mut file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.seek(SeekFrom::Start(offset))?;
    file.write_all(bytes)
}

#[expect(unsafe_code, reason = "the standard library lacks this call")]
pub fn room(path: &Path) -> Option<(u64, u64)> {
    let path = crate::canonicalize(path).ok()?;
    let folder = if path.is_dir() { &path } else { path.parent()? };
    // The name of a share must end with a backslash.
    let name = Vec::from_iter(folder.join("").as_os_str().encode_wide().chain([0]));
    let (mut free, mut total) = (0, 0);
    // SAFETY: the name ends with a zero, both numbers outlive the call, and the last argument is optional.
    let found =
        unsafe { GetDiskFreeSpaceExW(name.as_ptr(), &mut free, &mut total, ptr::null_mut()) };
    (found != 0).then_some((free, total))
}

pub fn version(file: &Metadata) -> [u64; 4] {
    [file.creation_time(), file.file_size(), file.last_write_time(), 0]
}

/// In `file:///C:/data`, a slash precedes the drive.
pub fn path_in_url(text: &str) -> &str {
    text.strip_prefix('/').filter(|rest| rest.get(1..2) == Some(":")).unwrap_or(text)
}

pub(crate) fn id(path: &Path) -> io::Result<FileId> {
    // A handle without access conflicts with no other one.
    let file = OpenOptions::new().access_mode(0).open(path)?;
    let found = winapi_util::file::information(&file)?;
    Ok((found.volume_serial_number(), found.file_index()))
}
