//! The server checks one password at a time. Strangers wait for that in a queue, and a user whom the server knows skips it
//! with one check at a time. So neither a flood of guesses nor a flood of one user's sign-ins delays the other known users
//! by more than a few checks (docs/reference/security.md#wrong-passwords).

use std::collections::HashSet;

use base::sync::{Mutex, lock};
use tokio::sync::Semaphore;

/// A check takes about 50 ms.
const WAITING_MAX: usize = 32;

pub struct PasswordQueue {
    places: Semaphore,
    turn: Semaphore,
    /// The users with a check that has skipped the queue and is not done.
    skipping: Mutex<HashSet<String>>,
}

impl Default for PasswordQueue {
    fn default() -> Self {
        let (places, turn) = (Semaphore::new(WAITING_MAX), Semaphore::new(1));
        Self { places, turn, skipping: Mutex::default() }
    }
}

impl PasswordQueue {
    /// Runs the check of a known user at once, unless that user has one running. Runs any other check after those that came
    /// before. `None` if too many of them wait.
    pub async fn in_turn<T>(
        &self,
        known_user: Option<&str>,
        check: impl Future<Output = T>,
    ) -> Option<T> {
        if let Some(_skip) = known_user.and_then(|user| self.skip(user)) {
            return Some(check.await);
        }
        let _place = self.places.try_acquire().ok()?;
        let _turn = self.turn.acquire().await.ok()?;
        Some(check.await)
    }

    fn skip<'a>(&'a self, user: &'a str) -> Option<Skip<'a>> {
        let is_first = lock(&self.skipping).insert(user.to_owned());
        is_first.then(|| Skip { queue: self, user })
    }
}

/// Lets the user skip the queue again when it is dropped, also if the visitor has disconnected.
struct Skip<'a> {
    queue: &'a PasswordQueue,
    user: &'a str,
}

impl Drop for Skip<'_> {
    fn drop(&mut self) {
        lock(&self.queue.skipping).remove(self.user);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_user_skips_the_queue_with_one_check_at_a_time() {
        let queue = PasswordQueue::default();
        let skips = |user| queue.in_turn(Some(user), ready(())).now_or_never().is_some();
        let mut running =
            [None, Some("eve")].map(|user| Box::pin(queue.in_turn(user, pending::<()>())));
        assert!(running.iter_mut().all(|check| check.now_or_never().is_none()));
        assert!(!skips("eve") && !skips("eve") && skips("admin"));
        let [_stranger, eve] = running;
        drop(eve);
        assert!(skips("eve"));
    }
}
