//! What an operator should know about the memory of a node (docs/operate/runbooks/slow-or-failing-server.md#memory).

use base::memory_budget::Use;
use proto::steadfast::api::v1::ClusterProblem;

use super::Memory;

const MEMORY_SHORT: &str = "MemoryShort";
const MEMORY_HOLDS_BACKLOG: &str = "MemoryHoldsBacklog";

pub const REASONS: [&str; 2] = [MEMORY_SHORT, MEMORY_HOLDS_BACKLOG];

fn remedy(most: Use) -> &'static str {
    match most {
        Use::Tasks | Use::Messages | Use::Loads | Use::Runs => {
            "Check that workers run and keep up."
        }
        Use::Calls | Use::Commits => {
            "If commits are slow, find the cause in the database; otherwise have clients make fewer calls at once."
        }
        Use::Transfers | Use::Histories => {
            "Have clients send or read fewer large payloads at once."
        }
        Use::FunctionLoads => {
            "These runs wait for the event bus. Check that commits are fast, and that the server accepts events."
        }
        Use::AppCalls => "Check that the apps of functions answer, or limit their concurrency.",
    }
}

impl Memory {
    pub fn problems(&self) -> Vec<ClusterProblem> {
        let short = self.budget.recent_refusal().map(|full| {
            let cause = full.most.words();
            let summary = format!("Calls are refused for a lack of memory, mostly because of {cause}.");
            let advice = format!(
                "Accepted work goes on, and nothing is lost. {} Or give the server more memory, and raise --memory-limit if you set it.",
                remedy(full.most)
            );
            ClusterProblem { is_critical: true, ..ClusterProblem::new(MEMORY_SHORT, summary, advice) }
        });
        let backlog = self.spill_fault().map(|fault| {
            let summary = format!("A backlog stays in memory, because {fault}.");
            let advice = "Nothing is lost, but new work is refused when the memory is full. Set TMPDIR to a \
                          writable folder on a disk with room.";
            ClusterProblem::new(MEMORY_HOLDS_BACKLOG, summary, advice)
        });
        short.into_iter().chain(backlog).collect()
    }
}
