//! Records what the worker has executed and what the starters have received, to find lost and duplicate work.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use serde::Serialize;
use tokio::sync::{oneshot, watch};

use crate::error::Error;

/// How many anomalies the report describes. Further ones are only counted.
const ANOMALIES_LISTED_MAX: usize = 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Findings {
    /// The number of wrong, lost and duplicate results. A correct server has none.
    pub(crate) anomaly_count: u64,
    /// Descriptions of the first anomalies.
    pub(crate) anomalies: Vec<String>,
    /// Failed calls of the worker, for example after a timeout, by method and code.
    pub(crate) worker_errors: BTreeMap<String, u64>,
}

/// The worker and the starters share one ledger.
pub(crate) struct Ledger {
    executions: Mutex<HashMap<String, u64>>,
    awaited_signals: Mutex<HashMap<(String, u64), oneshot::Sender<Instant>>>,
    findings: Mutex<Findings>,
    /// Workflows whose first workflow task is completed.
    pub(crate) first_tasks: watch::Sender<u64>,
    /// Workflows whose completion the server has accepted.
    pub(crate) completions: watch::Sender<u64>,
}

impl Default for Ledger {
    fn default() -> Self {
        Self {
            executions: Mutex::default(),
            awaited_signals: Mutex::default(),
            findings: Mutex::default(),
            first_tasks: watch::Sender::new(0),
            completions: watch::Sender::new(0),
        }
    }
}

impl Ledger {
    /// Records that the worker has executed an activity of this workflow.
    pub(crate) fn executed(&self, workflow_id: &str) {
        let mut executions = lock(&self.executions);
        if let Some(count) = executions.get_mut(workflow_id) {
            *count += 1;
        } else {
            executions.insert(workflow_id.to_owned(), 1);
        }
    }

    /// Call this when the workflow has ended. Its activities must have been executed `expected` times in total.
    pub(crate) fn check_executions(&self, workflow_id: &str, expected: u64) {
        let count = lock(&self.executions).remove(workflow_id).unwrap_or(0);
        if count != expected {
            self.anomaly(format!(
                "{workflow_id}: {count} activities executed instead of {expected}"
            ));
        }
    }

    /// Records a wrong result.
    pub(crate) fn anomaly(&self, what: String) {
        let mut findings = lock(&self.findings);
        findings.anomaly_count += 1;
        if findings.anomalies.len() < ANOMALIES_LISTED_MAX {
            findings.anomalies.push(what);
        }
    }

    /// Records a failed call of the worker.
    pub(crate) fn worker_error(&self, error: &Error) {
        let name = match error {
            Error::Call { method, status } => format!("{method}: {:?}", status.code()),
            other => other.to_string(),
        };
        *lock(&self.findings).worker_errors.entry(name).or_default() += 1;
    }

    /// The returned channel gets the time at which the worker sees this signal. Call this before you send the signal.
    pub(crate) fn await_signal(
        &self,
        workflow_id: &str,
        number: u64,
    ) -> oneshot::Receiver<Instant> {
        let (sender, receiver) = oneshot::channel();
        lock(&self.awaited_signals).insert((workflow_id.to_owned(), number), sender);
        receiver
    }

    /// Records that the worker sees a signal.
    pub(crate) fn saw_signal(&self, workflow_id: &str, number: u64) {
        let awaited = lock(&self.awaited_signals).remove(&(workflow_id.to_owned(), number));
        if let Some(sender) = awaited {
            // The caller may have stopped waiting.
            let _ = sender.send(Instant::now());
        }
    }

    /// Returns all findings. Activities that ran after the check of their workflow, or without one, are anomalies.
    pub(crate) fn findings(&self) -> Findings {
        let mut late = lock(&self.executions).drain().collect::<Vec<_>>();
        late.sort();
        for (workflow_id, count) in late {
            self.anomaly(format!("{workflow_id}: {count} unexpected activities executed"));
        }
        lock(&self.findings).clone()
    }
}

/// The counters stay usable if another thread panics.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expected_number_of_executions_is_no_anomaly() {
        let ledger = Ledger::default();
        ledger.executed("a");
        ledger.executed("a");
        ledger.check_executions("a", 2);
        ledger.check_executions("none", 0);
        assert_eq!(ledger.findings(), Findings::default());
    }

    #[test]
    fn lost_duplicate_and_late_executions_are_anomalies() {
        let ledger = Ledger::default();
        ledger.check_executions("lost", 1);
        ledger.executed("doubled");
        ledger.executed("doubled");
        ledger.check_executions("doubled", 1);
        ledger.executed("doubled");
        let findings = ledger.findings();
        assert_eq!(findings.anomaly_count, 3);
        assert_eq!(
            findings.anomalies,
            [
                "lost: 0 activities executed instead of 1",
                "doubled: 2 activities executed instead of 1",
                "doubled: 1 unexpected activities executed",
            ]
        );
    }

    #[test]
    fn all_anomalies_are_counted_but_only_some_are_listed() {
        let ledger = Ledger::default();
        for number in 0..100 {
            ledger.anomaly(number.to_string());
        }
        let findings = ledger.findings();
        assert_eq!(findings.anomaly_count, 100);
        assert_eq!(findings.anomalies.len(), ANOMALIES_LISTED_MAX);
    }

    #[test]
    fn errors_are_counted_by_kind() {
        let ledger = Ledger::default();
        let status = tonic::Status::not_found("gone");
        let error = Error::Call { method: "Respond", status };
        ledger.worker_error(&error);
        ledger.worker_error(&error);
        let expected = BTreeMap::from([(String::from("Respond: NotFound"), 2)]);
        assert_eq!(ledger.findings().worker_errors, expected);
    }

    #[tokio::test]
    async fn a_seen_signal_reaches_its_caller() {
        let ledger = Ledger::default();
        let receiver = ledger.await_signal("a", 3);
        ledger.saw_signal("a", 2);
        ledger.saw_signal("a", 3);
        assert!(receiver.await.is_ok());
    }
}
