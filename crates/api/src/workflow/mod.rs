//! The RPCs about workflows, including the RPCs by which workers take and report workflow tasks and queries.
//!
//! May use the node, `access`, and what the RPCs share.

mod archive;
pub(crate) mod continuation;
pub(crate) mod delete_workflow_execution;
pub(crate) mod describe_workflow_execution;
pub(crate) mod execute_multi_operation;
pub(crate) mod get_workflow_execution_history;
pub(crate) mod get_workflow_execution_history_reverse;
pub(crate) mod history_page;
pub(crate) mod list_workflow_executions;
pub(crate) mod pause_workflow_execution;
pub(crate) mod poll_buffered_events;
pub(crate) mod poll_workflow_execution_time_skipping;
pub(crate) mod poll_workflow_execution_update;
pub(crate) mod poll_workflow_task_queue;
pub(crate) mod query_workflow;
pub(crate) mod request_cancel_workflow_execution;
pub(crate) mod reset_sticky_task_queue;
pub(crate) mod reset_workflow_execution;
pub(crate) mod respond_query_task_completed;
pub(crate) mod respond_workflow_task_completed;
pub(crate) mod respond_workflow_task_failed;
pub(crate) mod signal_with_start_workflow_execution;
pub(crate) mod signal_workflow_execution;
pub(crate) mod start_workflow_execution;
pub(crate) mod task_view;
pub(crate) mod terminate_workflow_execution;
pub(crate) mod time_skipping;
pub(crate) mod update_workflow_execution;
pub(crate) mod update_workflow_execution_options;
