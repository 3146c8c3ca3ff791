//! Workers that were told of a job, and have not come for it yet (docs/reference/job-protocol.md#idle-workers).
//!
//! One job wakes one worker. If that one is blocked or gone, the next one is woken a moment later.

use std::collections::BTreeMap;

/// How long the others leave a job to the worker that was woken for it.
const HEAD_START_MS: i64 = 50;
/// How many workers of one queue are on their way at a time.
const WOKEN_MAX: u64 = 64;

/// By queue: the end of each head start, and the token of its worker. The earliest comes first.
#[derive(Clone, Debug, Default)]
pub(super) struct WakeUps(BTreeMap<String, Vec<(i64, String)>>);

impl WakeUps {
    /// Wakes a worker for one of `ready` jobs.
    ///
    /// # Errors
    /// Enough workers are on their way, until this time.
    pub(super) fn wake(
        &mut self,
        queue: &str,
        token: &str,
        ready: u64,
        now: i64,
    ) -> Result<(), i64> {
        let woken = self.0.entry(queue.to_owned()).or_default();
        woken.retain(|(end, _)| now < *end);
        match woken.first() {
            Some((end, _)) if woken.len() as u64 >= ready.min(WOKEN_MAX) => Err(*end),
            _ => {
                woken.push((now + HEAD_START_MS, token.to_owned()));
                Ok(())
            }
        }
    }

    /// A queue is removed. The workers that were woken for it may never come.
    pub(super) fn forget(&mut self, queue: &str) {
        self.0.remove(queue);
    }

    /// A worker has come.
    pub(super) fn end(&mut self, queue: &str, token: &str) {
        let Some(woken) = self.0.get_mut(queue) else { return };
        woken.retain(|(_, other)| other != token);
        if woken.is_empty() {
            self.0.remove(queue);
        }
    }
}
