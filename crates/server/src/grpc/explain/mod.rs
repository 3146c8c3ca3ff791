//! Why executions are not progressing. The rules are in [`engine::explain`].

pub(crate) mod explain_execution;
mod job_queues;
pub(super) mod latest_problems;
pub(crate) mod list_problems;
mod owners;
pub(super) mod problem_search;
pub(crate) mod summarize_workflows;
mod surroundings;
