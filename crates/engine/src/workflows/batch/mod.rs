//! Batch operations: one operation on many executions, which a query finds or the request names
//! (docs/reference/behaviour.md#batch-operations). The server lists the targets and calls the API for each of them.
//!
//! - [`mod@validate`]: checks requests.
//! - [`operation`]: the API request for each target.
//! - [`mod@reset_point`]: the event that a reset goes back to.
//! - [`reset_target`]: the runs that are reset.
//! - [`job`]: a job and its progress. [`state`]: the execution that keeps both.
//! - [`bulk`]: the operations on jobs and function runs. [`snapshot`]: what such an operation applies to.

pub mod bulk;
mod execution_state;
mod index_row;
mod job;
mod operation;
mod record;
mod reset_point;
mod reset_target;
mod snapshot;
mod start;
mod state;
#[cfg(test)]
mod tests;
mod validate;

pub use index_row::{BULK_TYPE, WORKFLOW_TYPE, info};
pub use job::{Bulk, Job, Listed, Page, Progress};
pub use operation::{Call, CalledRun, Outcome, Target, filter, is_about_activities, outcome};
pub use record::ChangeKind;
pub use reset_point::{ResetPoint, reset_point};
pub use reset_target::{names_later_run, replaced};
pub use snapshot::{Position, Preview, Snapshot};
pub(crate) use start::start;
pub use state::{Input, State};
pub use validate::{check_size, validate};
