//! Finds out what is stuck, and why, for the RPCs in `explain` and for the alerts. The rules are in [`engine::explain`].
//!
//! - [`context`]: the facts that the rules need. [`owners`]: asks the nodes that own other executions.
//! - [`job_queues`], [`functions`], `recurring`: the same for these kinds.
//! - [`problem_search`]: the problems of a namespace. [`latest_problems`]: its latest answers.
//! - `orphans`: failed workflows whose schedule is gone.
//! - `stranded`: adds the workflows whose jobs are stuck to those that the node finds without a worker.
//! - `census`, `gauges`: the counts for the metrics. `running`: those for the statistics.
//!
//! May use the node, and read through other RPCs. It changes nothing.

pub(crate) mod census;
pub(crate) mod context;
pub(crate) mod functions;
mod gauges;
pub(crate) mod job_queues;
pub(crate) mod latest_problems;
mod orphans;
pub(crate) mod owners;
pub(crate) mod problem_search;
mod recurring;
mod running;
mod stranded;
