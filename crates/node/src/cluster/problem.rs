//! What the rules for nodes, standbys and sites share.

use std::time::Duration;

use proto::steadfast::api::v1::ClusterProblem;

/// How far a standby or the other site may be behind.
pub(super) const LAG_MAX: Duration = Duration::from_secs(30);

pub(super) fn problem(
    reason: &str,
    subject: &str,
    summary: String,
    advice: &str,
) -> ClusterProblem {
    ClusterProblem { subject: subject.to_owned(), ..ClusterProblem::new(reason, summary, advice) }
}

pub(super) fn critical(problem: ClusterProblem) -> ClusterProblem {
    ClusterProblem { is_critical: true, ..problem }
}
