//! Stores for the tests of the server's crates: one on disk, and one that fails on demand.

#![allow(clippy::unwrap_used, reason = "only tests use it")]

mod faulty_store;
mod folder;

pub use self::faulty_store::{FaultyStore, disk_full};
pub use self::folder::Folder;
