//! Large payloads of workflows as compressed chunks, once for each run (docs/internals/chunks.md).
//!
//! A large record is stored in an *envelope*, which has the chunks that its run did not have yet, and refers to earlier records for the
//! others. A [`Packer`] makes envelopes. A [`Reader`] turns them into records again: *whole* ones, or *lean* ones without the large
//! inputs of activities. A [`Fold`] makes a state of a journal, and a [`Copier`] makes the journal of a reset.
//!
//! May use `base`, the engine and the store's types. It has no runtime, and reads only through the function that it is given.

mod copier;
mod cut;
mod envelope;
mod events;
mod fold;
mod index;
mod packer;
mod reader;
mod savings;
mod wire;

#[cfg(test)]
mod tests;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

use bytes::Bytes;
use engine::execution::JournalError;
use store::StoreError;

pub use copier::{Copier, Copies};
pub use envelope::{event_ids, is_envelope, size_of};
pub use events::left_out_size;
pub use fold::{Fold, Folded, fold, views};
pub use packer::{Packed, Packer};
pub use reader::Reader;

/// A workflow's record gets an envelope from this size on.
pub const LARGE: usize = 16 << 10;

/// Stored records with their numbers.
pub type Records = Vec<(u64, Bytes)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// The record as the engine has made it.
    Whole,
    /// The record with a small payload in place of each large input of an activity. It says how the record is stored, so a fold of lean
    /// views has all sizes.
    Lean,
}

/// Why a record cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the run has no records")]
    Deleted,
    #[error("record {seq} is damaged: {cause}")]
    Damaged { seq: u64, cause: String },
    /// See [`JournalError::is_of_newer_version`].
    #[error(transparent)]
    Newer(JournalError),
}

impl Error {
    fn of_journal(seq: u64, error: JournalError) -> Self {
        if error.is_of_newer_version() { Self::Newer(error) } else { Self::damaged(seq, error) }
    }

    fn damaged(seq: u64, cause: impl std::fmt::Display) -> Self {
        Self::Damaged { seq, cause: cause.to_string() }
    }
}
