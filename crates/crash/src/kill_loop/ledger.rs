//! Records what the server has shown and acknowledged, so that the test can compare it with later answers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use prost::Message;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::HistoryEvent;
use tokio::sync::watch;

use super::plan::Plan;

/// How many findings are described. Further ones are only counted.
const FINDINGS_MAX: usize = 100;

/// All tasks of a run share one ledger.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    inner: Mutex<Facts>,
    /// How many writes the server has acknowledged.
    pub(super) acknowledged: watch::Sender<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// Workflows by id.
    pub(super) workflows: BTreeMap<String, Workflow>,
    /// The attempts that workers got, by run id and activity id.
    pub(super) activities: HashMap<(String, String), Vec<Attempt>>,
    /// The workflow ids of runs that had activities, by run id.
    pub(super) runs: HashMap<String, String>,
    /// The identity in each acknowledged completion of a workflow task, by run id and started event.
    pub(super) workflow_tasks: HashMap<(String, i64), String>,
    /// Digests of events that the server has shown, by run id and event id.
    pub(super) events: HashMap<String, BTreeMap<i64, u64>>,
    /// Outcomes of updates by workflow id and update id. `None` if the update is only accepted.
    pub(super) updates: BTreeMap<(String, String), Option<String>>,
    /// The runs that resets have opened, by workflow id.
    pub(super) resets: BTreeMap<String, Vec<String>>,
    /// The workflow ids of the targets of batch operations. Each must have got each signal once.
    pub(super) batched: Vec<String>,
    /// The first and last second in which a schedule must have had an action, since the epoch. The key is the prefix of
    /// its workflow ids.
    pub(super) schedules: BTreeMap<String, (i64, i64)>,
    /// Standalone activities by id: the run id, and how each will end.
    pub(super) standalone: BTreeMap<String, (String, ExpectedEnd)>,
    /// The attempts of them that workers got, by run id and number: the nonce, and whether the server has acknowledged
    /// the completion.
    pub(super) standalone_attempts: BTreeMap<(String, i32), (String, bool)>,
    /// The ids of those whose start was sent more than once.
    pub(super) standalone_repeats: HashSet<String>,
    /// Descriptions of the server's errors.
    pub(super) findings: Vec<String>,
    /// The number of all errors.
    pub(super) finding_count: u64,
    /// How often each kind of action happened, for the summary.
    pub(super) counts: BTreeMap<&'static str, u64>,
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
    pub(super) fn facts(&self) -> MutexGuard<'_, Facts> {
        // A panic while a task holds the lock is a bug of this program. The facts are complete all the same.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an error of the server.
    pub(super) fn finding(&self, text: String) {
        self.facts().finding(text);
    }

    /// Counts something for the summary.
    pub(super) fn count(&self, what: &'static str) {
        *self.facts().counts.entry(what).or_default() += 1;
    }

    /// Counts an acknowledged write.
    pub(super) fn acknowledged(&self, what: &'static str) {
        self.count(what);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records events that the server has shown. From now on they may not change.
    pub(super) fn saw(&self, run_id: &str, events: &[HistoryEvent]) {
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
        let mut facts = self.facts();
        let known = facts.events.entry(run_id.to_owned()).or_default();
        let mut changed = Vec::new();
        for (event_id, digest) in shown {
            if known.insert(event_id, digest).is_some_and(|before| before != digest) {
                changed.push(event_id);
            }
        }
        for event_id in changed {
            facts.finding(format!("run {run_id}: event {event_id} has changed"));
        }
    }

    /// Records that a worker got an attempt. Returns false if a worker had this attempt before.
    pub(super) fn handed_out(
        &self,
        workflow_id: &str,
        run_id: &str,
        activity_id: &str,
        attempt: i32,
        nonce: &str,
    ) -> bool {
        let mut facts = self.facts();
        facts.runs.insert(run_id.to_owned(), workflow_id.to_owned());
        let key = (run_id.to_owned(), activity_id.to_owned());
        let attempts = facts.activities.entry(key).or_default();
        let again = attempts.iter().any(|known| known.attempt == attempt);
        attempts.push(Attempt {
            attempt,
            nonce: nonce.to_owned(),
            outcome: Outcome::Unknown,
            by_id: false,
            heartbeat: None,
            heartbeat_unknown: false,
        });
        if again {
            facts.finding(format!(
                "run {run_id}: attempt {attempt} of activity {activity_id} was handed out twice"
            ));
        }
        !again
    }

    /// Changes the record of an attempt.
    pub(super) fn attempt(
        &self,
        run_id: &str,
        activity_id: &str,
        nonce: &str,
        change: impl FnOnce(&mut Attempt),
    ) {
        let mut facts = self.facts();
        let key = (run_id.to_owned(), activity_id.to_owned());
        let attempts = facts.activities.get_mut(&key);
        let found = attempts
            .and_then(|attempts| attempts.iter_mut().find(|attempt| attempt.nonce == nonce));
        if let Some(attempt) = found {
            change(attempt);
        }
    }
}

impl Facts {
    /// How a workflow will end. For a child, this is the expected_end of its parent.
    pub(super) fn expected_end(&self, workflow_id: &str) -> ExpectedEnd {
        let client_asked_for = Plan::root_id(workflow_id);
        self.workflows
            .get(client_asked_for)
            .map_or(ExpectedEnd::Planned, |workflow| workflow.expected_end)
    }

    /// Records an error of the server.
    pub(super) fn finding(&mut self, text: String) {
        self.finding_count += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(text);
        }
    }

    /// The ids of the workflows whose end no client has seen.
    pub(super) fn open(&self) -> HashSet<&str> {
        let open = self.workflows.values().filter(|workflow| !workflow.seen_closed);
        open.map(|workflow| workflow.plan.id.as_str()).collect()
    }
}

/// A hash of an event.
pub(super) fn digest(event: &HistoryEvent) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(&event.encode_to_vec());
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(event_id: i64, kind: EventType, task_id: i64) -> HistoryEvent {
        HistoryEvent { event_id, event_type: kind.into(), task_id, ..Default::default() }
    }

    #[test]
    fn no_attempt_is_handed_out_twice() {
        let ledger = Ledger::default();
        assert!(ledger.handed_out("w", "r", "a", 1, "x"));
        assert!(ledger.handed_out("w", "r", "a", 2, "y"));
        assert!(ledger.handed_out("w", "r", "b", 1, "z"));
        assert!(!ledger.handed_out("w", "r", "a", 2, "w"));
        assert_eq!(ledger.facts().finding_count, 1);
    }

    #[test]
    fn stored_events_may_not_change_but_a_last_workflow_task_may() {
        let ledger = Ledger::default();
        let first = event(1, EventType::WorkflowExecutionStarted, 1);
        let task = |task_id| event(2, EventType::WorkflowTaskScheduled, task_id);
        ledger.saw("r", &[first.clone(), task(2)]);
        ledger.saw("r", &[first.clone(), task(3)]);
        assert_eq!(ledger.facts().finding_count, 0);
        ledger.saw("r", &[event(1, EventType::WorkflowExecutionStarted, 9), task(3)]);
        assert_eq!(ledger.facts().findings, ["run r: event 1 has changed"]);
    }
}
