//! The RPCs about batch operations.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod describe_batch_operation;
pub(crate) mod list_batch_operations;
pub(crate) mod start_batch_operation;
pub(crate) mod stop_batch_operation;
