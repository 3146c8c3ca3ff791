//! The commands that show and change the work of a namespace (docs/guides/command-line.md).

use clap::{Args, Subcommand, ValueEnum};

use super::activity_command::ActivityCommand;
use super::calling::{Calling, Limit, parse_text};
use super::event_command::EventCommand;
use super::function_command::FunctionCommand;
use super::job_command::JobCommand;
use super::retention_command::RetentionCommand;
use super::schedule_command::ScheduleCommand;
use super::workflow_command::WorkflowCommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Work {
    /// Show the server's health, the counts of all work, and all problems.
    #[command(after_help = "\
Examples:
  steadfast status
  steadfast status -n billing --check -o json     for monitoring")]
    Status(StatusArguments),
    /// Say why something does not progress, or how it ended, and what to do.
    #[command(after_help = "\
Examples:
  steadfast why order-1                           a workflow, or whatever else has this id
  steadfast why order-1 --activity-id 5           one of its activities
  steadfast why --job-queue emails --job-id 7     a job, or without its id the queue
  steadfast why order-1 -n billing --address steadfast.internal:7233")]
    Why(Why),
    /// Find any work by its id, type, error, search attribute or data.
    #[command(after_help = "\
Examples:
  steadfast find 1009
  steadfast find ada@example.com
  steadfast find welcome --kind job,event -o json")]
    Find(Find),
    /// Print the log of a workflow or a function run.
    #[command(after_help = "\
Examples:
  steadfast logs order-1 --follow
  steadfast logs order-1 --step charge -o json")]
    Logs(Logs),
    /// List, start, signal, query, cancel and reset workflows.
    #[command(
        alias = "workflows",
        after_help = "\
Examples:
  steadfast workflow start Order --task-queue shop --id order-1 --input '{\"total\": 42}'
  steadfast workflow signal order-1 approve
  steadfast workflow show order-1"
    )]
    Workflow(InNamespace<WorkflowCommand>),
    /// Retry, pause and change pending activities.
    #[command(
        alias = "activities",
        after_help = "\
Examples:
  steadfast activity retry 5 --workflow-id order-1
  steadfast activity set 5 --workflow-id order-1 --start-to-close-timeout 10m"
    )]
    Activity(InNamespace<ActivityCommand>),
    /// List, add, retry and remove jobs, and manage their queues.
    #[command(
        alias = "jobs",
        after_help = "\
Examples:
  steadfast job list emails --state failed
  steadfast job retry emails --error timeout --after yesterday"
    )]
    Job(InNamespace<JobCommand>),
    /// Send and search events.
    #[command(
        alias = "events",
        after_help = "\
Examples:
  steadfast event send order/paid '{\"order\": 1009}'
  steadfast event search ada@example.com --after 1h"
    )]
    Event(InNamespace<EventCommand>),
    /// List, pause and replay functions and their runs.
    #[command(
        alias = "functions",
        after_help = "\
Examples:
  steadfast function runs shop-mail --status failed
  steadfast function replay shop-mail --after yesterday"
    )]
    Function(InNamespace<FunctionCommand>),
    /// List, run and pause all that recurs, and read the logs of its runs.
    #[command(
        alias = "schedules",
        after_help = "\
Examples:
  steadfast schedule list                         did last night's work run?
  steadfast schedule logs nightly --follow
  steadfast schedule set nightly --grace 2h"
    )]
    Schedule(InNamespace<ScheduleCommand>),
    /// Watch or stop an action on many.
    #[command(after_help = "\
Examples:
  steadfast batch stop retry-5f0c2a7e45b1         the id is from the command that has begun it")]
    Batch(InNamespace<BatchCommand>),
    /// Show, change or undo how long closed runs are kept.
    #[command(after_help = "\
Examples:
  steadfast retention set 30d -n billing
  steadfast retention undo -n billing             within a day of a mistake")]
    Retention(InNamespace<RetentionCommand>),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct InNamespace<C: Subcommand> {
    #[command(subcommand)]
    pub command: C,

    #[command(flatten)]
    pub calling: Calling,
}

