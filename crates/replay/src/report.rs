//! The result of a check, in sentences and as JSON (docs/reference/replay.md#json).

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use sdk_failures::{failure, said};
use serde::Serialize;

use crate::answer::Fault;
use crate::history::Run;
use crate::judge::Difference;
use crate::obstacle::Obstacle;
use crate::sdk::Sdk;

const EXAMPLES_MAX: usize = 3;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Outcome {
    Fits,
    Breaks,
    /// Histories were saved, and no worker was asked.
    Saved,
    #[default]
    Incomplete,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Report {
    pub result: Outcome,
    pub summary: String,
    pub error: Option<String>,
    /// The worker's last lines, if they may explain the error.
    pub worker_output: Vec<String>,
    pub task_queues: Vec<String>,
    pub runs: u64,
    pub paths: u64,
    pub replayed: u64,
    /// Whether the caller has asked for a sample, so that runs outside it may break.
    pub is_sample: bool,
    pub broken: u64,
    /// The runs that are left out, because they are pinned to another version.
    pub pinned: u64,
    pub findings: Vec<Finding>,
    pub not_checked: Vec<String>,
    /// Whether the system has kept the worker from the real server.
    pub is_isolated: bool,
    /// The worker's calls that would have changed something.
    pub refused_calls: Vec<String>,
    /// The ids of the workflows that the worker believes to have started or signaled with a start.
    pub discarded_starts: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Effect {
    /// The run closes as failed.
    Fails,
    /// It cannot go on until the code is changed.
    Stops,
    /// It does not break, but takes a step that its history does not have yet.
    Changes,
}

/// One difference, with all runs that have it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Finding {
    pub workflow_type: String,
    pub effect: Effect,
    pub runs: u64,
    pub is_lower_bound: bool,
    pub summary: String,
    pub step: Option<usize>,
    pub recorded: Option<String>,
    pub now: Option<String>,
    /// What the worker has said.
    pub message: Option<String>,
    pub place: Option<String>,
    pub remedy: Option<String>,
    /// The workflow tasks of these runs also fail with the code that is deployed.
    pub is_stuck_already: bool,
    pub are_closed: bool,
    pub examples: Vec<Example>,
    #[serde(skip)]
    reason: Reason,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Example {
    pub workflow_id: String,
    pub run_id: String,
}

#[derive(Debug, PartialEq, Eq, Hash)]
enum Reason {
    NewStep,
    PendingFailure,
    Mismatch,
    /// The step has the recorded kind and name. SDKs compare only its id besides these.
    OtherId,
    UnknownType,
    Obstacle(Obstacle),
    /// With the group of its failure.
    Error(String),
}

impl Report {
    /// For a check that could not begin.
    pub fn of_error(error: String) -> Self {
        Self { error: Some(error), ..Self::default() }
    }

    /// Sets the result and the summary. `noun` is "open run" or "run".
    pub(crate) fn conclude(&mut self, noun: &str, has_worker: bool) {
        self.findings.sort_by_key(|it| (it.effect, u64::MAX - it.runs, it.summary.clone()));
        self.broken = self.findings.iter().filter(|it| it.breaks()).map(|it| it.runs).sum();
        let (runs, paths) = (counted(self.runs, noun), counted(self.paths, "path"));
        let replayed = counted(self.replayed, "run");
        let extent = match self.is_sample {
            true => format!("{paths}, a sample of {replayed} replayed"),
            false => format!("{paths}, {replayed} replayed"),
        };
        (self.result, self.summary) = if self.error.is_some() {
            (Outcome::Incomplete, String::new())
        } else if !has_worker {
            (Outcome::Saved, format!("Saved one history for each path: {paths} in {runs}."))
        } else if self.broken > 0 {
            let bound =
                if self.findings.iter().any(|it| it.is_lower_bound) { "at least " } else { "" };
            let broken = number(self.broken);
            (Outcome::Breaks, format!("The new code breaks {bound}{broken} of {runs} ({extent})."))
        } else if self.runs == 0 {
            let queues = self.task_queues.join(", ");
            (Outcome::Fits, format!("Nothing was replayed: {queues} has no {noun} for this check."))
        } else {
            let notices = match self.findings.len() {
                0 => String::new(),
                count => format!(", with {}", text::counted(count, "notice")),
            };
            let fitting = match self.is_sample {
                true => {
                    format!("a sample of {} of {runs}{notices} ({paths})", number(self.replayed))
                }
                false => format!("{runs}{notices} ({extent})"),
            };
            (Outcome::Fits, format!("The new code fits {fitting}."))
        };
    }
}

impl Finding {
    pub(crate) fn new(run: &Run, difference: Difference, sdk: Sdk) -> Self {
        let fault = difference.fault.as_ref();
        let reason =
            difference.obstacle.clone().map_or_else(|| reason(&difference), Reason::Obstacle);
        Self {
            workflow_type: run.workflow_type.clone(),
            effect: fault.filter(|_| !difference.may_be_intended).map_or(Effect::Changes, |it| {
                if it.fails_run { Effect::Fails } else { Effect::Stops }
            }),
            runs: 0,
            is_lower_bound: false,
            summary: String::new(),
            step: difference.number,
            recorded: difference.recorded.as_ref().map(|step| step.in_past()),
            now: difference.now.as_ref().map(ToString::to_string),
            message: fault.and_then(message),
            remedy: remedy(&reason, &difference, sdk),
            place: difference.place,
            is_stuck_already: run.is_stuck(),
            are_closed: run.is_closed(),
            examples: Vec::new(),
            reason,
        }
    }

    pub fn breaks(&self) -> bool {
        self.effect != Effect::Changes
    }

    /// What findings have in common if they are one. In a loop, the same change shows at different steps.
    pub(crate) fn key(&self) -> u64 {
        let Self { workflow_type, effect, recorded, now, place, reason, .. } = self;
        let state = (self.is_stuck_already, self.are_closed);
        BuildHasherDefault::<DefaultHasher>::new().hash_one((
            workflow_type,
            effect,
            recorded,
            now,
            place,
            reason,
            state,
        ))
    }

    pub(crate) fn add(&mut self, run: &Run, step: Option<usize>) {
        self.step = self.step.filter(|_| self.step == step);
        if self.examples.len() < EXAMPLES_MAX {
            let (workflow_id, run_id) =
                (run.execution.workflow_id.clone(), run.execution.run_id.clone());
            self.examples.push(Example { workflow_id, run_id });
        }
    }

    /// `total` counts the runs of its type that are open, or closed, as its own are.
    pub(crate) fn summarise(&mut self, total: u64) {
        let bound = if self.is_lower_bound { "At least " } else { "" };
        let total = counted(total, if self.are_closed { "closed run" } else { "open run" });
        let effect = match (self.effect, &self.reason) {
            _ if self.are_closed => "would not replay",
            (_, Reason::Obstacle(obstacle)) => obstacle.effect(),
            (Effect::Stops, _) if self.is_stuck_already => "would stay stuck",
            (Effect::Stops, _) => "would stop",
            (Effect::Fails, _) => "would fail",
            (Effect::Changes, Reason::PendingFailure) => "may fail",
            (Effect::Changes, _) => "would not break, but would do something new",
        };
        let (runs, name, cause) = (number(self.runs), &self.workflow_type, self.cause());
        self.summary = format!("{bound}{runs} of {total} of {name} {effect}: {cause}.");
    }

    fn cause(&self) -> String {
        let they = if self.runs == 1 { "it" } else { "they" };
        let at = self.step.map(|step| format!("at step {step} ")).unwrap_or_default();
        let now = self.now.as_deref();
        match (&self.reason, &self.recorded) {
            (Reason::UnknownType, _) => "the worker does not have this workflow type".to_owned(),
            (Reason::Obstacle(obstacle), _) => obstacle.cause(),
            (Reason::PendingFailure, _) => {
                "the code fails at a pending event, which may be intended and so does not count"
                    .to_owned()
            }
            (Reason::Error(_), _) => "the new code raises an error".to_owned(),
            (Reason::NewStep, _) => {
                format!("at the next event, the new code {}", now.unwrap_or_default())
            }
            (Reason::OtherId, Some(recorded)) => {
                format!("{at}{they} {recorded}, and the new code does so with another id")
            }
            (Reason::Mismatch, Some(recorded)) => {
                format!("{at}{they} {recorded}, and the new code {}", now.unwrap_or("does not"))
            }
            (Reason::Mismatch | Reason::OtherId, None) => match now {
                Some(now) => format!("{at}{they} waited, and the new code {now}"),
                None => format!("{at}the new code does not match the history"),
            },
        }
    }
}

fn reason(difference: &Difference) -> Reason {
    match &difference.fault {
        None => Reason::NewStep,
        Some(_) if difference.may_be_intended => Reason::PendingFailure,
        Some(fault) if fault.is_mismatch && difference.has_same_step() => Reason::OtherId,
        Some(fault) if fault.is_mismatch => Reason::Mismatch,
        Some(fault) if fault.says(said::is_unknown_workflow) => Reason::UnknownType,
        Some(fault) => Reason::Error(fault.group()),
    }
}

fn message(fault: &Fault) -> Option<String> {
    if fault.is_encoded() {
        return Some("(encrypted; --show-worker-output shows the worker's log)".to_owned());
    }
    Some(failure::summary(&fault.failure)).filter(|text| text != failure::NO_MESSAGE)
}

fn remedy(reason: &Reason, difference: &Difference, sdk: Sdk) -> Option<String> {
    let lacks_patch = difference.recorded.as_ref().is_some_and(|step| step.is_patch())
        || difference.fault.as_ref().is_some_and(|fault| fault.says(said::is_unsupported_version));
    let text = match reason {
        _ if lacks_patch => {
            "Keep the patch, and the branch that these runs took, until they have closed."
        }
        _ if difference.fault.as_ref().is_some_and(|fault| fault.says(said::is_blocked)) => {
            "Move the blocking call into an activity. If the code has none, this machine is too busy."
        }
        Reason::Obstacle(obstacle) => obstacle.remedy(),
        Reason::UnknownType => {
            "Keep the type registered under this name until these runs have closed."
        }
        Reason::Error(_) => {
            "Fix the error. The code must accept the inputs and results that these runs have recorded."
        }
        Reason::Mismatch | Reason::OtherId => return Some(sdk.remedy()),
        Reason::NewStep | Reason::PendingFailure => return None,
    };
    Some(text.to_owned())
}

fn number(count: u64) -> String {
    text::number(count.cast_signed())
}

pub(crate) fn counted(count: u64, one: &str) -> String {
    text::counted(number(count), one)
}
