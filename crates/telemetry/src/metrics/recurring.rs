//! The gauges of recurring work in one namespace. The number of their series has a bound, and their sums are exact.

use proto::steadfast::api::v1::{RecurringKey, RecurringKind, RecurringState, RecurringWork};

use super::exposition::{Exposition, Labels};
use super::names;
use super::table::{OTHER, ROWS_MAX};

#[derive(Default)]
pub struct RecurringGauges {
    /// The first [`ROWS_MAX`] problems.
    named: Vec<(RecurringKey, RecurringState)>,
    others: Vec<(RecurringKind, RecurringState)>,
    /// Those with a problem of their own.
    crontabs: Vec<String>,
    /// In seconds since 1970.
    successes: Vec<(RecurringKey, i64)>,
}

impl RecurringGauges {
    /// Counts those that are failing or overdue.
    pub fn add_problems(&mut self, all: &[RecurringWork]) {
        for work in all.iter().filter(|work| work.state().is_problem()) {
            let key = work.key.clone().unwrap_or_default();
            if self.named.len() < ROWS_MAX {
                self.named.push((key, work.state()));
                self.successes.extend(last_success(work));
            } else {
                self.others.push((key.kind(), work.state()));
            }
        }
    }

    pub fn add_crontabs(&mut self, names: impl Iterator<Item = String>) {
        self.crontabs.extend(names);
    }

    pub fn add_successes(&mut self, all: &[RecurringWork]) {
        self.successes.extend(all.iter().filter_map(last_success));
    }

    pub fn expose(&self, namespace: &Labels, out: &mut Exposition) {
        let labels = |key: &RecurringKey| {
            namespace
                .with("kind", key.kind().name())
                .with("id", &key.id)
                .with("queue", &key.job_queue)
        };
        for (key, seconds) in &self.successes {
            out.at_least(&names::RECURRING_LAST_SUCCESS, &labels(key), *seconds as f64);
        }
        for (key, state) in &self.named {
            out.count(&names::RECURRING_PROBLEMS, &labels(key).with("state", state.word()), 1);
        }
        for (index, name) in self.crontabs.iter().enumerate() {
            let id = if index < ROWS_MAX { name } else { OTHER };
            let labels = namespace.with("kind", "crontab").with("id", id).with("queue", "");
            out.count(
                &names::RECURRING_PROBLEMS,
                &labels.with("state", RecurringState::Failing.word()),
                1,
            );
        }
        // These series are always there, which tells "no problem" from "no data".
        for kind in RecurringKind::ALL {
            for state in [RecurringState::Failing, RecurringState::Overdue] {
                let count = self.others.iter().filter(|other| **other == (kind, state)).count();
                let labels = labels(&RecurringKey::new(kind, OTHER)).with("state", state.word());
                out.count(&names::RECURRING_PROBLEMS, &labels, count as u64);
            }
        }
    }
}

fn last_success(work: &RecurringWork) -> Option<(RecurringKey, i64)> {
    Some((work.key.clone()?, work.health.as_ref()?.last_success_time?.seconds))
}