impl Work {
    pub(crate) fn calling(&self) -> &Calling {
        match self {
            Self::Status(StatusArguments { calling, .. })
            | Self::Why(Why { calling, .. })
            | Self::Find(Find { calling, .. })
            | Self::Logs(Logs { calling, .. })
            | Self::Workflow(InNamespace { calling, .. })
            | Self::Activity(InNamespace { calling, .. })
            | Self::Job(InNamespace { calling, .. })
            | Self::Event(InNamespace { calling, .. })
            | Self::Function(InNamespace { calling, .. })
            | Self::Schedule(InNamespace { calling, .. })
            | Self::Retention(InNamespace { calling, .. })
            | Self::Batch(InNamespace { calling, .. }) => calling,
        }
    }
}

#[derive(Debug, Clone, Args)]
pub(crate) struct StatusArguments {
    /// End with the exit code 2 if something needs attention.
    #[arg(long)]
    pub check: bool,

    #[command(flatten)]
    pub calling: Calling,
}

/// What `steadfast why` is about.
#[derive(Debug, Clone, Args)]
pub(crate) struct Why {
    /// The id of any work. If several things have it, a workflow comes first.
    #[arg(value_name = "ID")]
    #[arg(required_unless_present_any = ["activity_id", "schedule_id", "job_queue", "job_id", "function_run", "function_id", "task_queue", "event_name"])]
    pub workflow_id: Option<String>,

    /// Temporal's command line has this flag before the workflow id.
    #[arg(short = 'w', long = "workflow-id", hide = true, requires = "workflow_id")]
    pub is_workflow: bool,

    /// One run of the workflow. Default: the latest.
    #[arg(short, long)]
    pub run_id: Option<String>,

    /// An activity of the workflow, or one without a workflow.
    #[arg(short, long)]
    pub activity_id: Option<String>,

    /// A schedule.
    #[arg(short, long, conflicts_with_all = ["workflow_id", "run_id", "activity_id"])]
    pub schedule_id: Option<String>,

    /// A job queue.
    #[arg(short = 'q', long, conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id"])]
    pub job_queue: Option<String>,

    /// A job in that queue.
    #[arg(short, long, requires = "job_queue")]
    pub job_id: Option<String>,

    /// The run of a function. Its id alone does the same.
    #[arg(short, long, value_name = "RUN_ID", hide_short_help = true)]
    #[arg(conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id", "job_queue"])]
    pub function_run: Option<String>,

    /// A function as a whole.
    #[arg(long)]
    #[arg(conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id", "job_queue", "function_run"])]
    pub function_id: Option<String>,

    /// A task queue as a whole.
    #[arg(long)]
    #[arg(conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id", "job_queue", "function_run", "function_id"])]
    pub task_queue: Option<String>,

    /// All events of a name.
    #[arg(long, value_name = "NAME")]
    #[arg(conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id", "job_queue", "function_run", "function_id", "task_queue"])]
    pub event_name: Option<String>,

    /// End with the exit code 2 if it is stuck, failing or overdue.
    #[arg(long)]
    pub check: bool,

    #[command(flatten)]
    pub calling: Calling,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Find {
    /// The text to look for, in any letter case.
    #[arg(value_parser = parse_text)]
    pub text: String,

    /// Look only in ids, which is faster.
    #[arg(long)]
    pub ids: bool,

    /// Only what has exactly this id.
    #[arg(long)]
    pub exact: bool,

    /// Only these kinds, separated by commas.
    #[arg(short, long = "kind", value_name = "KIND", value_delimiter = ',')]
    pub kinds: Vec<FoundKind>,

    #[command(flatten)]
    pub limit: Limit,

    #[command(flatten)]
    pub calling: Calling,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Logs {
    /// The id of a workflow, of one of its runs, or of a function run.
    #[arg(value_parser = parse_text)]
    pub id: String,

    /// Print further lines as they come, until the run ends.
    #[arg(short, long)]
    pub follow: bool,

    /// Only the lines of the steps or activities with this name.
    #[arg(long, value_name = "NAME")]
    pub step: Option<String>,

    #[command(flatten)]
    pub calling: Calling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FoundKind {
    Workflow,
    Activity,
    Schedule,
    TaskQueue,
    Job,
    JobQueue,
    JobScheduler,
    Function,
    FunctionRun,
    Event,
    EventName,
    WorkflowType,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum BatchCommand {
    /// Show the progress of an action until it ends.
    Watch {
        /// The action's id.
        id: String,
    },
    /// Stop an action. What it has done stays done.
    Stop {
        /// The action's id.
        id: String,
    },
}
