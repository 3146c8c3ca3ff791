//! Why executions are not progressing. The rules are in [`engine::explain`].

pub(crate) mod explain_execution;
pub(crate) mod job_queues;
pub(crate) mod latest_problems;
pub(crate) mod list_problems;
pub(crate) mod owners;
pub(crate) mod problem_search;
pub(crate) mod summarize_workflows;
pub(crate) mod surroundings;
