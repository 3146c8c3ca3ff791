//! The flags that the commands for workflows, jobs, events and functions share (docs/guides/command-line.md).

use std::path::PathBuf;

use clap::Args;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::{Remote, TextOrJson};

pub(super) const FILTER: &str = "Filter";
pub(super) const MANY: &str = "Acting on many";

/// Which namespace a command is about, and how it answers.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct Calling {
    /// The namespace. STEADFAST_NAMESPACE sets it, too.
    #[arg(short, long, global = true, env = "TEMPORAL_NAMESPACE", default_value = "default")]
    pub namespace: String,

    /// How to print the answer.
    #[arg(short, long, global = true, value_enum, default_value = "text")]
    pub output: TextOrJson,

    #[command(flatten)]
    pub remote: Remote,
}

/// Selects jobs or function runs. All parts must match.
#[derive(Debug, Clone, Default, PartialEq, Args)]
#[group(skip)]
pub(crate) struct Filter {
    /// The name of a job, or of the event that has started a run.
    #[arg(long, help_heading = FILTER, value_parser = parse_text)]
    pub name: Option<String>,

    /// A part of the error, in any letter case.
    #[arg(long, help_heading = FILTER, value_name = "TEXT", value_parser = parse_text)]
    pub error: Option<String>,

    /// Only the group of `status` and the overview whose error is --error, and no error that has it as a part.
    #[arg(long, help_heading = FILTER)]
    pub exact: bool,

    /// A part of the id, the name, the error or the data.
    #[arg(long, alias = "search", help_heading = FILTER, value_parser = parse_text)]
    pub text: Option<String>,

    /// A part of the id.
    #[arg(long, help_heading = FILTER, value_name = "TEXT", value_parser = parse_text)]
    pub id: Option<String>,

    /// From this time on, such as 2h, yesterday or 2026-03-17. The end counts, or else the creation.
    #[arg(long, alias = "since", help_heading = FILTER, value_name = "TIME")]
    #[arg(allow_hyphen_values = true, value_parser = parse_time)]
    pub after: Option<Timestamp>,

    /// Up to this time. `--older-than` is another name for it.
    #[arg(long, aliases = ["until", "older-than"], help_heading = FILTER, value_name = "TIME")]
    #[arg(allow_hyphen_values = true, value_parser = parse_time)]
    pub before: Option<Timestamp>,
}

/// How an action on many jobs or runs goes ahead.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct Many {
    /// Show the count and a sample, and change nothing.
    #[arg(long, help_heading = MANY)]
    pub dry_run: bool,

    /// Do not ask. Without a terminal, an action on all that match needs this.
    #[arg(short, long, help_heading = MANY)]
    pub yes: bool,

    /// End when the action has begun. The server goes on with it.
    #[arg(long, help_heading = MANY, hide_short_help = true)]
    pub no_wait: bool,

    /// Why, for the audit log.
    #[arg(long, help_heading = MANY, value_name = "TEXT", hide_short_help = true)]
    pub reason: Option<String>,
}

#[derive(Debug, Clone, Copy, Args)]
#[group(skip)]
pub(crate) struct Limit {
    /// The most to print; 0 means all. Default: 50 as text, and all as JSON.
    #[arg(long, value_name = "COUNT")]
    pub limit: Option<usize>,
}

/// Where the data of a job or an event is.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct Data {
    /// The data as JSON, or - for the standard input. Default: {}.
    #[arg(allow_negative_numbers = true)]
    pub data: Option<String>,

    /// A file with the data, or - for the standard input.
    #[arg(short = 'f', long = "file", value_name = "FILE", conflicts_with = "data")]
    pub data_file: Option<PathBuf>,
}

/// The arguments of a workflow, an activity, a signal or a query.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct Input {
    /// An argument as JSON, or - for the standard input. Repeat it for more arguments.
    #[arg(short = 'i', long = "input", value_name = "JSON", allow_negative_numbers = true)]
    pub values: Vec<String>,

    /// A file with an argument, or - for the standard input. Repeatable.
    #[arg(short = 'f', long = "file", alias = "input-file", value_name = "FILE")]
    #[arg(conflicts_with = "values")]
    pub input_files: Vec<PathBuf>,
}

/// An empty variable of a script must not turn a filter into "all".
pub(super) fn parse_text(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() { Err("it is empty") } else { Ok(text.to_owned()) }
}

pub(super) fn parse_time(text: &str) -> Result<Timestamp, text::typed::Mistake> {
    text::typed::moment(text, Timestamp::now(), &TimeZone::system())
}
