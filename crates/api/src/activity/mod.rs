//! The RPCs about standalone activities and those of workflows, including the RPCs by which workers take and report
//! activity tasks.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod command;
pub(crate) mod describe_activity_execution;
pub(crate) mod end_activity_execution;
pub(crate) mod list_activity_attempts;
pub(crate) mod list_activity_executions;
pub(crate) mod pause_activity;
pub(crate) mod poll_activity_execution;
pub(crate) mod poll_activity_task_queue;
pub(crate) mod record_activity_task_heartbeat;
pub(crate) mod report;
pub(crate) mod reset_activity;
pub(crate) mod respond_activity_task_canceled;
pub(crate) mod respond_activity_task_completed;
pub(crate) mod respond_activity_task_failed;
pub(crate) mod start_activity_execution;
pub(crate) mod update_activity_options;
