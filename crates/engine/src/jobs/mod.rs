//! Job queues (docs/jobs.md). All queues of a namespace with the same tag are one execution, a *queue set*. So a flow over
//! several queues is one commit.
//!
//! A set has no fold. Jobs and all else are rows that it owns in the store, and its memory is only a cache of them. Each
//! operation is a transaction on that cache. If it needs a row that is not there, it is undone, the server reads the row, and
//! the operation begins again (docs/architecture.md#job-queues).
//!
//! - [`set`]: takes batches of operations, and says what to read, to write and to answer. [`waits`]: those that wait.
//! - [`rows`]: the cache. [`keys`]: which rows there are. [`transaction`]: one operation on them.
//! - [`job`]: a job, and its place in a line. [`large`]: its large values. [`operations`]: the rule of each operation.
//! - [`request`]: jobs that workflows and schedules add. [`outbox`]: the messages to them.
//! - [`read`]: the operations that need nothing but the store.
//! - [`validate`], [`class`], [`refusal`]: which operations are allowed, and the errors.

mod class;
mod execution_state;
mod job;
mod keys;
mod large;
mod operations;
mod outbox;
pub mod read;
mod refusal;
pub mod request;
mod rows;
mod session;
mod set;
#[cfg(test)]
mod tests;
mod transaction;
mod validate;
mod waits;

pub use class::Class;
pub(crate) use execution_state::start;
pub use proto::steadfast::jobs::v1 as api;
pub use refusal::Refusal;
pub use rows::{FoundRows, RowQuery};
pub use set::{Advanced, State};
pub use validate::validate;
pub use waits::Ticket;

pub use crate::machine::set_of;
