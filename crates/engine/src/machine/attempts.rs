//! The attempts of an activity, as its journal tells them.

use bytes::Bytes;
use prost::Message as _;
use proto::steadfast::api::v1::ActivityAttempt;
use proto::temporal::api::failure::v1::Failure;

pub use crate::values::formats::machine::AttemptsCursor;
use crate::values::time::Timestamp;

/// Attempts of one activity, in order.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    ended: Vec<ActivityAttempt>,
    running: Option<ActivityAttempt>,
    pub(crate) scheduled_event_id: i64,
    pub(crate) next_attempt: i32,
    last_failure: Bytes,
}

impl Attempts {
    /// The activity is scheduled for the first time.
    pub(crate) fn scheduled(&mut self, event_id: i64) {
        self.scheduled_event_id = event_id;
        self.next_attempt = 1;
        self.running = None;
        self.last_failure = Bytes::new();
    }

    pub(crate) fn started(&mut self, time: i64, identity: String) {
        self.running = Some(ActivityAttempt {
            attempt: self.next_attempt,
            started_time: Some(Timestamp(time).to_proto()),
            worker_identity: identity,
            scheduled_event_id: self.scheduled_event_id,
            ..ActivityAttempt::default()
        });
    }

    /// The attempt under way has ended, with this encoded failure if it has failed. Without an attempt, this does
    /// nothing: the activity ended before a worker had it.
    pub(crate) fn ended(&mut self, time: proto::Timestamp, failure: Option<Bytes>) {
        let Some(mut attempt) = self.running.take() else { return };
        attempt.ended_time = Some(time);
        if let Some(failure) = failure {
            attempt.same_failure = !self.ended.is_empty() && failure == self.last_failure;
            if !attempt.same_failure {
                // A failure that does not decode is damaged, or too deep. The attempt is shown nevertheless.
                attempt.failure = Some(Failure::decode(failure.clone()).unwrap_or_default());
                self.last_failure = failure;
            }
        }
        self.ended.push(attempt);
    }

    /// The activity of a workflow has ended. Its id may be used again.
    pub(crate) fn closed(&mut self) {
        self.scheduled_event_id = 0;
    }

    /// The activity begins again with its first attempt.
    pub(crate) fn reset(&mut self) {
        self.next_attempt = 1;
    }

    #[cfg(test)]
    pub(crate) fn next_attempt(&self) -> i32 {
        self.running.as_ref().map_or(self.next_attempt, |running| running.attempt)
    }

    pub(crate) fn running(&mut self) -> Option<&mut ActivityAttempt> {
        self.running.as_mut()
    }

    /// Whether a page of this size is full.
    pub(crate) fn fill(&self, page_size: usize) -> bool {
        self.ended.len() >= page_size && self.running.is_none()
    }

    pub(crate) fn into_list(self) -> Vec<ActivityAttempt> {
        self.ended.into_iter().chain(self.running).collect()
    }
}
