//! The arguments of `steadfast activity`.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::calling::{Input, parse_text};
use super::span::{parse_span, parse_span_or_zero};

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ActivityCommand {
    /// Retry an activity now, from attempt 1. A running attempt is not interrupted.
    Retry(NamedActivity),
    /// Start no more attempts of an activity.
    Pause {
        #[command(flatten)]
        named: NamedActivity,
        /// Why, for its page and the audit log.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Resume a paused activity.
    #[command(alias = "unpause")]
    Resume(NamedActivity),
    /// Change the task queue, the timeouts or the attempts of a pending activity.
    #[command(alias = "update-options")]
    Set {
        #[command(flatten)]
        named: NamedActivity,
        #[command(flatten)]
        options: NewOptions,
    },
    /// Start an activity without a workflow.
    Start(StartActivity),
}

#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct NamedActivity {
    /// The activity's id, as `workflow show` lists it.
    #[arg(value_parser = parse_text)]
    pub id: String,

    /// Its workflow, if it has one.
    #[arg(short, long, value_parser = parse_text)]
    pub workflow_id: Option<String>,

    /// One run. Default: the latest.
    #[arg(short, long, value_parser = parse_text)]
    pub run_id: Option<String>,
}

/// The flags have the names by which explanations advise a change.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct NewOptions {
    /// Move it to this task queue.
    #[arg(short, long, value_name = "QUEUE", value_parser = parse_text)]
    pub task_queue: Option<String>,

    /// The timeout of one attempt, such as 10m.
    #[arg(long, value_name = "SPAN", value_parser = parse_span)]
    pub start_to_close_timeout: Option<Duration>,

    /// The timeout of all attempts together.
    #[arg(long, value_name = "SPAN", value_parser = parse_span_or_zero)]
    pub schedule_to_close_timeout: Option<Duration>,

    /// The longest time between two heartbeats.
    #[arg(long, value_name = "SPAN", value_parser = parse_span_or_zero)]
    pub heartbeat_timeout: Option<Duration>,

    /// The most attempts; 0 means no limit.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(0..))]
    pub retry_maximum_attempts: Option<i32>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct StartActivity {
    /// The activity type, as the worker has registered it.
    #[arg(value_name = "TYPE", value_parser = parse_text)]
    pub activity_type: String,

    /// The task queue that its workers poll.
    #[arg(short, long, value_name = "QUEUE", value_parser = parse_text)]
    pub task_queue: String,

    /// The activity's id. Default: a random one.
    #[arg(long, alias = "activity-id", value_parser = parse_text)]
    pub id: Option<String>,

    /// The timeout of one attempt, such as 10m.
    #[arg(long, value_name = "SPAN", value_parser = parse_span)]
    pub start_to_close_timeout: Duration,

    #[command(flatten)]
    pub input: Input,
}
