//! The audit log as the frontend sees it.
//!
//! - [`record`]: makes the entries of calls, of refusals, and of events outside the API.
//! - [`describe`]: which RPCs are recorded, and what their entries say.
//!
//! May use the node, `access`, and what the RPCs share.

mod describe;
mod describe_bulk;
mod describe_jobs;
mod description;
pub(crate) mod list_audit_entries;
mod record;

pub(super) use self::describe::describer;
pub(super) use self::record::{audited, source_of};
