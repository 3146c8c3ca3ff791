//! Builds the problems that a server reports about itself.

use crate::steadfast::api::v1::ClusterProblem;

impl ClusterProblem {
    /// A warning without a subject.
    pub fn new(reason: &str, summary: impl Into<String>, advice: impl Into<String>) -> Self {
        let (summary, advice) = (summary.into(), advice.into());
        Self { reason: reason.to_owned(), summary, advice, ..Self::default() }
    }
}
