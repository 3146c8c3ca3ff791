//! Bulk actions: batch operations on jobs or function runs (docs/guides/bulk-actions.md). A preview and the driver find the targets
//! in the same way, so they agree.
//!
//! - [`selection`]: the targets of an action, page by page. [`jobs`] and [`runs`] find and change those of their kind.
//! - [`calls`]: how all of these call the API.
//!
//! May use the node, and other RPCs through `Frontend::invoke`.

mod calls;
pub(crate) mod describe_bulk_action;
mod jobs;
pub(crate) mod preview_bulk_action;
mod replay;
mod runs;
mod selection;
pub(crate) mod start_bulk_action;
mod workflows;

pub(crate) use self::calls::Calls;
pub(crate) use self::selection::{Effect, Selection};
