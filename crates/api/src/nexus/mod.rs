//! The RPCs about standalone Nexus operations, about endpoints, and about the tasks of Nexus handlers.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod complete_operation;
pub(crate) mod describe_nexus_operation_execution;
pub(crate) mod end_nexus_operation_execution;
pub(crate) mod endpoints;
pub(crate) mod list_nexus_operation_executions;
pub(crate) mod operation;
pub(crate) mod poll_nexus_operation_execution;
pub(crate) mod poll_nexus_task_queue;
pub(crate) mod respond_nexus_task_completed;
pub(crate) mod respond_nexus_task_failed;
pub(crate) mod start_nexus_operation_execution;
pub(crate) mod stream_service;
