//! The bytes of a pack, of a pointer's body and of a pack index row's body (docs/internals/packs.md). It does no I/O.
//!
//! May use `error` and `work`.

mod block;
mod builder;
mod directory;
mod index;
mod name;
mod object;
mod place;
mod summary;
#[cfg(test)]
mod tests;

pub(crate) use self::block::Block;
pub use self::builder::{Builder, PACK_BYTES_MAX};
pub use self::directory::{Directory, Entry, PACK_RUNS_MAX};
pub(crate) use self::index::Index;
pub use self::name::{Folder, PackName};
pub use self::object::Object;
pub use self::place::Place;
pub use self::summary::Summary;

/// What is wrong with the bytes of a pack, as a clause.
pub(crate) type Damage = &'static str;

pub(crate) const CUT_SHORT: Damage = "it is cut short";

/// Takes a number from the start of `bytes`.
fn take_number(bytes: &mut bytes::Bytes) -> Option<u64> {
    prost::encoding::decode_varint(bytes).ok()
}

/// Takes this many bytes from the start of `bytes`.
fn take(bytes: &mut bytes::Bytes, length: u64) -> Option<bytes::Bytes> {
    let length = usize::try_from(length).ok().filter(|length| *length <= bytes.len())?;
    Some(bytes.split_to(length))
}
