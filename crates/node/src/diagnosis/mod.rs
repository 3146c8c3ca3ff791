//! Counts what is open and what is stuck: for the metrics ([`census`]), and for the statistics ([`running`]). The store does not know
//! the workflows that lack a worker. [`stranded`] finds this node's share of them, and [`unserved`] adds up those of all nodes.
//! [`diagnostician`] is what they ask about jobs and functions.
//!
//! May use `shard`, `matching` and the store. The API's `diagnosis` explains what this finds.

pub(crate) mod census;
pub mod diagnostician;
pub(crate) mod running;
pub(crate) mod stranded;
pub mod unserved;
