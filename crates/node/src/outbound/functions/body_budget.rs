//! Limits the bytes of the calls under way, if the process has little memory. A call keeps its body until the app has answered, because
//! a redirect or a lost worker needs it again.

use std::sync::Arc;
use std::time::Duration;

use base::fair_semaphore::FairSemaphore;
use base::hash::HashMap;
use base::memory_limit::scaled;
use base::sync::{Mutex, lock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

/// An eighth of ample memory.
const BYTES_MAX: usize = 256 << 20;
/// What a call takes until it is claimed, when its size becomes known. A larger body counts only as this much.
const ESTIMATE: u32 = 4 << 20;
const CHECK_EVERY: Duration = Duration::from_millis(20);
/// The caches may be full for a reason that no wait removes.
const BACKPRESSURE_MAX: Duration = Duration::from_secs(5);

/// A namespace, and the id of a function.
type Function = (Uuid, String);

pub(super) struct BodyBudget {
    bytes: Arc<Semaphore>,
    /// Each function may make one call beyond the budget, so that the long calls of another one cannot stop it.
    beyond: Mutex<HashMap<Function, Arc<Semaphore>>>,
    turnstiles: Arc<FairSemaphore<Function>>,
}

pub(super) struct BodyPermit(OwnedSemaphorePermit);

impl BodyBudget {
    /// `None` with ample memory.
    pub(super) fn of_process() -> Option<Self> {
        Some(scaled(BYTES_MAX)).filter(|bytes| *bytes < BYTES_MAX).map(Self::new)
    }

    fn new(bytes: usize) -> Self {
        Self {
            bytes: Arc::new(Semaphore::new(bytes)),
            beyond: Mutex::default(),
            turnstiles: FairSemaphore::new(1, usize::MAX),
        }
    }

    /// Takes another permit first, so that a call holds no bytes while it waits for that one. The calls of a function do this one
    /// after the other, so that those that wait for bytes do not hold all of the other permits.
    pub(super) async fn take_after<P>(
        &self,
        other: impl Future<Output = P>,
        function: Function,
        are_caches_overfull: impl Fn() -> bool,
    ) -> (P, Option<BodyPermit>) {
        let _turn = self.turnstiles.take(function.clone()).await;
        (other.await, self.take(function, are_caches_overfull).await)
    }

    /// The semaphores are never closed, so there is always a permit.
    async fn take(
        &self,
        function: Function,
        are_caches_overfull: impl Fn() -> bool,
    ) -> Option<BodyPermit> {
        let within = async {
            let permit = Arc::clone(&self.bytes).acquire_many_owned(ESTIMATE).await;
            let _ = timeout(BACKPRESSURE_MAX, room_in_caches(are_caches_overfull)).await;
            permit
        };
        let beyond = async { self.beyond_for(function).acquire_owned().await };
        let permit = tokio::select! {
            biased;
            permit = within => permit,
            permit = beyond => permit,
        };
        permit.ok().map(BodyPermit)
    }

    fn beyond_for(&self, function: Function) -> Arc<Semaphore> {
        let mut all = lock(&self.beyond);
        all.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        Arc::clone(all.entry(function).or_insert_with(|| Arc::new(Semaphore::new(1))))
    }
}

/// A run that has ended cannot leave its cache until the event bus has taken its last event. Calls must not end runs faster than that.
async fn room_in_caches(are_caches_overfull: impl Fn() -> bool) {
    while are_caches_overfull() {
        sleep(CHECK_EVERY).await;
    }
}

impl BodyPermit {
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        let surplus = self.0.num_permits().saturating_sub(bytes.max(1));
        drop(self.0.split(surplus));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn large_calls_wait_but_stop_no_other_function() {
        let budget = BodyBudget::new(5 << 20);
        let take = |name: &str| {
            budget.take((Uuid::nil(), name.to_owned()), || false).now_or_never().flatten()
        };
        let (mut first, _beyond) = (take("a").unwrap(), take("a").unwrap());
        assert!(take("a").is_none());
        assert!(take("b").is_some());
        first.shrink_to(1 << 20);
        assert!(take("a").is_some());
    }

    #[tokio::test]
    async fn calls_that_wait_leave_the_permits_to_others() {
        let (budget, others) = (BodyBudget::new(5 << 20), Semaphore::new(0));
        let call = || budget.take_after(others.acquire(), Function::default(), || false);
        let mut calls = Box::pin(futures_util::future::join_all((0..10).map(|_| call())));
        assert!(calls.as_mut().now_or_never().is_none());
        assert_eq!(budget.bytes.available_permits(), 5 << 20);
        others.add_permits(10);
        assert!(calls.as_mut().now_or_never().is_none());
        assert_eq!(others.available_permits(), 7, "two calls run, and one waits for bytes");
    }

    #[tokio::test(start_paused = true)]
    async fn full_caches_delay_calls_but_do_not_stop_them() {
        let (budget, began) = (BodyBudget::new(5 << 20), tokio::time::Instant::now());
        let _beyond = budget.take(Function::default(), || true).await.unwrap();
        assert_eq!(began.elapsed(), Duration::ZERO);
        assert!(budget.take(Function::default(), || true).await.is_some());
        assert!(began.elapsed() >= BACKPRESSURE_MAX);
    }
}
