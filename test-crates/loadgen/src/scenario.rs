//! One file for each kind of load.

mod backlog;
mod closed_loop;
mod floor;
mod idle;
mod jobs;
mod open;
mod query;
mod schedules;
mod wide;
mod workflows;

use std::time::Duration;

use tokio::sync::watch;

use closed_loop::closed_loop;
pub(crate) use closed_loop::measure;

use crate::cli::{Options, Scenario};
use crate::context::Context;
use crate::error::Error;
use crate::report::Report;
use crate::script::Script;

/// Runs the scenario in the options. The server of the floor has no report.
pub(crate) async fn run(options: Options) -> Result<Option<Report>, Error> {
    if options.eager && script_of(options.scenario, options.size).is_none() {
        return Err(Error::Unusable(format!("{} has no --eager", options.scenario.name())));
    }
    match options.scenario {
        Scenario::FloorServer => return floor::serve(&options).await.map(|()| None),
        Scenario::Floor => return floor::run(&options).await.map(Some),
        Scenario::Idle => return idle::run(&options).await.map(Some),
        _ => {}
    }
    let context = Context::connect(options).await?;
    let scenario = context.options.scenario;
    let phases = match scenario {
        Scenario::Backlog => backlog::run(&context).await?,
        Scenario::Query => query::run(&context).await?,
        Scenario::Jobs => jobs::run(&context).await?,
        Scenario::Schedules => schedules::run(&context).await?,
        Scenario::Open => open::run(&context).await?,
        Scenario::Wide => wide::run(&context).await?,
        _ => match script_of(scenario, context.options.size) {
            Some(script) => workflows::run(&context, script).await?,
            None => return Err(Error::Unusable(format!("{} is not a load", scenario.name()))),
        },
    };
    Ok(Some(context.report(phases)))
}

/// The script of the workflows in a closed-loop scenario.
pub(crate) fn script_of(scenario: Scenario, size: Option<u64>) -> Option<Script> {
    match scenario {
        Scenario::Zero => Some(Script::Sequential { activities: 0 }),
        Scenario::One => Some(Script::Sequential { activities: 1 }),
        Scenario::Sequential => Some(Script::Sequential { activities: size.unwrap_or(10) }),
        Scenario::Parallel => Some(Script::Parallel { activities: size.unwrap_or(20) }),
        Scenario::Signals => Some(Script::Signals { signals: size.unwrap_or(10) }),
        Scenario::Updates => Some(Script::Updates { updates: size.unwrap_or(10) }),
        Scenario::Timer => Some(Script::Timer { millis: size.unwrap_or(100) }),
        _ => None,
    }
}

/// Waits until a counter has reached `goal`. Fails if the counter does not change for `timeout`.
async fn reach(
    counter: &watch::Sender<u64>,
    goal: u64,
    timeout: Duration,
    what: &str,
) -> Result<(), Error> {
    let mut counter = counter.subscribe();
    let timed_out = |_| Error::Timeout { what: what.to_owned(), waited: timeout };
    while *counter.borrow_and_update() < goal {
        let changed = tokio::time::timeout(timeout, counter.changed()).await.map_err(timed_out)?;
        changed.map_err(|_| Error::Unusable(format!("the worker has stopped before {what}")))?;
    }
    Ok(())
}
