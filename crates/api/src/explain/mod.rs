//! Why executions are not progressing. The rules are in [`engine::explain`].
//!
//! May use `diagnosis`.

pub(crate) mod expected_errors;
pub(crate) mod explain_execution;
pub(crate) mod list_problems;
pub(crate) mod summarize_workflows;
