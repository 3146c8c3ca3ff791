//! What an address asks for, and the action of the API that does it.

use crate::kit::api::Failure;
use crate::kit::component::work_filter;
use crate::kit::values::Values;
use crate::kit::view::View;
use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkAction, FunctionRunStatus};
use proto::steadfast::jobs::v1::JobState;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Act {
    RetryAll,
    PromoteAll,
    Clean,
    Drain,
    Cancel,
    Replay,
    Continue,
}

impl Act {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "retry-all" => Self::RetryAll,
            "promote-all" => Self::PromoteAll,
            "clean" => Self::Clean,
            "drain" => Self::Drain,
            "cancel" => Self::Cancel,
            "replay" => Self::Replay,
            "continue" => Self::Continue,
            _ => return None,
        })
    }

    fn verb(self) -> Verb {
        match self {
            Self::RetryAll => Verb::Retry,
            Self::PromoteAll => Verb::Promote,
            Self::Clean | Self::Drain => Verb::Remove,
            Self::Cancel => Verb::Cancel,
            Self::Replay => Verb::Replay,
            Self::Continue => Verb::Continue,
        }
    }

    pub(super) fn is_about_jobs(self) -> bool {
        !matches!(self, Self::Cancel | Self::Replay | Self::Continue)
    }

    /// The states that its page offers, with their labels. The first choice is the default.
    pub(super) fn choices(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::RetryAll => &[("Failed", "failed"), ("Completed", "completed")],
            Self::PromoteAll => &[("Delayed", "delayed")],
            Self::Clean => &[
                ("Completed and failed", "completed,failed"),
                ("Completed", "completed"),
                ("Failed", "failed"),
            ],
            Self::Drain => &[
                ("Waiting and prioritized", "waiting,prioritized"),
                ("Also delayed", "waiting,prioritized,delayed"),
            ],
            Self::Cancel => &[("Running", "running"), ("Stuck", "stuck")],
            Self::Continue => &[("Failed", "failed")],
            Self::Replay => {
                &[("Failed", "failed"), ("Canceled", "canceled"), ("Completed", "completed")]
            }
        }
    }
}

pub(crate) struct Asked {
    pub(super) act: Act,
    /// The queue, or the function.
    source: String,
    pub(super) values: Values,
}

impl Asked {
    /// `None` if the act is no action on many jobs.
    pub(crate) fn of_jobs(queue: &str, values: &Values) -> Option<Self> {
        let act = Act::named(values.get("act")).filter(|act| act.is_about_jobs())?;
        Some(Self { act, source: queue.to_owned(), values: values.clone() })
    }

    /// The continuation of the workflows that match a filter.
    pub(crate) fn of_workflows(query: &str, values: Values) -> Self {
        let values = values.with("act", "continue").with("query", query);
        Self { act: Act::Continue, source: String::new(), values }
    }

    pub(super) fn of_runs(values: &Values) -> Option<Self> {
        let act = Act::named(values.get("act")).filter(|act| !act.is_about_jobs())?;
        Some(Self { act, source: values.raw("function").to_owned(), values: values.clone() })
    }

    /// The address of the page, without its query.
    pub(super) fn path(&self, view: &View) -> String {
        match self.act.is_about_jobs() {
            true => view.link(["job-queues", &self.source, "change"]),
            false => view.link(["start-bulk-action"]),
        }
    }

    /// The parameter that has the states.
    pub(super) fn tab(&self) -> &'static str {
        if self.act.is_about_jobs() { "state" } else { "status" }
    }

    /// The chosen states, with commas between them.
    pub(super) fn states(&self) -> String {
        match &*self.values.get(self.tab()).to_lowercase() {
            "" | "open" => self.act.choices()[0].1.to_owned(),
            states => states.to_owned(),
        }
    }

    /// The parameters besides the filter.
    pub(super) fn kept(&self) -> [&'static str; 7] {
        ["act", "function", "force", "from", "query", "from-step", self.tab()]
    }

    /// The parameters that ask for the same action at any later time.
    pub(super) fn pinned(&self, action: &BulkAction) -> Values {
        let filter = work_filter::values_of(&action.filter.clone().unwrap_or_default());
        self.kept().into_iter().fold(filter, |all, name| all.with(name, self.values.raw(name)))
    }

    pub(super) fn action(&self, view: &View) -> Result<BulkAction, Failure> {
        let (source, states) = (self.source.clone(), self.states());
        let filter = Some(work_filter::read(view, &self.values));
        let action = BulkAction { verb: self.act.verb().into(), filter, ..BulkAction::default() };
        let name =
            |prefix: &str, word: &str| format!("{prefix}{}", word.to_uppercase().replace('-', "_"));
        let unknown =
            || Failure::new(Failure::INVALID_ARGUMENT, format!("there is no state {states:?}"));
        if self.act.is_about_jobs() {
            let state = |word| JobState::from_str_name(&name("JOB_STATE_", word)).map(i32::from);
            let job_states =
                states.split(',').map(state).collect::<Option<_>>().ok_or_else(unknown)?;
            return Ok(BulkAction { job_queue: source, job_states, ..action });
        }
        let force = self.values.get("force") == "1";
        if self.act == Act::Continue {
            let [workflow_query, from_step] =
                ["query", "from-step"].map(|it| self.values.get(it).to_owned());
            return Ok(BulkAction { workflow_query, from_step, force, ..action });
        }
        let (only_stuck, from_failed_step) =
            (states == "stuck", self.values.get("from") == "failed");
        let status = name("FUNCTION_RUN_STATUS_", if only_stuck { "running" } else { &states });
        let run_status = FunctionRunStatus::from_str_name(&status).ok_or_else(unknown)?.into();
        Ok(BulkAction {
            function_id: source,
            run_status,
            only_stuck,
            force,
            from_failed_step,
            ..action
        })
    }
}
