//! Lists the attempts of an activity of a workflow, or of a standalone one.

use bytes::Bytes;
use prost::DecodeError;
use proto::steadfast::api::v1::ActivityAttempt;
use uuid::Uuid;

use crate::machine::{Attempts, AttemptsCursor};
use crate::workflows::{activity, workflow};

/// Reads a page of attempts from the records of a journal, one after the other.
#[derive(Debug)]
pub struct AttemptReader {
    /// Set for an activity of a workflow.
    activity_id: Option<String>,
    page_size: usize,
    attempts: Attempts,
}

impl AttemptReader {
    /// `activity_id` is only set for an activity of a workflow. The first page has no cursor.
    pub fn new(
        activity_id: Option<String>,
        page_size: usize,
        from: Option<&AttemptsCursor>,
    ) -> Self {
        let mut attempts = Attempts::default();
        if let Some(from) = from {
            attempts.scheduled(from.scheduled_event_id);
            attempts.next_attempt = from.next_attempt;
        }
        Self { activity_id, page_size, attempts }
    }

    /// Adds the next record.
    ///
    /// # Errors
    /// The record is damaged.
    pub fn add(&mut self, record: Bytes) -> Result<(), DecodeError> {
        match &self.activity_id {
            Some(activity_id) => workflow::attempts::read(&mut self.attempts, activity_id, record),
            None => activity::attempts::read(&mut self.attempts, record),
        }
    }

    /// Whether the page has as many attempts as were asked for.
    pub fn is_full(&self) -> bool {
        self.attempts.fill(self.page_size)
    }

    /// Where the next page begins, if this one is full.
    pub fn cursor(&self, run_id: Uuid, next_seq: u64) -> AttemptsCursor {
        AttemptsCursor {
            run_id: Bytes::copy_from_slice(run_id.as_bytes()),
            seq: next_seq,
            scheduled_event_id: self.attempts.scheduled_event_id,
            next_attempt: self.attempts.next_attempt,
        }
    }

    /// The number of the attempt that runs, or of the next one.
    #[cfg(test)]
    pub(crate) fn next_attempt(&self) -> i32 {
        self.attempts.next_attempt()
    }

    pub fn into_list(self) -> Vec<ActivityAttempt> {
        self.attempts.into_list()
    }
}
