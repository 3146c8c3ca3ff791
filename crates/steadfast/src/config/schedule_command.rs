//! The arguments of `steadfast schedule`.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand, ValueEnum};
use proto::GRACE_PERIODS;
use proto::steadfast::api::v1::RecurringKind;

use super::calling::{Limit, parse_text};
use super::error::ValueError;
use super::span::parse_span;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ScheduleCommand {
    /// List all that recurs, with what is failing or overdue first.
    List(ListRecurring),
    /// List the crontabs, with their hosts, users, paths, runners and errors.
    Crontabs,
    /// Show its state, its next times and its last runs.
    #[command(alias = "describe")]
    Show {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        limit: Limit,
    },
    /// Start a run now. The due times stay.
    #[command(alias = "trigger")]
    Run {
        #[command(flatten)]
        named: Named,
        /// Wait for its end. The exit code is 2 unless it has succeeded.
        #[arg(long)]
        wait: bool,
    },
    /// Start no more runs. It no longer counts as failing or overdue.
    Pause {
        #[command(flatten)]
        named: Named,
        /// Why, for its page and the audit log.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// End a pause.
    #[command(alias = "unpause")]
    Resume(Named),
    /// Print the log of a run that is a job, such as the output of a crontab's command.
    #[command(alias = "log")]
    Logs {
        #[command(flatten)]
        named: Named,
        /// The id of a run, as `show` lists it. Default: the latest.
        #[arg(long, value_parser = parse_text)]
        run: Option<String>,
        /// Go on printing until the run ends.
        #[arg(short, long)]
        follow: bool,
    },
    /// Set the grace period, or what a schedule does when the clocks change.
    Set {
        #[command(flatten)]
        named: Named,
        /// How long a success may take after a due time, such as 2h. `default` is until the next due time.
        #[arg(long, value_name = "SPAN", value_parser = parse_grace)]
        #[arg(required_unless_present = "clock_changes")]
        grace: Option<Grace>,
        /// Whether a daily run happens once on such a day, or follows the clock as on Temporal.
        #[arg(long, value_name = "RULE")]
        clock_changes: Option<ClockRule>,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ListRecurring {
    /// Only what is failing or overdue.
    #[arg(long)]
    pub problems: bool,

    /// With -o json, also list what was removed in the last 14 days. The table always has it.
    #[arg(long)]
    pub removed: bool,

    /// A part of the id.
    #[arg(long, aliases = ["id", "text"], value_name = "TEXT", value_parser = parse_text)]
    pub search: Option<String>,

    /// Only this kind.
    #[arg(short, long, value_parser = kinds())]
    pub kind: Option<RecurringKind>,

    #[command(flatten)]
    pub limit: Limit,
}

#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct Named {
    /// The id of a schedule, a cron workflow, a job scheduler or a cron function.
    #[arg(value_parser = parse_text)]
    pub id: String,

    /// Its kind, if several have this id.
    #[arg(short, long, value_parser = kinds())]
    pub kind: Option<RecurringKind>,

    /// The queue of a job scheduler, if several have this id.
    #[arg(short, long, alias = "job-queue", value_parser = parse_text)]
    pub queue: Option<String>,
}

/// `None` is the default.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Grace(pub Option<Duration>);

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum ClockRule {
    Once,
    Follow,
}

fn kinds() -> impl TypedValueParser<Value = RecurringKind> {
    let names = PossibleValuesParser::new(RecurringKind::ALL.map(RecurringKind::name));
    names.map(|name: String| RecurringKind::named(&name).unwrap_or_default())
}

fn parse_grace(text: &str) -> Result<Grace, ValueError> {
    if text == "default" {
        return Ok(Grace(None));
    }
    // The server checks this too, but only after `--clock-changes` has taken effect.
    let span = parse_span(text)?;
    match GRACE_PERIODS.contains(&span) {
        true => Ok(Grace(Some(span))),
        false => Err(ValueError::Grace),
    }
}
