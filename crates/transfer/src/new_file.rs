//! A file that only its owner can read, and that gets its name when it is complete and on the disk.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::{fs, io};

use platform::files::{sync_file, sync_folder};

use super::error::MoveError;

/// Dropping it deletes what has no name yet.
#[derive(Debug)]
pub(crate) struct NewFile {
    file: File,
    partial: PathBuf,
    path: PathBuf,
    may_overwrite: bool,
}

impl NewFile {
    /// # Errors
    /// The name is in use, or the folder cannot be written.
    pub(crate) fn create(path: &Path, may_overwrite: bool) -> Result<Self, MoveError> {
        check_no_part_of_database(path)?;
        if let Ok(found) = fs::metadata(path) {
            let real = fs::canonicalize(path).map_err(MoveError::of_file(path))?;
            let problem = if !found.is_file() {
                "is not a file"
            } else if is_database_of_server(&real) {
                "is the database of a server (if it is only a copy, delete it first)"
            } else if may_overwrite {
                return Self::beside(path, true);
            } else {
                return Err(MoveError::Exists(path.to_owned()));
            };
            return Err(MoveError::Refused(format!(
                "{} {problem}; choose another name",
                path.display()
            )));
        }
        Self::beside(path, may_overwrite)
    }

    /// As [`Self::create`], whatever has the name now.
    pub(crate) fn beside(path: &Path, may_overwrite: bool) -> Result<Self, MoveError> {
        let partial = named(path, &format!(".{:08x}.partial", fastrand::u32(..)));
        let mut options = platform::permissions::private();
        let file = options.read(true).append(true).create_new(true).open(&partial);
        let file = file.map_err(MoveError::of_file(path))?;
        Ok(Self { file, partial, path: path.to_owned(), may_overwrite })
    }

    /// Writes append to it.
    pub(crate) fn file(&self) -> &File {
        &self.file
    }

    /// Where it is until it is complete.
    pub(crate) fn partial(&self) -> &Path {
        &self.partial
    }

    pub(crate) fn finish(self) -> Result<(), MoveError> {
        match sync_file(&self.file).and_then(|()| self.rename()) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                Err(MoveError::Exists(self.path.clone()))
            }
            renamed => renamed.map_err(MoveError::of_file(&self.path)),
        }
    }

    fn rename(&self) -> io::Result<()> {
        // Unlike a rename, a link fails if the name has been taken meanwhile. Some file systems have no links.
        if !self.may_overwrite && fs::hard_link(&self.partial, &self.path).is_ok() {
            fs::remove_file(&self.partial)?;
        } else if self.may_overwrite || !self.path.exists() {
            fs::rename(&self.partial, &self.path)?;
        } else {
            return Err(ErrorKind::AlreadyExists.into());
        }
        sync_folder(&self.path.with_file_name("."))
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // After `finish`, there is none.
        let _ = fs::remove_file(&self.partial);
    }
}

/// A database that was moved has no files beside it, but its header still differs from that of a backup.
fn is_database_of_server(path: &Path) -> bool {
    let mut header = [0; 100];
    ["-wal", "-lock"].iter().any(|suffix| named(path, suffix).exists())
        || File::open(path).and_then(|mut file| file.read_exact(&mut header)).is_ok()
            && is_in_wal_mode(&header)
}

/// By <https://www.sqlite.org/fileformat.html#the_database_header>.
pub(crate) fn is_in_wal_mode(header: &[u8]) -> bool {
    header.starts_with(b"SQLite format 3\0") && header.get(18) == Some(&2)
}

/// Refuses a name that a server uses beside its database. The file has the latest commits, or the next start deletes it.
pub(crate) fn check_no_part_of_database(path: &Path) -> Result<(), MoveError> {
    let name = path.to_string_lossy();
    let suffixes = ["-wal", "-redo", "-shm", "-lock", "-journal", "-reserve"];
    let mut databases = suffixes.into_iter().filter_map(|suffix| name.strip_suffix(suffix));
    if databases.any(|database| Path::new(database).is_file()) {
        let text = format!("{name} belongs to a database; choose another name");
        return Err(MoveError::Refused(text));
    }
    Ok(())
}

fn named(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
