//! Finds out what is stuck, and why, for the RPCs in `explain` and for the alerts. The rules are in [`engine::explain`].
//!
//! - [`surroundings`]: the facts that the rules need. [`owners`]: asks the nodes that own other executions.
//! - [`job_queues`], [`functions`], [`schedules`]: the same for these kinds.
//! - [`problem_search`]: the problems of a namespace. [`latest_problems`]: its latest answers.
//! - `for_node`: what the filters and the metrics ask about jobs and functions.
//!
//! May use the node, and read through other RPCs. It changes nothing.

mod for_node;
pub(crate) mod functions;
pub(crate) mod job_queues;
pub(crate) mod latest_problems;
pub(crate) mod owners;
pub(crate) mod problem_search;
pub mod schedules;
pub(crate) mod surroundings;
