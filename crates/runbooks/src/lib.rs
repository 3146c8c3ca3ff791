//! The runbooks of `docs/operate/runbooks`, and which of them helps with a problem.
//!
//! They are part of the program, so that links to them work without internet access and match the version that runs.
//! A package has only the files of its crate, so `manual/` has symbolic links to the pages. This crate may use `proto`.

use proto::steadfast::api::v1::{ClusterProblem, Condition, Explanation, Problem, Reason};

/// The page that the runbooks build on, as Markdown.
pub const WHY_IS_IT_STUCK: &str = include_str!(env!("WHY_IS_IT_STUCK"));

/// What an operator does about one kind of problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Runbook {
    StuckWorkflow,
    FailingActivity,
    GrowingBacklog,
    NonDeterminism,
    ReplayTests,
    ScalingWorkers,
    FullDisk,
    Upgrade,
    SlowOrFailingServer,
    FailingNode,
    StuckJobs,
    StuckFunctions,
    LostSite,
    ColdStore,
    ShorterRetention,
    RecurringWork,
    Outbox,
}

/// The name of a runbook, and its Markdown.
macro_rules! page {
    ($name:literal) => {
        ($name, include_str!(concat!(env!("RUNBOOKS"), "/", $name, ".md")))
    };
}

impl Runbook {
    pub const ALL: [Self; 17] = [
        Self::StuckWorkflow,
        Self::FailingActivity,
        Self::GrowingBacklog,
        Self::StuckJobs,
        Self::StuckFunctions,
        Self::RecurringWork,
        Self::Outbox,
        Self::NonDeterminism,
        Self::ReplayTests,
        Self::ScalingWorkers,
        Self::FullDisk,
        Self::ShorterRetention,
        Self::ColdStore,
        Self::Upgrade,
        Self::SlowOrFailingServer,
        Self::FailingNode,
        Self::LostSite,
    ];

    /// The page that lists all runbooks and says how to run their commands, as Markdown.
    pub const INDEX: &str = page!("README").1;

    /// The runbook for a reason. `None` if the reason is not a problem by itself.
    pub fn for_reason(reason: Reason) -> Option<Self> {
        match reason {
            Reason::ServerRefusesWrites => Some(Self::FullDisk),
            Reason::NoWorker
            | Reason::NeverAWorker
            | Reason::NoWorkerOfBuild
            | Reason::RateLimit
            | Reason::Backlog => Some(Self::GrowingBacklog),
            Reason::NoJobWorker
            | Reason::JobWorkerGone
            | Reason::JobFails
            | Reason::JobsFailed
            | Reason::DeadFlow => Some(Self::StuckJobs),
            Reason::AppUnreachable | Reason::FunctionFails | Reason::NoEventListener => {
                Some(Self::StuckFunctions)
            }
            Reason::Nondeterminism => Some(Self::NonDeterminism),
            Reason::ActivityFails
            | Reason::ActivityWorkerGone
            | Reason::ActivityPaused
            | Reason::WorkersDiffer => Some(Self::FailingActivity),
            Reason::UnknownWorkflowType
            | Reason::WorkflowCodeFails
            | Reason::WorkflowCodeTimesOut
            | Reason::NexusOperationFails
            | Reason::Failed
            | Reason::TimedOut
            | Reason::HistoryNearLimit
            | Reason::EndlessContinueAsNew => Some(Self::StuckWorkflow),
            Reason::ScheduleMissedRuns
            | Reason::ScheduleActionFails
            | Reason::CrontabBroken
            | Reason::CrontabShared
            | Reason::OutputNotMailed
            | Reason::RecurringWorkRemoved => Some(Self::RecurringWork),
            Reason::Unspecified
            | Reason::Paused
            | Reason::NotStartedYet
            | Reason::CancelRequested
            | Reason::WaitsForChild
            | Reason::WaitsForTurn
            | Reason::ActivityRuns
            | Reason::WorkflowCodeRuns
            | Reason::WaitsForNexusOperation
            | Reason::WaitsForSignal
            | Reason::Sleeps
            | Reason::Completed
            | Reason::Canceled
            | Reason::Terminated
            | Reason::ContinuedAsNew
            | Reason::ScheduleExhausted
            | Reason::JobRuns
            | Reason::NoJobWaits
            | Reason::FunctionRuns
            | Reason::WaitsForEvent
            | Reason::ConcurrencyLimit
            | Reason::GroupLimit
            | Reason::ScheduleWaits => None,
        }
    }

    /// The runbook for a problem of a namespace. Job queues and functions have their own, also for reasons that they share with workflows.
    /// The row that ends a full list has neither a subject nor a reason, and so has no runbook.
    pub fn for_listed(problem: &Problem) -> Option<Self> {
        Some(match (problem.job_queue.as_str(), problem.function_id.as_str(), problem.reason()) {
            _ if problem.recurring.is_some() => Self::RecurringWork,
            ("", "", Reason::Unspecified) => return None,
            // In this list, each reason means trouble, also one that can be harmless elsewhere.
            ("", "", reason) => Self::for_reason(reason).unwrap_or(Self::StuckWorkflow),
            ("", ..) => Self::StuckFunctions,
            _ => Self::StuckJobs,
        })
    }

