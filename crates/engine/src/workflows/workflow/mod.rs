//! The workflow machine: a run, its journal, and what may happen to it.
//!
//! [`handle`] is for a run that exists, [`start()`] for one that may not exist yet. Behind them is one file per verb:
//! `client/` (what clients ask), `worker/` (what workers report), `command/` (what a completed workflow task decides),
//! `timer/` (what happens with time), `message/` (what other executions say) and `nexus/` (Nexus operations and
//! callbacks). They record through `step.rs`; `state/apply.rs` folds what they record. Nothing here waits, reads a
//! clock or draws a random number.

mod activity_token;
pub(crate) mod attempts;
mod cancel_event;
mod canceled_action;
mod cause;
pub(crate) mod chain;
mod client;
mod close;
pub(crate) mod command;
mod cron;
mod describe;
mod end;
mod execution_state;
pub mod held_task;
pub mod import;
mod index_row;
pub mod input;
mod job;
mod lost_commits;
mod message;
pub(crate) mod nexus;
mod observe;
mod open;
mod outbox;
pub(crate) mod priority;
pub mod query;
pub mod record;
mod recover;
mod snapshot;
mod started_task;
pub mod state;
mod step;
pub(crate) mod stub;
mod taken_requests;
mod time_skipping;
mod timer;
pub mod transition;
mod unstored;
pub mod update;
pub mod versioning;
mod withdraw;
mod worker;
mod worker_commands;

#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::Env;
use crate::machine::JournalError;
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
pub(crate) use cause::{Cause, helps_to_wait, task_problem};
pub use client::reset::{HAS_LATER_RUN, ResetInput, ResetOutcome, reset};
pub(crate) use client::reset::{called_endpoints, missing_inputs, taken_over, takes_signals};
pub use client::start::{StartInput, StartOutcome, StartReply, start};
pub use cron::listing::CronListing;
pub use describe::describe;
pub use index_row::row;
pub use input::{Input, UpdateWorkflow};
pub(crate) use lost_commits::note_lost_commits;
pub use record::Record;
pub use recover::{ready, server_came_back};
use snapshot::decode_snapshot;
pub use snapshot::{lean_snapshot, snapshot};
pub use state::{State, successor_run_id};
use step::Step;
pub use time_skipping::{FastForwardPoll, poll_fast_forward};
pub use transition::Transition;
pub use unstored::{Unstored, unstored_events};
pub(crate) use update::update_stage_in_chain;
pub use update::{cut_off, told_outcome, update_stage};

/// One step of a run. The state changes only when this succeeds.
///
/// # Errors
/// When a rule rejects the input. The state is then unchanged.
pub fn handle(
    state: &mut State,
    input: Input,
    now: &mut Now,
    env: Env<'_>,
) -> Result<Transition, Rejection> {
    let mut step = Step::begin(state, now, env);
    let reply = match input {
        Input::Signal(request) => client::signal::signal(&mut step, *request),
        Input::RequestCancel(request) => client::request_cancel::request_cancel(&mut step, request),
        Input::Terminate(request) => client::terminate::terminate(&mut step, *request),
        Input::Delete => client::delete::delete(&mut step),
        Input::Update(update) => client::update::update(&mut step, *update),
        Input::ResetStickyTaskQueue => client::reset_sticky::reset_sticky(&mut step),
        Input::ShardCloses => Ok(held_task::record_worker(&mut step)),
        Input::StartWorkflowTask(claim) => worker::workflow_task_started::start(&mut step, &claim),
        Input::WorkflowTaskCompleted(completed) => {
            worker::workflow_task_completed::complete(&mut step, *completed)
        }
        Input::WorkflowTaskFailed(token, request) => {
            worker::workflow_task_failed::fail(&mut step, &token, *request)
        }
        Input::StartActivityTask(claim) => worker::activity_task_started::start(&mut step, &claim),
        Input::ActivityTaskHeartbeat(target, details, identity) => {
            worker::activity_task_heartbeat::heartbeat(&mut step, &target, details, identity)
        }
        Input::ActivityTaskCompleted(target, completed) => {
            worker::activity_task_completed::complete(&mut step, &target, *completed)
        }
        Input::ActivityTaskFailed(target, failed) => {
            worker::activity_task_failed::fail(&mut step, &target, *failed)
        }
        Input::ActivityTaskCanceled(target, details, identity) => {
            worker::activity_task_canceled::cancel(&mut step, &target, details, identity)
        }
        Input::Reset(mark) => client::reset::mark(&mut step, mark),
        Input::UpdateWorkflowOptions(request) => {
            client::update_workflow_options::update(&mut step, *request)
        }
        Input::PauseWorkflow(request) => client::pause_workflow::pause(&mut step, *request),
        Input::UnpauseWorkflow(request) => client::unpause_workflow::unpause(&mut step, *request),
        Input::ChangeCron(request) => client::change_cron::change(&mut step, *request),
        Input::PauseActivity(request) => client::pause_activity::pause(&mut step, *request),
        Input::UnpauseActivity(request) => client::unpause_activity::unpause(&mut step, *request),
        Input::ResetActivity(request) => client::reset_activity::reset(&mut step, *request),
        Input::RetryActivity(request) => client::reset_activity::retry(&mut step, &request),
        Input::UpdateActivityOptions(request) => {
            client::update_activity_options::update(&mut step, *request)
        }
        Input::NexusStartAnswered(id, attempt, answer) => {
            nexus::start_answered(&mut step, id, attempt, *answer)
        }
        Input::NexusCancelAnswered(id, attempt, answer) => {
            nexus::cancel_answered(&mut step, id, attempt, *answer)
        }
        Input::NexusOperationCompleted(completion) => nexus::completed(&mut step, *completion),
        Input::CallbackAnswered(index, attempt, answer) => {
            nexus::callback_answered(&mut step, index, attempt, answer)
        }
        Input::Deadline => timer::fire(&mut step),
        Input::Message(received) => message::received(&mut step, received),
        Input::MessageAnswered(seq, answer) => message::answered(&mut step, seq, answer),
    };
    step.end(reply)
}

/// Loads a run from its journal, starting from a snapshot if there is one.
///
/// # Errors
/// When the journal is damaged, or the snapshot is of another version: then the caller loads without it.
pub fn load(
    workflow_id: Arc<str>,
    run_id: Uuid,
    snapshot: Option<Bytes>,
    records: impl IntoIterator<Item = Bytes>,
) -> Result<State, JournalError> {
    let from = match snapshot {
        Some(bytes) => Some(
            decode_snapshot(workflow_id.clone(), run_id, &bytes)
                .ok_or(JournalError::Snapshot { run_id })?,
        ),
        None => None,
    };
    state::journal::fold(workflow_id, run_id, from, records)
}
