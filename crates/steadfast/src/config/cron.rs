//! The flags of `steadfast cron`, and those that run a crontab in a server (docs/migrate/from-cron.md).

use std::path::PathBuf;

use clap::Args;
use crontab::{Mode, Source, parse_name};
use jiff::Timestamp;

use super::calling::{Calling, parse_time};
use super::{FlagError, LogFormat, log_level};

const HEADING: &str = "Crontab";

#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct CronCommand {
    /// The crontab. It is read again when it changes.
    #[arg(value_name = "FILE")]
    crontab: PathBuf,

    /// Behave as cron does: the crontab belongs to this host, user and path, runs may overlap, and none catches up.
    #[arg(long)]
    classic: bool,

    /// Print each line in words with its next times, and run nothing. It needs no server.
    #[arg(long)]
    pub check: bool,

    /// A user follows the times of each line, as in /etc/cron.d.
    #[arg(long)]
    system: bool,

    /// The crontab's name: copies of a file with the same name share their runs.
    #[arg(long, value_parser = parse_name)]
    name: Option<String>,

    /// Delete the crontab's schedules with their history, and end.
    #[arg(long, conflicts_with = "check")]
    pub retire: bool,

    /// For --check: the times after this one. Default: now.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    pub from: Option<Timestamp>,

    /// For --check: how many times of each line. Default: 3.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(..=2_000_000))]
    pub times: Option<u32>,

    /// What to log: debug, info, warn, error or never.
    #[arg(long, default_value = "info", value_parser = log_level::parse, hide_short_help = true)]
    pub log_level: String,

    /// How log lines look.
    #[arg(long, value_enum, default_value = "text", hide_short_help = true)]
    pub log_format: LogFormat,

    #[command(flatten)]
    pub calling: Calling,
}

impl CronCommand {
    pub(crate) fn source(&self) -> Source {
        let mode = Mode { has_users: self.system, is_classic: self.classic, is_in_server: false };
        Source { path: self.crontab.clone(), mode, name: self.name.clone() }
    }
}

#[derive(Debug, Clone, Default, Args)]
#[group(skip)]
pub(crate) struct CronFlags {
    /// Also run the commands of this crontab. Its schedules are in the namespace `default`.
    #[arg(long, env = "STEADFAST_CRON", value_name = "FILE", help_heading = HEADING)]
    cron: Vec<PathBuf>,

    /// Behave as cron does: the crontab belongs to this host, user and path, runs may overlap, and none catches up.
    #[arg(long, env = "STEADFAST_CRON_CLASSIC", help_heading = HEADING)]
    cron_classic: bool,

    /// A user follows the times of each line of the crontab, as in /etc/cron.d.
    #[arg(long, env = "STEADFAST_CRON_SYSTEM", help_heading = HEADING)]
    cron_system: bool,

    /// The crontab's name: copies of a file with the same name share their runs.
    #[arg(long, env = "STEADFAST_CRON_NAME", value_name = "NAME", help_heading = HEADING)]
    #[arg(value_parser = parse_name, requires = "cron")]
    cron_name: Option<String>,
}

impl CronFlags {
    pub(crate) fn is_set(&self) -> bool {
        !self.cron.is_empty()
    }

    /// # Errors
    /// If there are several files. The last one must not win in silence, as it does for other flags.
    pub(crate) fn source(&self) -> Result<Option<Source>, FlagError> {
        if self.cron.len() > 1 {
            let rule = "takes one file; run `steadfast cron FILE` for each further one";
            return Err(FlagError::form("--cron", rule));
        }
        let mode =
            Mode { has_users: self.cron_system, is_classic: self.cron_classic, is_in_server: true };
        Ok(self.cron.first().map(|path| Source {
            path: path.clone(),
            mode,
            name: self.cron_name.clone(),
        }))
    }
}
