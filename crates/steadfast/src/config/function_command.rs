//! The arguments of `steadfast function`.

use clap::{Args, Subcommand, ValueEnum};

use super::calling::{Filter, Limit, Many, parse_text};

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum FunctionCommand {
    /// List the functions, with the counts of their runs.
    List,
    /// List or search runs: the open ones, then the newest.
    #[command(after_help = "\
Examples:
  steadfast function runs shop-mail --status failed --after 1h
  steadfast function runs --text order-1008       which run was for this order?")]
    Runs(ListRuns),
    /// Show a function, or a run with its steps.
    Show {
        /// The id of a function or of a run.
        id: String,
    },
    /// Pause a function. The events that would start it wait.
    Pause {
        /// The function's id.
        function: String,
        /// Why, for the audit log.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Resume a function. The events that have waited start it.
    Resume {
        /// The function's id.
        function: String,
    },
    /// Cancel open runs.
    #[command(after_help = "\
Examples:
  steadfast function cancel 01KDQ4V7J3X0T9M2B6H8N5R1CW
  steadfast function cancel shop-mail --older-than 1d --dry-run")]
    Cancel {
        #[command(flatten)]
        runs: ChosenRuns,
        /// Only the runs that are stuck.
        #[arg(long)]
        stuck: bool,
    },
    /// Run many ended runs again, each with its events. Work that was replayed before is left out.
    #[command(after_help = "\
Examples:
  steadfast function replay shop-mail --error 401 --after yesterday --yes")]
    Replay {
        #[command(flatten)]
        runs: ChosenRuns,
        /// The status of the runs. Default: failed.
        #[arg(short, long, alias = "state")]
        status: Option<Ended>,
        /// Keep the results of the steps before this one.
        #[arg(long, value_name = "STEP", value_parser = parse_text)]
        from_step: Option<String>,
        /// Keep the results of the steps that have succeeded. This leaves out the runs in which work began after the failure.
        #[arg(long, conflicts_with = "from_step")]
        from_failed_step: bool,
        /// Also the runs whose work is done, open or withdrawn, and all others that a replay leaves out.
        #[arg(long)]
        force: bool,
    },
    /// Run one run again, with its events.
    Rerun {
        /// The run's id.
        run: String,
        /// Keep the results of the steps before this one.
        #[arg(long, value_name = "STEP", value_parser = parse_text)]
        from_step: Option<String>,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ListRuns {
    /// The function's id. Default: all.
    pub function: Option<String>,

    /// Only the runs with this status.
    #[arg(short, long, alias = "state")]
    pub status: Option<Status>,

    #[command(flatten)]
    pub filter: Filter,

    #[command(flatten)]
    pub limit: Limit,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ChosenRuns {
    /// The id of a function, or the ids of runs.
    #[arg(value_name = "ID", required_unless_present = "all", value_parser = parse_text)]
    pub ids: Vec<String>,

    /// The runs of all functions.
    #[arg(long, conflicts_with = "ids")]
    pub all: bool,

    #[command(flatten)]
    pub filter: Filter,

    #[command(flatten)]
    pub many: Many,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Status {
    #[value(alias = "open")]
    Running,
    Stuck,
    Completed,
    Failed,
    #[value(alias = "cancelled")]
    Canceled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Ended {
    Completed,
    Failed,
    #[value(alias = "cancelled")]
    Canceled,
}
