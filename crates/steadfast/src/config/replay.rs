//! The flags of `steadfast replay` (docs/reference/replay.md).

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use super::calling::Calling;
use super::span::parse_span;

#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct ReplayCommand {
    /// Words before `--`. They are refused with an example.
    #[arg(hide = true)]
    pub misplaced: Vec<OsString>,

    /// The command that starts the worker with the new code.
    #[arg(last = true, value_name = "COMMAND")]
    pub worker: Vec<OsString>,

    /// Wait on this port of loopback for a worker that is started in another way. Default: any free port.
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "0")]
    #[arg(value_parser = parse_listen)]
    pub listen: Option<SocketAddr>,

    /// Replay only a few runs of each path. This is faster, but a run outside the sample may break.
    #[arg(long, conflicts_with_all = ["all", "from"])]
    pub sample: bool,

    /// Deprecated: each run is replayed by default.
    #[arg(long, hide_short_help = true)]
    pub all: bool,

    /// Only the runs that match this list filter.
    #[arg(short, long, value_name = "FILTER", conflicts_with = "from")]
    pub query: Option<String>,

    /// Also replay closed runs, which cover later steps.
    #[arg(long, conflicts_with = "from")]
    pub closed: bool,

    /// Only this task queue, which the worker must poll. Repeatable.
    #[arg(short, long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub task_queue: Vec<String>,

    /// Write one history for each path into this folder. It needs no worker.
    #[arg(long, value_name = "FOLDER")]
    pub save: Option<PathBuf>,

    /// Replay these files, or those in these folders. It needs no server.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub from: Vec<PathBuf>,

    /// How long the worker may take to start and to answer, and how long the server may be away during the check.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_span)]
    pub timeout: Duration,

    /// Copy the worker's output to the standard error.
    #[arg(long, hide_short_help = true)]
    pub show_worker_output: bool,

    /// Check fully also if the worker cannot be kept from running local activities. The report says when this is needed.
    #[arg(long, hide_short_help = true)]
    pub allow_local_activities: bool,

    /// Pass also if the new code does not take the signals of this name. Repeatable.
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    pub allow_lost_signal: Vec<String>,

    #[command(flatten)]
    pub calling: Calling,
}

fn parse_listen(text: &str) -> Result<SocketAddr, &'static str> {
    let text = text.trim().trim_start_matches("localhost").trim_start_matches(':');
    let with_port = text.parse().map(|port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let address = with_port
        .or_else(|_| text.parse())
        .map_err(|_| "write a port, such as 7234, or 127.0.0.1:7234")?;
    if !address.ip().is_loopback() {
        return Err(
            "the stand-in hands out histories without a key, so it listens only on loopback",
        );
    }
    Ok(address)
}
