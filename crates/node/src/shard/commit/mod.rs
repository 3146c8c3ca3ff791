//! From a shard's decision to a durable write, and from there to callers, workers and other executions.
//!
//! - [`pipeline`]: the batches of writes. [`audit`], [`trace`], [`short_journal`]: what goes with a write.
//! - [`release`]: what waits until a write is durable. [`remote_messages`]: messages to executions on other nodes.

pub(super) mod audit;
pub(super) mod pipeline;
pub(super) mod release;
pub(super) mod remote_messages;
pub(super) mod short_journal;
pub(super) mod trace;
