//! An execution as the owner of streams.

use bytes::Bytes;
use uuid::Uuid;

use super::Execution;
use crate::events::function_run::{self, CallPhase, DISCOVERY};
use crate::streams::{Owner, Run, Work, hash_of};
use crate::values::formats::streams::{Dispatch, HistoryPoint};
use crate::workflows::{activity, workflow};

impl Execution {
    /// What its streams must know of this run, and the run that has taken its place. `None` if it is being deleted.
    /// A stub has all that this reads.
    pub fn as_owner(&self) -> Option<(Owner, Option<Uuid>)> {
        let (workflow, run_id) = (self.workflow_or_stub(), self.run_id());
        let first = workflow.and_then(|it| Uuid::try_parse(it.first_execution_run_id()).ok());
        let next = workflow.and_then(|it| {
            it.core.reset_run_id.or_else(|| Uuid::try_parse(it.successor_run_id()?).ok())
        });
        let owner = Owner {
            incarnation: Bytes::copy_from_slice(first.unwrap_or(run_id).as_bytes()),
            run_id: Bytes::copy_from_slice(run_id.as_bytes()),
            end_time: self.close_time().map(|at| at.0),
            ..Owner::default()
        };
        (!self.is_deleting()).then_some((owner, next))
    }

    /// `None` unless it is a run of a workflow.
    pub fn as_run(&self) -> Option<Run> {
        self.workflow().map(|run| Run {
            id: run.run_id.to_string(),
            time: run.core.start.original_time.0,
            origins: run.origins().to_vec(),
            retried_id: retried_id(run),
        })
    }

    /// The work that the producer with this id may be part of.
    pub fn work(&self, producer: &str) -> Work {
        match self {
            Self::Workflow(run) => of_workflow(run, producer),
            Self::Activity(activity) => of_standalone(activity).into(),
            Self::FunctionRun(run) => Work { dispatches: of_function(run), ..Work::default() },
            _ => Work::default(),
        }
    }
}

fn retried_id(run: &workflow::State) -> Option<String> {
    let start = &run.core.start.attributes;
    Some(start.continued_execution_run_id.clone()).filter(|id| start.attempt > 1 && !id.is_empty())
}

/// An id such as `RUN_ID/ACTIVITY_ID` says which activity writes. With any other id, it may be all that runs.
fn of_workflow(run: &workflow::State, producer: &str) -> Work {
    let (run_id, start) = (run.run_id.to_string(), &run.core.start);
    let of_activity = |scheduled: i64| {
        let activity = run.activities.get(&scheduled).filter(|activity| !activity.closing)?;
        let token = activity.started.as_ref()?.time.0 as u64;
        Some(Dispatch { work: scheduled as u64, token, attempt: activity.attempt as u32 })
    };
    let names = if producer.contains(&run_id) { producer } else { "" };
    let named = names.split('/').filter_map(|id| of_activity(run.activity_ids.get(id)?.0));
    let mut dispatches = Vec::from_iter(named);
    if dispatches.is_empty() {
        dispatches.extend(run.activities.iter().filter_map(|(id, _)| of_activity(*id)));
        dispatches.extend(of_workflow_task(run).into_iter().flatten());
    }
    let reset = start.reset.iter().flat_map(|reset| reset.replaced_run_ids.iter().cloned());
    let (run_time, next_event_id) = (start.original_time.0, run.core.next_event_id);
    Work {
        dispatches,
        point: Some(HistoryPoint { run_id, run_time, next_event_id }),
        replaced_run_ids: reset.chain(retried_id(run)).collect(),
    }
}

/// A local activity or a step of the small SDK can outlast its task, even a lost one. So there are three signs that it runs again,
/// and no single one is certain: the same task is handed out again, a task has failed, or another worker has the run.
fn of_workflow_task(run: &workflow::State) -> Option<[Dispatch; 3]> {
    let (task, started) = run.started_workflow_task()?;
    let sign = |name: &[u8], token| Dispatch { work: hash_of(&[name]), token, attempt: 0 };
    Some([
        sign(&run.core.previous_started_event_id.to_be_bytes(), started.time.0 as u64),
        sign(b"attempt", task.attempt as u64),
        sign(b"worker", hash_of(&[started.identity.as_bytes()])),
    ])
}

fn of_standalone(activity: &activity::State) -> Option<Dispatch> {
    let (token, attempt) = (activity.core.started_time as u64, activity.core.attempt as u32);
    activity.status().has_attempt().then_some(Dispatch { work: 0, token, attempt })
}

/// The attempt of a call never falls, so only the same attempt counts as the same work.
fn of_function(run: &function_run::State) -> Vec<Dispatch> {
    let running = run.stored.calls.values().filter_map(|call| {
        let CallPhase::Running(since) = run.phase(call) else { return None };
        // This call runs whichever step comes next.
        let ended = if call.step_id == DISCOVERY { run.stored.ended_count } else { 0 };
        let (attempt, ended) = (call.attempt.to_be_bytes(), ended.to_be_bytes());
        let work = hash_of(&[call.step_id.as_bytes(), &attempt[..], &ended[..]]);
        Some(Dispatch { work, token: since.0 as u64, attempt: 0 })
    });
    running.collect()
}
