//! Renews the server's lock of one job, and says when it is lost.

use std::sync::Arc;
use std::time::Duration;

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{self as api, Extend, RecoverStalled, outcome};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::link::Answer;
use super::session::KILL_AFTER;
use super::worker::Worker;

pub(super) const LOCK: Duration = Duration::from_secs(10);
/// The server gives a job to another runner this long after the end of its lock. By then, the first runner has killed its command.
pub(super) const GRACE: Duration = KILL_AFTER.saturating_add(Duration::from_secs(1));
const LOCK_MAX: Duration = Duration::from_secs(120);
const EXTEND_EVERY_SECONDS: u64 = 2;
const RETAKE_WITHIN: Duration = Duration::from_secs(2);

pub(super) struct Lock {
    /// Closed when the lock is lost.
    held: watch::Receiver<Held>,
    renewer: AbortHandle,
}

struct Held {
    token: String,
    /// `None` before the first `extend`. The answer to a `take` proves nothing: it may have waited for a runner that was frozen.
    until: Option<Instant>,
}

impl Held {
    fn is_certain(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() < until)
    }
}

impl Lock {
    pub(super) fn keep(worker: Arc<Worker>, id: String, token: watch::Receiver<String>) -> Self {
        let (sender, held) = watch::channel(Held { token: token.borrow().clone(), until: None });
        let renewer =
            tokio::spawn(Renewer { worker, id, token, held: sender }.run()).abort_handle();
        Self { held, renewer }
    }

    pub(super) fn token(&self) -> String {
        self.held.borrow().token.clone()
    }

    pub(super) fn is_certain(&self) -> bool {
        self.held.has_changed().is_ok() && self.held.borrow().is_certain()
    }

    /// Waits until the lock is certain or lost.
    pub(super) async fn settled(&self) {
        let _ = self.held.clone().wait_for(Held::is_certain).await;
    }

    pub(super) async fn lost(&self) {
        let _ = self.held.clone().wait_for(|_| false).await;
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.renewer.abort();
    }
}

struct Renewer {
    worker: Arc<Worker>,
    id: String,
    token: watch::Receiver<String>,
    held: watch::Sender<Held>,
}

impl Renewer {
    /// Returns when the lock is lost.
    async fn run(mut self) {
        let began = Instant::now();
        loop {
            // The more work a repeat would waste, the longer the server may be away.
            let duration = (began.elapsed() / 10).clamp(LOCK, LOCK_MAX);
            let token = self.token.borrow_and_update().clone();
            let Some(answer) = self.extend(token.clone(), duration).await else { return };
            if let Some(outcome::Kind::Ids(lost)) = answer.outcome {
                if lost.ids.is_empty() {
                    self.held.send_replace(Held { token, until: Some(answer.asked_at + duration) });
                } else if self.take_again().await {
                    continue;
                } else {
                    return;
                }
            }
            // All locks wake at the same moments, and so share their commits.
            let origin = self.worker.started_at;
            let next = (origin.elapsed().as_secs() + 1).next_multiple_of(EXTEND_EVERY_SECONDS);
            sleep_until(origin + Duration::from_secs(next)).await;
        }
    }

    /// `None` if the lock runs out first, and another machine may take the job.
    async fn extend(&self, token: String, duration: Duration) -> Option<Answer> {
        let locks = vec![api::Lock { id: self.id.clone(), token, new_token: None }];
        let extend = Extend { locks, lock_ms: duration.as_millis() as u64, ..Extend::default() };
        let until = self.held.borrow().until;
        let is_too_late = async {
            sleep_until(until?).await;
            while self.worker.is_alone() {
                sleep(LOCK).await;
            }
            Some(())
        };
        tokio::select! {
            biased;
            answer = self.worker.reports.send(Kind::Extend(extend)) => answer.ok(),
            Some(()) = is_too_late => None,
        }
    }

    /// If the lock of the only machine has merely run out, its runner gets the job again, and the command can go on.
    async fn take_again(&mut self) -> bool {
        if self.token.has_changed().unwrap_or(false) {
            return true;
        }
        if self.held.borrow().is_certain() || !self.worker.is_alone() {
            return false;
        }
        let _ = self.worker.reports.send(Kind::RecoverStalled(RecoverStalled::default())).await;
        matches!(timeout(RETAKE_WITHIN, self.token.changed()).await, Ok(Ok(())))
    }
}
