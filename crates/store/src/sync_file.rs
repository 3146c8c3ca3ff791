//! Syncs a file, which may be on a network share.

use std::fs::File;
use std::io;

use rustix::io::Errno;

/// As [`File::sync_all`]. On macOS, that asks the disk to empty its cache, which SMB shares refuse. They get a plain `fsync`, as from SQLite.
///
/// # Errors
/// Those of the system.
pub fn sync_file(file: &File) -> io::Result<()> {
    or_plain_sync(file.sync_all(), file)
}

/// The same for [`File::sync_data`].
pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    or_plain_sync(file.sync_data(), file)
}

fn or_plain_sync(full_sync: io::Result<()>, file: &File) -> io::Result<()> {
    let is_refusal = |errno| [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY].contains(&errno);
    match &full_sync {
        Err(error) if Errno::from_io_error(error).is_some_and(is_refusal) => {
            Ok(rustix::fs::fsync(file)?)
        }
        _ => full_sync,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_gets_a_second_attempt() {
        let file = File::open(std::env::temp_dir()).unwrap();
        assert!(or_plain_sync(Err(Errno::NOTSUP.into()), &file).is_ok());
        // After an error of the disk, a second sync would succeed although the data is lost.
        assert!(or_plain_sync(Err(Errno::IO.into()), &file).is_err());
    }
}
