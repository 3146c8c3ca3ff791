//! A bucket that is a folder.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use object_store::ObjectStore;
use object_store::local::LocalFileSystem;

use super::failure::{self, Failure};
use crate::error::Fault;
use crate::format::PackName;

/// Opens the folder for one request. The library would create a missing one, so packs for a disk that is not mounted would land
/// on the disk below it.
pub(super) async fn open(root: PathBuf) -> Result<Arc<dyn ObjectStore>, Failure> {
    let open = move || -> Result<Arc<dyn ObjectStore>, Failure> {
        // Unlike its metadata, this also needs the right to read it.
        if let Err(error) = std::fs::read_dir(&root) {
            return Err(match error.kind() {
                ErrorKind::NotFound => {
                    (Fault::NoBucket, "create the folder, or mount its disk".to_owned())
                }
                ErrorKind::NotADirectory => (Fault::NoBucket, "this is not a folder".to_owned()),
                _ => failure::of_file(&error),
            });
        }
        let files = LocalFileSystem::new_with_prefix(&root).map_err(|error| failure::of(&error))?;
        Ok(Arc::new(files.with_fsync(true)))
    };
    let opened = tokio::task::spawn_blocking(open).await;
    opened.map_err(|error| (Fault::Away, error.to_string()))?
}

/// Removes what killed uploads of an object or of its next generation have left, and makes the removal of the object durable. The
/// library does neither.
pub(super) async fn finish_deletion(root: &Path, name: PackName) -> object_store::Result<()> {
    let next = PackName { generation: name.generation.saturating_add(1), ..name };
    let folder = root.join(name.folder().to_string());
    let objects = [name, next].map(|it| root.join(it.to_string()));
    let finish = move || {
        for object in objects {
            for number in 1.. {
                let mut staged = object.clone().into_os_string();
                staged.push(format!("#{number}"));
                if std::fs::remove_file(staged).is_err() {
                    break;
                }
            }
        }
        match platform::files::sync_folder(&folder) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            synced => synced,
        }
    };
    let finished = tokio::task::spawn_blocking(finish).await?;
    finished.map_err(|error| object_store::Error::Generic { store: "folder", source: error.into() })
}
