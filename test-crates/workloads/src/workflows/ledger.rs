//! Records what the server has shown and acknowledged, so that the test can compare it with later answers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hasher};

use prost::Message;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use serde::{Deserialize, Serialize};

use super::plan::Plan;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// Workflows by id.
    pub(super) workflows: BTreeMap<String, Workflow>,
    /// The attempts that workers got, by run id and activity id.
    pub(super) activities: HashMap<(String, String), Vec<Attempt>>,
    /// The workflow ids of the runs that workers have worked on, by run id.
    pub(super) runs: HashMap<String, String>,
    /// The acknowledged completions of workflow tasks, by run id.
    pub(super) workflow_tasks: HashMap<String, Vec<Completion>>,
    /// Digests of events that the server has shown, by run id and event id.
    pub(super) events: HashMap<String, BTreeMap<i64, u64>>,
    /// Outcomes of updates by workflow id and update id. `None` if the update is only accepted.
    pub(super) updates: BTreeMap<(String, String), Option<String>>,
    /// The runs that resets have opened, by workflow id.
    pub(super) resets: BTreeMap<String, Vec<String>>,
    /// The workflow ids of the targets of batch operations. Each must have got each signal once.
    pub(super) batched: Vec<String>,
    /// By workflow id.
    pub(super) entities: BTreeMap<String, Entity>,
    /// Whether the Nexus endpoint exists.
    pub(super) has_endpoint: bool,
    /// Standalone activities by id: the run id, and how each will end.
    pub(super) standalone: BTreeMap<String, (String, ExpectedEnd)>,
    /// The attempts of them that workers got, by run id and number: the nonce, and whether the server has acknowledged
    /// the completion.
    pub(super) standalone_attempts: BTreeMap<(String, i32), (String, bool)>,
    /// The ids of those whose start was sent more than once.
    pub(super) standalone_repeats: HashSet<String>,
}

#[derive(Debug)]
pub(super) struct Completion {
    /// No other request has it.
    pub(super) identity: String,
    pub(super) started_event_id: i64,
    /// The task's own events as the worker saw them. [`Ledger::events`] has the earlier ones.
    pub(super) seen: Vec<Seen>,
}

impl Completion {
    pub(super) fn new(identity: String, started_event_id: i64, events: &[HistoryEvent]) -> Self {
        Self { identity, started_event_id, seen: events.iter().rev().take(2).map(seen).collect() }
    }
}

/// The id, the type and the time of an event.
pub(super) type Seen = (i64, i32, Option<proto::Timestamp>);

pub(super) fn seen(event: &HistoryEvent) -> Seen {
    (event.event_id, event.event_type, event.event_time)
}

/// A workflow that a client has started.
#[derive(Debug, Clone)]
pub(super) struct Workflow {
    pub(super) plan: Plan,
    /// The run id in the answer to the start.
    pub(super) run_id: Option<String>,
    /// Signals by request id.
    pub(super) signals: BTreeMap<String, Signal>,
    /// How the workflow will end.
    pub(super) expected_end: ExpectedEnd,
    /// Whether a client has seen the end of the workflow.
    pub(super) seen_closed: bool,
}

/// How a workflow will end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ExpectedEnd {
    /// It completes as planned.
    Planned,
    /// A client has asked to terminate or delete it, but does not know whether the server accepted this.
    Unknown,
    /// The server has acknowledged a termination.
    Terminated,
    /// The server has acknowledged a deletion.
    Deleted,
}

/// A signal that a client sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Signal {
    pub(super) acknowledged: bool,
}

/// An attempt of an activity that a worker got.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    pub(super) attempt: i32,
    /// A random text that identifies this attempt in the activity's result.
    pub(super) nonce: String,
    pub(super) outcome: Outcome,
    /// Whether the worker completed the activity by its id. The completion then applied to the current attempt, which
    /// may be another one.
    pub(super) by_id: bool,
    /// The details of the last acknowledged heartbeat.
    pub(super) heartbeat: Option<String>,
    /// Whether there was a later heartbeat without an answer.
    pub(super) heartbeat_unknown: bool,
}

/// The server's answer to a worker's report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Outcome {
    /// There was no report, or the server did not answer it.
    Unknown,
    Completed,
    Failed,
}

impl Ledger {
    /// Records events that the server has shown. From now on they may not change. Returns the ids of those that have.
    pub(super) fn saw(&mut self, run_id: &str, events: &[HistoryEvent]) -> Vec<i64> {
        // The last two events may be those of a workflow task that is not stored yet.
        let stored = events.len().saturating_sub(2);
        let shown = events.iter().enumerate().filter(|(place, event)| {
            let at_end = *place >= stored;
            let kind = event.event_type();
            !(at_end
                && matches!(
                    kind,
                    EventType::WorkflowTaskScheduled | EventType::WorkflowTaskStarted
                ))
        });
        let shown: Vec<_> = shown.map(|(_, event)| (event.event_id, digest(event))).collect();
        let known = self.events.entry(run_id.to_owned()).or_default();
        let mut changed = Vec::new();
        for (event_id, digest) in shown {
            if known.insert(event_id, digest).is_some_and(|before| before != digest) {
                changed.push(event_id);
            }
        }
        changed
    }

