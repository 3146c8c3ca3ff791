//! From batches to entries of the log. [`writer`] runs one group commit after the other. [`group`] admits the batches, and
//! [`draft`] turns those of one shard into changes of its tree.

mod draft;
mod group;
pub(crate) mod writer;
