//! Job queues (docs/reference/jobs.md). All queues of a namespace with the same tag are one execution, a *queue set*. So a flow over
//! these queues is one commit. Sets send each other notes for flows over several tags.
//!
//! A set has no fold. Jobs and all else are [rows that it owns](crate::owned_rows).
//!
//! - [`set`]: takes batches of operations, and says what to read, to write and to answer. [`waits`]: those that wait.
//! - [`keys`]: which rows there are. [`transaction`]: one operation on them.
//! - [`job`]: a job, and its place in a line. [`large`]: its large values. [`operations`]: the rule of each operation.
//! - [`notes`]: what sets tell each other. [`wake_ups`]: workers that were told of a job. [`repeats`]: takes that were sent again.
//! - [`failures`]: what a queue remembers of failures. [`attendance`]: its clients. [`listeners`]: how far they have read its events.
//! - [`due_times`], [`health`]: when a scheduler is due, and whether its jobs succeed.
//! - [`request`]: jobs that workflows and schedules add. `lost`: what a lost site has done.
//! - [`read`]: the operations that need nothing but the store. [`lookup`]: finds an id in all queues.
//! - [`mod@validate`], [`class`], [`refusal`]: which operations are allowed, and the errors.
//!
//! May use `owned_rows`, `machine` and all below them.

mod attendance;
mod class;
mod due_times;
mod failures;
mod health;
mod job;
mod keys;
mod large;
mod listeners;
pub mod lookup;
pub(crate) mod lost;
mod notes;
mod operations;
pub mod read;
mod refusal;
mod repeats;
pub mod request;
mod session;
mod set;
#[cfg(test)]
mod tests;
mod transaction;
mod validate;
mod waits;
mod wake_ups;

pub use class::Class;
pub use due_times::needs_new_nodes;
pub(crate) use failures::REMOVED_FAILURES_FOR;
pub use keys::{is_job_row, is_queue_row};
pub use proto::steadfast::jobs::v1 as api;
pub use refusal::Refusal;
pub use set::State;
pub(crate) use set::start;
pub use transaction::TAKEN_BYTES;
pub use validate::{needs_any_ids, validate};

pub use crate::machine::set_of;