    /// The runbook for a problem of the cluster.
    pub fn for_cluster(problem: &ClusterProblem) -> Self {
        match &problem.reason {
            reason if reason.starts_with("Site") => Self::LostSite,
            reason if reason.starts_with("Outbox") => Self::Outbox,
            reason if reason.starts_with("Memory") => Self::SlowOrFailingServer,
            _ => Self::FailingNode,
        }
    }

    /// The runbook for a problem of the report on the storage.
    pub fn for_storage(problem: &ClusterProblem) -> Self {
        match &problem.reason {
            reason if reason.starts_with("Disk") => Self::FullDisk,
            reason if reason.starts_with("Retention") => Self::ShorterRetention,
            reason if reason.starts_with("RedoLog") || reason.starts_with("Storage") => {
                Self::SlowOrFailingServer
            }
            _ => Self::ColdStore,
        }
    }

    /// The runbook for a workflow or a schedule. A harmless reason can come with a bad condition: a workflow that waits
    /// for a stuck child is stuck, too.
    pub fn for_explanation(why: &Explanation) -> Option<Self> {
        let is_troubled = matches!(why.condition(), Condition::Stuck | Condition::Retrying);
        Self::for_reason(why.reason()).or(is_troubled.then_some(Self::StuckWorkflow))
    }

    /// Like [`Runbook::for_explanation`], for an activity.
    pub fn for_activity(why: &Explanation) -> Option<Self> {
        Self::for_explanation(why).map(|runbook| match runbook {
            Self::StuckWorkflow => Self::FailingActivity,
            other => other,
        })
    }

    /// Like [`Runbook::for_explanation`], for the run of a function.
    pub fn for_function(why: &Explanation) -> Option<Self> {
        Self::for_explanation(why).map(|runbook| match runbook {
            Self::FullDisk | Self::RecurringWork => runbook,
            _ => Self::StuckFunctions,
        })
    }

    /// The runbook with this [`Runbook::name`].
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|runbook| runbook.name() == name)
    }

    /// The name of its file without `.md`, such as `full-disk`.
    pub fn name(self) -> &'static str {
        self.file().0
    }

    /// Its path in the web UI, such as `/runbooks/full-disk`.
    pub fn path(self) -> String {
        format!("/runbooks/{}", self.name())
    }

    /// Its heading, such as `Full disk`.
    pub fn title(self) -> &'static str {
        title(self.markdown())
    }

    pub fn markdown(self) -> &'static str {
        self.file().1
    }

    fn file(self) -> (&'static str, &'static str) {
        match self {
            Self::StuckWorkflow => page!("stuck-workflow"),
            Self::FailingActivity => page!("failing-activity"),
            Self::GrowingBacklog => page!("growing-backlog"),
            Self::NonDeterminism => page!("non-determinism"),
            Self::ReplayTests => page!("replay-tests"),
            Self::ScalingWorkers => page!("scaling-workers"),
            Self::StuckJobs => page!("stuck-jobs"),
            Self::StuckFunctions => page!("stuck-functions"),
            Self::RecurringWork => page!("recurring-work"),
            Self::Outbox => page!("outbox"),
            Self::FullDisk => page!("full-disk"),
            Self::Upgrade => page!("upgrade"),
            Self::SlowOrFailingServer => page!("slow-or-failing-server"),
            Self::FailingNode => page!("failing-node"),
            Self::LostSite => page!("lost-site"),
            Self::ColdStore => page!("cold-store"),
            Self::ShorterRetention => page!("shorter-retention"),
        }
    }
}

/// The first heading of a page of the documentation.
pub fn title(markdown: &str) -> &str {
    markdown.lines().next().unwrap_or_default().trim_start_matches("# ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_links_to_every_runbook() {
        for runbook in Runbook::ALL {
            assert!(Runbook::INDEX.contains(&format!("({}.md)", runbook.name())), "{runbook:?}");
            assert_eq!(Runbook::named(runbook.name()), Some(runbook));
        }
    }

    #[test]
    fn only_the_row_that_ends_a_full_list_has_no_runbook() {
        let of = |reason: Reason| {
            Runbook::for_listed(&Problem { reason: reason.into(), ..Problem::default() })
        };
        assert_eq!(of(Reason::Unspecified), None);
        assert_eq!(of(Reason::WaitsForChild), Some(Runbook::StuckWorkflow));
    }

    #[test]
    fn whatever_is_stuck_has_a_runbook() {
        let why = |condition: Condition, reason: Reason| Explanation {
            condition: condition.into(),
            reason: reason.into(),
            ..Explanation::default()
        };
        let of = |condition, reason| Runbook::for_explanation(&why(condition, reason));
        assert_eq!(of(Condition::Waiting, Reason::WaitsForChild), None);
        assert_eq!(of(Condition::Stuck, Reason::WaitsForChild), Some(Runbook::StuckWorkflow));
        assert_eq!(of(Condition::Stuck, Reason::Nondeterminism), Some(Runbook::NonDeterminism));
        let failed = why(Condition::Failed, Reason::Failed);
        assert_eq!(Runbook::for_activity(&failed), Some(Runbook::FailingActivity));
    }
}
