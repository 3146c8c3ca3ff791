//! The RPCs about batch operations.

pub(crate) mod describe_batch_operation;
pub(crate) mod list_batch_operations;
pub(crate) mod start_batch_operation;
pub(crate) mod stop_batch_operation;
