//! The findings and the counts of a run so far.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use crate::power::Exposure;

/// How many findings are described. Further ones are only counted.
const FINDINGS_MAX: usize = 100;

#[derive(Debug, Clone, Default)]
pub struct Report {
    /// Descriptions of the first errors of the server.
    pub findings: Vec<String>,
    /// The number of all errors.
    pub finding_count: u64,
    /// How often each kind of action happened.
    pub counts: BTreeMap<&'static str, u64>,
    /// What the power failures did to each file, by its name.
    pub exposures: BTreeMap<String, Exposure>,
}

/// All tasks of a run share one.
#[derive(Debug, Default)]
pub(super) struct Summary {
    report: Mutex<Report>,
    /// How many writes the server has acknowledged.
    pub(super) acknowledged: watch::Sender<u64>,
}

impl Summary {
    pub(super) fn report(&self) -> MutexGuard<'_, Report> {
        // A panic while a task holds the lock is a bug of this program. The report is complete all the same.
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an error of the server.
    pub(super) fn finding(&self, text: String) {
        let mut report = self.report();
        report.finding_count += 1;
        if report.findings.len() < FINDINGS_MAX {
            report.findings.push(text);
        }
    }

    pub(super) fn count(&self, what: &'static str) {
        *self.report().counts.entry(what).or_default() += 1;
    }

    /// Counts an acknowledged write.
    pub(super) fn acknowledged(&self, what: &'static str) {
        self.count(what);
        self.acknowledged.send_modify(|count| *count += 1);
    }
}
