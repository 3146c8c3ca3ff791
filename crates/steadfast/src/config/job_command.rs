//! The arguments of `steadfast job`.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};

use super::calling::{Data, Filter, Limit, Many, parse_text};
use super::span::parse_span_or_zero;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum JobCommand {
    /// List the queues, with the counts of their jobs.
    Queues,
    /// List or search jobs, the newest first.
    #[command(
        visible_alias = "search",
        after_help = "\
Examples:
  steadfast job list emails --state failed --after yesterday
  steadfast job search --text ada@example.com     in all queues"
    )]
    List(ListJobs),
    /// Show a job with its data, result, error and log.
    Show {
        /// The job's queue.
        queue: String,
        /// The job's id.
        id: String,
    },
    /// Add a job.
    #[command(after_help = "\
Examples:
  steadfast job add emails welcome '{\"to\": \"ada@example.com\"}' --attempts 3
  steadfast job add reports monthly -f report.json --delay '10 min'")]
    Add(AddJob),
    /// Let failed jobs run again. They keep the results of their finished steps.
    #[command(after_help = "\
Examples:
  steadfast job retry emails 7 8
  steadfast job retry emails --error timeout --after yesterday --dry-run")]
    Retry {
        #[command(flatten)]
        chosen: ChosenJobs,

        /// Run the finished steps again, too, with new idempotency keys.
        #[arg(long)]
        start_over: bool,
    },
    /// Let delayed jobs run now.
    Promote(ChosenJobs),
    /// Fail an active job for good. Its worker loses the lock.
    Terminate {
        /// The job's queue.
        queue: String,
        /// The job's id.
        id: String,
    },
    /// Remove jobs, by their ids or by --state.
    ///
    /// Jobs that you name without a filter, a state or a reason go with their descendants. Otherwise their children stay.
    Remove(ChosenJobs),
    /// Remove jobs that have ended, or those of the states that you name.
    #[command(after_help = "\
Examples:
  steadfast job clean emails --older-than 7d --state completed,failed --yes")]
    Clean {
        #[command(flatten)]
        jobs: MatchingJobs,
        /// The states of the jobs, separated by commas.
        #[arg(short, long = "state", value_name = "STATE", value_delimiter = ',')]
        #[arg(default_value = "completed")]
        states: Vec<State>,
    },
    /// Remove the jobs that wait.
    Drain {
        #[command(flatten)]
        jobs: MatchingJobs,
        /// Also remove the delayed jobs.
        #[arg(long)]
        delayed: bool,
    },
    /// Change the settings of a queue.
    #[command(after_help = "\
Examples:
  steadfast job set emails --timeout 10m")]
    Set {
        /// The queue.
        #[arg(value_parser = parse_text)]
        queue: String,
        /// An attempt fails after this time, and its worker loses the lock. 0 is no limit.
        #[arg(long, value_name = "SPAN", value_parser = parse_span_or_zero)]
        timeout: Duration,
    },
    /// Pause a queue. Active jobs go on, and no other job begins.
    Pause(Queue),
    /// Resume a paused queue.
    Resume(Queue),
    /// List the groups of a queue, with their limits.
    Groups(Queue),
    /// List the schedulers, with their next times.
    Schedulers(AnyQueue),
    /// List the workers that are connected.
    Workers(AnyQueue),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct Queue {
    /// The queue.
    pub queue: String,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct AnyQueue {
    /// The queue. Default: all.
    pub queue: Option<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ListJobs {
    /// The queue. Default: all.
    pub queue: Option<String>,

    /// The same as --text.
    #[arg(value_name = "TEXT", conflicts_with = "text", value_parser = parse_text)]
    pub sought: Option<String>,

    /// Only these states, separated by commas.
    #[arg(short, long = "state", alias = "status", value_name = "STATE", value_delimiter = ',')]
    pub states: Vec<State>,

    #[command(flatten)]
    pub filter: Filter,

    #[command(flatten)]
    pub limit: Limit,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct AddJob {
    /// The queue. The first job creates it.
    #[arg(value_parser = parse_text)]
    pub queue: String,

    /// The job's name.
    #[arg(value_parser = parse_text)]
    pub name: String,

    #[command(flatten)]
    pub data: Data,

    /// The job's id. If a job has it, nothing is added.
    #[arg(long, value_parser = parse_text)]
    pub id: Option<String>,

    /// How long it waits before it may run, such as 10m.
    #[arg(long, value_name = "SPAN", value_parser = text::typed::span)]
    pub delay: Option<Duration>,

    /// How often it may be tried.
    #[arg(long, value_name = "COUNT", default_value_t = 1)]
    pub attempts: u32,

    /// The pause before the second attempt. Each further one is twice as long.
    #[arg(long, value_name = "SPAN", value_parser = text::typed::span)]
    pub backoff: Option<Duration>,

    /// Its priority, where 1 is the first. Jobs without one go before all others.
    #[arg(long, value_name = "NUMBER")]
    pub priority: Option<u32>,

    /// Its group.
    #[arg(long, value_parser = parse_text)]
    pub group: Option<String>,
}

/// All jobs of a queue that match a filter.
#[derive(Debug, Clone, Args)]
pub(crate) struct MatchingJobs {
    /// The queue.
    pub queue: String,

    #[command(flatten)]
    pub filter: Filter,

    #[command(flatten)]
    pub many: Many,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ChosenJobs {
    #[command(flatten)]
    pub jobs: MatchingJobs,

    /// The ids of the jobs. Default: all that match.
    #[arg(value_name = "ID", value_parser = parse_text)]
    pub ids: Vec<String>,

    /// The states of the jobs, separated by commas. Default: failed for retry, delayed for promote.
    #[arg(short, long = "state", alias = "status", value_name = "STATE", value_delimiter = ',')]
    pub states: Vec<State>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum State {
    /// With or without a priority.
    #[value(alias = "wait")]
    Waiting,
    Prioritized,
    Delayed,
    WaitingChildren,
    Active,
    Completed,
    Failed,
}
