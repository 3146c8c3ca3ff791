//! Databases on disk for tests.

use std::sync::Arc;

use store::{SqliteStore, Store, StoreError};

/// A folder for a test's database. It is deleted when this is dropped.
pub struct Folder(std::path::PathBuf);

impl Folder {
    pub fn create() -> Self {
        let path = std::env::temp_dir().join(format!("steadfast-{}", uuid::Uuid::new_v4()));
        std::fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    pub fn file(&self) -> std::path::PathBuf {
        self.0.join("test.db")
    }

    pub fn store(&self) -> Arc<dyn Store> {
        loop {
            match SqliteStore::open(self.file()) {
                Ok(store) => return Arc::new(store),
                // The previous store releases the file a moment after it has closed.
                Err(StoreError::Locked { .. }) => std::thread::yield_now(),
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Deletes the database while it is in use.
    pub fn remove_files(&self) {
        std::fs::remove_dir_all(&self.0).unwrap();
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}
