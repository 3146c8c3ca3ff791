//! `steadfast job`.
//!
//! [`calls`] sends the operations. [`queues`] and [`jobs`] show things, and [`change`] changes them.

mod calls;
mod change;
mod jobs;
mod queues;

use std::process::ExitCode;

use proto::steadfast::api::v1::BulkAction;
use proto::steadfast::api::v1::bulk_action::Verb;

pub(super) use self::calls::state_of_job;
use super::context::Context;
use super::error::Result;
use crate::config::job_command::{JobCommand, State};

pub(super) async fn job(context: &Context<'_>, asked: &JobCommand) -> Result<ExitCode> {
    let action = |verb: Verb| BulkAction { verb: verb.into(), ..BulkAction::default() };
    match asked {
        JobCommand::Queues => queues::queues(context).await?,
        JobCommand::List(list) => jobs::list(context, list).await?,
        JobCommand::Show { queue, id } => jobs::show(context, queue, id).await?,
        JobCommand::Add(add) => change::add(context, add).await?,
        JobCommand::Retry { chosen, start_over } => {
            let action = BulkAction { start_over: *start_over, ..action(Verb::Retry) };
            return change::chosen(context, action, chosen).await;
        }
        JobCommand::Promote(chosen) => {
            return change::chosen(context, action(Verb::Promote), chosen).await;
        }
        JobCommand::Terminate { queue, id } => change::terminate(context, queue, id).await?,
        JobCommand::Remove(chosen) => {
            return change::chosen(context, action(Verb::Remove), chosen).await;
        }
        JobCommand::Clean { jobs, states } => {
            return change::matching(context, action(Verb::Remove), jobs, states, &[]).await;
        }
        JobCommand::Drain { jobs, delayed } => {
            let states: &[_] =
                if *delayed { &[State::Waiting, State::Delayed] } else { &[State::Waiting] };
            return change::matching(context, action(Verb::Remove), jobs, states, &[]).await;
        }
        JobCommand::Set { queue, timeout } => change::set_timeout(context, queue, *timeout).await?,
        JobCommand::Pause(it) => change::set_paused(context, &it.queue, true).await?,
        JobCommand::Resume(it) => change::set_paused(context, &it.queue, false).await?,
        JobCommand::Groups(it) => queues::groups(context, &it.queue).await?,
        JobCommand::Schedulers(it) => queues::schedulers(context, it.queue.as_deref()).await?,
        JobCommand::Workers(it) => queues::workers(context, it.queue.as_deref()).await?,
    }
    Ok(ExitCode::SUCCESS)
}
