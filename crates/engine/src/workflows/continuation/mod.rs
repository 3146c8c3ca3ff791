//! Continues a workflow from the step at which it has failed (docs/guides/failed-workflows.md). [`steps`] reads a history, and [`plan`]
//! decides where to cut it. A [reset](crate::execution::Reset) then opens the new run.

mod plan;
mod steps;
#[cfg(test)]
mod tests;

pub use self::plan::{Child, Cut, Plan, Risk, add_repeated};
pub use self::steps::Steps;