    /// Records that a worker got an attempt. Returns false if a worker had this attempt before.
    pub(super) fn handed_out(
        &mut self,
        workflow_id: &str,
        run_id: &str,
        activity_id: &str,
        attempt: i32,
        nonce: &str,
    ) -> bool {
        self.runs.insert(run_id.to_owned(), workflow_id.to_owned());
        let key = (run_id.to_owned(), activity_id.to_owned());
        let attempts = self.activities.entry(key).or_default();
        let again = attempts.iter().any(|known| known.attempt == attempt);
        attempts.push(Attempt {
            attempt,
            nonce: nonce.to_owned(),
            outcome: Outcome::Unknown,
            by_id: false,
            heartbeat: None,
            heartbeat_unknown: false,
        });
        !again
    }

    /// Changes the record of an attempt.
    pub(super) fn attempt(
        &mut self,
        run_id: &str,
        activity_id: &str,
        nonce: &str,
        change: impl FnOnce(&mut Attempt),
    ) {
        let key = (run_id.to_owned(), activity_id.to_owned());
        let attempts = self.activities.get_mut(&key);
        let found = attempts
            .and_then(|attempts| attempts.iter_mut().find(|attempt| attempt.nonce == nonce));
        if let Some(attempt) = found {
            change(attempt);
        }
    }

    /// How a workflow will end. For a child, this is the end of its parent.
    pub(super) fn expected_end(&self, workflow_id: &str) -> ExpectedEnd {
        let client_asked_for = Plan::root_id(workflow_id);
        self.workflows
            .get(client_asked_for)
            .map_or(ExpectedEnd::Planned, |workflow| workflow.expected_end)
    }

    /// The run id, the activity's id and the number of each attempt.
    pub(super) fn attempts(&self) -> HashSet<((String, String), i32)> {
        let all = self.activities.iter();
        all.flat_map(|(key, attempts)| attempts.iter().map(|it| (key.clone(), it.attempt)))
            .collect()
    }

    pub(super) fn completed(&mut self, run: &WorkflowExecution, completion: Completion) {
        self.runs.insert(run.run_id.clone(), run.workflow_id.clone());
        self.workflow_tasks.entry(run.run_id.clone()).or_default().push(completion);
    }
}

/// A hash of an event.
pub(super) fn digest(event: &HistoryEvent) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(&event.encode_to_vec());
    hasher.finish()
}

/// What the server has acknowledged for one entity.
#[derive(Debug)]
pub(super) struct Entity {
    pub(super) ending: Ending,
    pub(super) signals: Vec<String>,
    pub(super) updates: Vec<String>,
    /// The last run that a reset has opened.
    pub(super) reset_to: Option<String>,
}

/// How the runs of an entity end or stall.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Ending {
    ContinueAsNew,
    Retry,
    Cron,
    Reset,
    Pause,
}

impl Ending {
    pub(super) const ALL: [Self; 5] =
        [Self::ContinueAsNew, Self::Retry, Self::Cron, Self::Reset, Self::Pause];
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(event_id: i64, kind: EventType, task_id: i64) -> HistoryEvent {
        HistoryEvent { event_id, event_type: kind.into(), task_id, ..Default::default() }
    }

    #[test]
    fn no_attempt_is_handed_out_twice() {
        let mut ledger = Ledger::default();
        assert!(ledger.handed_out("w", "r", "a", 1, "x"));
        assert!(ledger.handed_out("w", "r", "a", 2, "y"));
        assert!(ledger.handed_out("w", "r", "b", 1, "z"));
        assert!(!ledger.handed_out("w", "r", "a", 2, "w"));
    }

    #[test]
    fn stored_events_may_not_change_but_a_last_workflow_task_may() {
        let mut ledger = Ledger::default();
        let first = event(1, EventType::WorkflowExecutionStarted, 1);
        let task = |task_id| event(2, EventType::WorkflowTaskScheduled, task_id);
        assert!(ledger.saw("r", &[first.clone(), task(2)]).is_empty());
        assert!(ledger.saw("r", &[first.clone(), task(3)]).is_empty());
        assert_eq!(
            ledger.saw("r", &[event(1, EventType::WorkflowExecutionStarted, 9), task(3)]),
            [1]
        );
    }
}
