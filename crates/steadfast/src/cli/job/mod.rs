//! `steadfast job`.
//!
//! [`calls`] sends the operations. [`queues`] and [`jobs`] show things, and [`change`] changes them.

mod calls;
mod change;
mod jobs;
mod queues;

use std::process::ExitCode;

use proto::steadfast::api::v1::bulk_action::Verb;

pub(super) use self::calls::state_of_job;
use super::error::Result;
use super::session::Session;
use crate::config::job_command::{JobCommand, State};

pub(super) async fn job(session: &Session<'_>, asked: &JobCommand) -> Result<ExitCode> {
    match asked {
        JobCommand::Queues => queues::queues(session).await?,
        JobCommand::List(list) => jobs::list(session, list).await?,
        JobCommand::Show { queue, id } => jobs::show(session, queue, id).await?,
        JobCommand::Add(add) => change::add(session, add).await?,
        JobCommand::Retry(chosen) => return change::chosen(session, Verb::Retry, chosen).await,
        JobCommand::Promote(chosen) => return change::chosen(session, Verb::Promote, chosen).await,
        JobCommand::Terminate { queue, id } => change::terminate(session, queue, id).await?,
        JobCommand::Remove(chosen) => return change::chosen(session, Verb::Remove, chosen).await,
        JobCommand::Clean { jobs, states } => {
            return change::matching(session, Verb::Remove, jobs, states, &[]).await;
        }
        JobCommand::Drain { jobs, delayed } => {
            let states: &[_] =
                if *delayed { &[State::Waiting, State::Delayed] } else { &[State::Waiting] };
            return change::matching(session, Verb::Remove, jobs, states, &[]).await;
        }
        JobCommand::Pause(it) => change::set_paused(session, &it.queue, true).await?,
        JobCommand::Resume(it) => change::set_paused(session, &it.queue, false).await?,
        JobCommand::Groups(it) => queues::groups(session, &it.queue).await?,
        JobCommand::Schedulers(it) => queues::schedulers(session, it.queue.as_deref()).await?,
        JobCommand::Workers(it) => queues::workers(session, it.queue.as_deref()).await?,
    }
    Ok(ExitCode::SUCCESS)
}
