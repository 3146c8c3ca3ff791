//! The RPCs about task queues.
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod describe_task_queue;
pub(crate) mod list_task_queue_partitions;
pub(crate) mod list_task_queues;
pub(crate) mod update_task_queue_config;
