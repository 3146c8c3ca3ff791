//! Stores for the tests of the server's crates: one on disk, one that fails on demand, and a bare wrapper.

#![allow(clippy::unwrap_used, reason = "only tests use it")]

mod bare_wrapper;
mod faulty_store;
mod folder;

pub use self::bare_wrapper::BareWrapper;
pub use self::faulty_store::{FaultyStore, disk_full};
pub use self::folder::Folder;
