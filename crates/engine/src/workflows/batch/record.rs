//! The records of the journal, and how they affect the progress of a job.

use proto::temporal::api::enums::v1::BatchOperationState;

use super::job::Progress;
pub(crate) use crate::values::formats::batch::Change;
pub(super) use crate::values::formats::batch::Created;
pub use crate::values::formats::batch::change::Kind as ChangeKind;
use crate::values::time::Timestamp;

/// The progress keeps this many of the targets that have failed.
const FAILURES_MAX: usize = 20;

impl From<ChangeKind> for Change {
    fn from(kind: ChangeKind) -> Self {
        Self { kind: Some(kind) }
    }
}

impl Progress {
    /// Folds a change. A closed job does not change.
    pub(super) fn apply(&mut self, change: &ChangeKind, time: Timestamp) {
        if self.is_closed() {
            return;
        }
        match change {
            // The progress was created from it.
            ChangeKind::Created(_) => {}
            ChangeKind::Counted(total) => self.total = Some(*total),
            ChangeKind::Listed(page) => self.under_way = Some(page.clone()),
            ChangeKind::Page(page) => {
                self.under_way = None;
                self.passed_over += page.passed_over;
                self.completed += page.completed;
                self.failed += page.failed;
                self.cursor.clone_from(&page.cursor);
                self.listed += page.listed;
                let room = FAILURES_MAX.saturating_sub(self.failures.len());
                self.failures.extend(page.failures.iter().take(room).cloned());
                if self.is_stopping() {
                    self.close_time = time.0;
                    self.close_state = BatchOperationState::Failed.into();
                }
            }
            ChangeKind::Stopping(reason) => self.close_reason.clone_from(reason),
            ChangeKind::Completed(_) => {
                self.close_time = time.0;
                self.close_state = BatchOperationState::Completed.into();
                // Now the exact number is known.
                self.total = Some(self.completed + self.failed + self.passed_over);
            }
            ChangeKind::Failed(reason) => {
                self.close_time = time.0;
                self.close_state = BatchOperationState::Failed.into();
                self.close_reason.clone_from(reason);
            }
        }
    }
}
