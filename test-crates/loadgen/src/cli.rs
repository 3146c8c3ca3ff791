use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use client::ApiKey;

use crate::usage::Processes;

/// A load generator for any server of Temporal's API.
#[derive(Debug, Clone, Parser)]
#[command(name = "steadfast-loadgen", version)]
pub(crate) struct Options {
    /// Address of the server's gRPC port, or those of a cluster's nodes, separated by commas. Each poller stays with one node.
    #[arg(long, default_value = "127.0.0.1:7233", value_delimiter = ',')]
    pub(crate) target: Vec<String>,
    /// An API key, for a server with access control. It is sent in plain text.
    #[arg(long, env = "TEMPORAL_API_KEY", hide_env_values = true)]
    pub(crate) api_key: Option<ApiKey>,
    /// An existing namespace.
    #[arg(long, default_value = "default")]
    pub(crate) namespace: String,
    /// The kind of load.
    #[arg(long, value_enum)]
    pub(crate) scenario: Scenario,
    /// How many workflows (or jobs, queries, ...) are in flight at once.
    #[arg(long, default_value_t = 10)]
    pub(crate) concurrency: usize,
    /// Stop after this many workflows (query: queries; wide: rounds; floor: workflows).
    #[arg(long, conflicts_with = "seconds")]
    pub(crate) workflows: Option<u64>,
    /// Count what completes in this many seconds. The default is 10, unless --workflows is set.
    #[arg(long)]
    pub(crate) seconds: Option<f64>,
    /// Seconds of the same load that run first and are not counted.
    #[arg(long, default_value_t = 1.0)]
    pub(crate) warmup: f64,
    /// Size of one workflow: activities, signals, milliseconds of a timer. Open: number of signals;
    /// wide: pending activities; schedules: number of schedules.
    #[arg(long)]
    pub(crate) size: Option<u64>,
    /// Wide: history events of the long workflow.
    #[arg(long, default_value_t = 20_000)]
    pub(crate) events: u64,
    /// Extra bytes in each workflow's input and result.
    #[arg(long, default_value_t = 0)]
    pub(crate) payload_bytes: usize,
    /// Process id of the server. With it, the report has the server's CPU, memory and written bytes.
    #[arg(long)]
    pid: Option<u32>,
    /// Process id of the server's database. The CPU and the written bytes of this process and its children count as the server's.
    #[arg(long, requires = "pid")]
    database_pid: Option<u32>,
    /// Give workflows random ids instead of rising ones. In a large database, each then touches another page of the index.
    #[arg(long)]
    pub(crate) random_ids: bool,
    /// Number of gRPC connections.
    #[arg(long, default_value_t = 4)]
    pub(crate) connections: usize,
    /// Pollers for each kind of task. The default is the concurrency, but at least 4 and at most 64.
    #[arg(long)]
    pub(crate) pollers: Option<usize>,
    /// Use a sticky queue, as SDK workers do. Without it, every workflow task contains the full history.
    #[arg(long)]
    pub(crate) sticky: bool,
    /// Ask for the first workflow task and the activity tasks in the server's responses, instead of polling for them. A
    /// task that does not come so is an anomaly. Only for the scenarios from zero to timer.
    #[arg(long)]
    pub(crate) eager: bool,
    /// Seconds after which a workflow without a result counts as lost.
    #[arg(long, default_value_t = 60)]
    pub(crate) result_timeout: u64,
    /// Open: how the workflows wait.
    #[arg(long, value_enum, default_value_t = OpenBy::Timer)]
    pub(crate) open_by: OpenBy,
    /// Floor: the scenario whose calls are made.
    #[arg(long, value_enum, default_value_t = Scenario::One)]
    pub(crate) floor_of: Scenario,
    /// Floor: bytes that each durable call commits. A step of a workflow adds 160 to 270 bytes of history.
    #[arg(long, default_value_t = 250)]
    pub(crate) floor_bytes: usize,
    /// Floor: the database file. Its disk determines the result.
    #[arg(long)]
    pub(crate) floor_db: Option<PathBuf>,
    /// Print one JSON object instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// Workflows that complete in their first workflow task.
    Zero,
    /// Workflows with one activity.
    One,
    /// Workflows with 10 activities (`--size`), one after the other.
    Sequential,
    /// Workflows with 20 activities (`--size`) at once.
    Parallel,
    /// Workflows that complete after 10 signals (`--size`).
    Signals,
    /// Workflows that complete after 10 updates (`--size`), sent one after the other.
    Updates,
    /// Workflows with one timer of 100 ms (`--size`).
    Timer,
    /// Standalone activities: jobs without a workflow.
    Jobs,
    /// 100 schedules (`--size`) that each start a workflow every second.
    Schedules,
    /// Start workflows with no worker, then drain them.
    Backlog,
    /// Queries against open workflows.
    Query,
    /// Many open workflows, some of which get a signal.
    Open,
    /// Workflows with thousands of pending activities or events, compared with a new one.
    Wide,
    /// The CPU and memory of a server without calls.
    Idle,
    /// The same calls against a server that only commits.
    Floor,
    /// The server of `floor`, in a child process.
    #[value(hide = true)]
    FloorServer,
}

/// How an open workflow waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum OpenBy {
    /// It sleeps on a timer of a day, and also reacts to signals.
    Timer,
    /// It waits for signals only.
    Signal,
}

impl Scenario {
    /// The name on the command line and in reports.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

/// When the measured phase of a run ends.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Limit {
    Count(u64),
    Time(Duration),
}

impl Options {
    pub(crate) fn processes(&self) -> Option<Processes> {
        self.pid.map(|server| Processes { server, database: self.database_pid })
    }

    pub(crate) fn limit(&self) -> Limit {
        match (self.workflows, self.seconds) {
            (Some(count), _) => Limit::Count(count),
            (None, seconds) => Limit::Time(seconds_of(seconds.unwrap_or(10.0))),
        }
    }

    /// How long the load runs before the measurement.
    pub(crate) fn warmup(&self) -> Duration {
        seconds_of(self.warmup)
    }

    /// Number of pollers for each kind of task.
    pub(crate) fn poller_count(&self) -> usize {
        self.pollers.unwrap_or_else(|| self.concurrency.clamp(4, 64))
    }
}

/// A duration from the command line. A negative or invalid number becomes zero.
pub(crate) fn seconds_of(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}
