//! Messages from workflows: answers to the schedule's messages, and the ends of its actions.

use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;

use super::advance;
use super::record::{ChangeKind, Closed, Paused, Refused, Started};
use super::step::Step;
use crate::machine::failure::server_failure;
use crate::machine::{ActionClosed, ExecutionState, MessageAnswer};

/// How many bytes of a failure's message the notes of a pause quote.
const QUOTED_MAX: usize = 800;

pub(super) fn answered(step: &mut Step<'_>, seq: u64, answer: MessageAnswer) {
    let mut outbox = step.state.core.outbox.iter();
    // A repeated answer finds no message.
    let Some(queued) = outbox.find(|queued| queued.seq == seq).cloned() else {
        return;
    };
    step.change(ChangeKind::Acknowledged(seq));
    if queued.stop.is_none() {
        match answer {
            MessageAnswer::Started(run_id) => started(step, queued.number, run_id),
            MessageAnswer::AlreadyExists(()) => refused(step, queued.number, true),
            // It counts as a failed action, so that people hear of it.
            MessageAnswer::JobRefused(why) => {
                let task_queue = step.state.action().and_then(|action| action.task_queue.clone());
                let failed = ActionClosed {
                    number: queued.number,
                    first_execution_run_id: task_queue.unwrap_or_default().name,
                    status: Status::Failed.into(),
                    result: None,
                    failure: Some(server_failure(&why, true)),
                };
                closed(step, failed);
            }
            _ => refused(step, queued.number, false),
        }
    }
    advance::advance(step);
}

fn started(step: &mut Step<'_>, number: u64, run_id: String) {
    let mut requested = step.state.core.requested.iter();
    // `closed` also calls this, usually after the answer to the start.
    let Some(requested) = requested.find(|requested| requested.start.number == number) else {
        return;
    };
    let workflow_id = requested.workflow_id.clone();
    step.change(ChangeKind::Started(Started { number, run_id, workflow_id }));
}

fn refused(step: &mut Step<'_>, number: u64, overlaps: bool) {
    step.change(ChangeKind::Refused(Refused { number, overlaps }));
}

/// The workflow that an action started has closed, with all its runs.
pub(super) fn closed(step: &mut Step<'_>, closed: ActionClosed) {
    let number = closed.number;
    // The end may arrive before the answer to the start. That answer may be lost, and the start cannot be sent again after this step.
    let mut outbox = step.state.core.outbox.iter();
    if let Some(start) = outbox.find(|queued| queued.number == number && queued.stop.is_none()) {
        step.change(ChangeKind::Acknowledged(start.seq));
    }
    started(step, number, closed.first_execution_run_id);
    let core = &step.state.core;
    let mut running = core.running.iter();
    let follows = running.any(|running| running.number == number);
    let mut recent = core.recent.iter();
    let shown = recent.any(|recent| {
        recent.number == number && recent.result.start_workflow_status == Status::Running as i32
    });
    if !follows && !shown {
        return;
    }
    let mut workflows = core.recent.iter().filter(|recent| recent.number == number);
    let execution = workflows.next().and_then(|r| r.result.start_workflow_result.clone());
    let workflow_id = execution.map_or_else(String::new, |execution| execution.workflow_id);
    let message = closed.failure.as_ref().map_or("", |failure| &failure.message);
    let notes = match Status::try_from(closed.status) {
        Ok(Status::Failed) => {
            Some(format!("paused due to workflow failure: {workflow_id}: {}", quoted(message)))
        }
        Ok(Status::TimedOut) => Some(format!("paused due to workflow timeout: {workflow_id}")),
        _ => None,
    };
    step.change(ChangeKind::Closed(Box::new(Closed {
        number,
        status: closed.status,
        result: closed.result.filter(|_| follows),
        failure: closed.failure.filter(|_| follows),
    })));
    if let Some(notes) = notes
        && step.state.is_open()
        && step.state.pauses_on_failure()
        && !step.state.paused()
    {
        // Times that were due before the pause are processed.
        advance::process_times(step);
        step.change(ChangeKind::Paused(Paused { paused: true, notes }));
    }
    advance::advance(step);
}

/// The beginning of a text, cut between two characters.
fn quoted(text: &str) -> &str {
    let mut end = text.len().min(QUOTED_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}
