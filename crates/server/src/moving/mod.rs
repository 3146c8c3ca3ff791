//! Moves data out of a store and into one, without a server (docs/moving.md, docs/backup.md).
//!
//! - [`export`] and [`import`] move a whole store, in the [`format`] of an export.
//! - [`temporal`] takes namespaces over from a Temporal server.
//! - [`backup`] copies a SQLite file, and puts a copy back.
//! - [`place`]: where a store is. [`target`]: a store that an import writes. [`notes`]: keep servers off an unfinished import.

pub(crate) mod backup;
mod counts;
mod error;
pub(crate) mod export;
mod format;
pub(crate) mod import;
mod new_file;
pub(crate) mod notes;
mod place;
mod target;
pub(crate) mod temporal;

pub(crate) use self::error::MoveError;
pub(crate) use self::place::Place;
