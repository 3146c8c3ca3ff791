//! The RPCs about task queues.

pub(crate) mod describe_task_queue;
pub(crate) mod list_task_queue_partitions;
pub(crate) mod list_task_queues;
pub(crate) mod update_task_queue_config;
