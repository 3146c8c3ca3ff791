//! Finds the workflows that lack a worker, which the store does not know. `stranded` finds this node's share of them, and
//! [`unserved`] adds up those of all nodes.
//!
//! May use `shard`, `matching` and the store. The API's `diagnosis` adds the workflows whose jobs are stuck, and counts and explains all.

pub(crate) mod stranded;
pub mod unserved;

pub use self::stranded::{AskStranded, Lost, Stranded};
