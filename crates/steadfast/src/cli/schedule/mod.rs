//! `steadfast schedule`, for all four kinds of recurring work.
//!
//! [`find`] finds what an id means. [`show`] and [`logs`] print it, and [`change`] changes it.
//! [`runners`] finds out who is missing. [`crontabs`] lists those.

mod change;
mod crontabs;
mod find;
mod logs;
mod runners;
mod show;

use std::process::ExitCode;
use std::time::Duration;

use self::find::key_of;
pub(super) use self::find::{is_removed, lines_named};
use super::context::Context;
use super::error::Result;
use crate::config::schedule_command::ScheduleCommand;

/// How often a command that waits asks the server.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn schedule(context: &Context<'_>, asked: &ScheduleCommand) -> Result<ExitCode> {
    match asked {
        ScheduleCommand::List(asked) => show::list(context, asked).await?,
        ScheduleCommand::Crontabs => crontabs::list(context).await?,
        ScheduleCommand::Show { named, limit } => {
            show::show(context, &key_of(context, named).await?, *limit).await?;
        }
        ScheduleCommand::Run { named, wait } => {
            return change::run(context, &key_of(context, named).await?, *wait).await;
        }
        ScheduleCommand::Pause { named, reason } => {
            let reason = reason.clone().unwrap_or_default();
            change::pause(context, &key_of(context, named).await?, reason).await?;
        }
        ScheduleCommand::Resume(named) => {
            change::resume(context, &key_of(context, named).await?).await?
        }
        ScheduleCommand::Logs { named, run, follow } => {
            logs::logs(context, &key_of(context, named).await?, run.as_deref(), *follow).await?;
        }
        ScheduleCommand::Set { named, grace, clock_changes } => {
            change::set(context, &key_of(context, named).await?, *grace, *clock_changes).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
