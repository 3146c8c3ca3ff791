//! While the load is light, one task polls all connections and shards, and commits for them
//! (docs/architecture.md#one-thread-serves-a-light-load).
//!
//! Tokio wakes a second thread as soon as two tasks are ready. With few callers, that thread finds almost nothing to do, and the wake-ups
//! and cold caches are a fifth of the server's CPU.
//!
//! Each [`guest`] still has a task of its own. A wake-up goes to the solo task while that is *open*, and to the guest's own task
//! otherwise. It closes when too many guests are due, when they work for long, or when the [`watchdog`] finds it stuck.

mod guest;
#[cfg(test)]
mod tests;
mod watchdog;
mod yields;

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use store::InlineCommits;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::task::coop::has_budget_remaining;

use self::guest::Guest;
use self::yields::{IS_IN_SOLO, may_block};
pub(crate) use self::yields::{yield_to_network, yield_to_ready};
use crate::sync::{Mutex, lock};

/// If more guests are due, other cores have enough to do.
const GUESTS_DUE_MAX: usize = 3;
/// The longest time that guests may work without a pause or a commit.
const WORK_MAX: Duration = Duration::from_millis(2);
/// The most commits of a turn. No thread may be reading the network meanwhile.
const COMMITS_MAX: usize = 4;

/// Cheap to clone. The solo task ends with the last copy. By default there is none, and guests are ordinary tasks.
#[derive(Clone, Default)]
pub(crate) struct Solo(Option<Arc<Running>>);

struct Running {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

struct Shared {
    /// Changes only under the lock of `state`. If it is false, no guest is due.
    is_open: AtomicBool,
    state: Mutex<State>,
    commits: Option<InlineCommits>,
    watchdog: Condvar,
}

#[derive(Default)]
struct State {
    due: VecDeque<Arc<Guest>>,
    /// Set while the solo task sleeps.
    sleeper: Option<Waker>,
    /// How often the solo task has been woken.
    turns: u64,
    /// Whether the watchdog sleeps.
    is_unwatched: bool,
    has_ended: bool,
}

impl Solo {
    /// Has no effect on a runtime with one thread: it has no wake-ups to save, and nothing could take over from a stuck turn.
    pub(crate) fn start(commits: Option<InlineCommits>) -> Self {
        if Handle::current().metrics().num_workers() < 2 {
            return Self::default();
        }
        let shared = Arc::new(Shared::new(commits));
        if let Err(error) = watchdog::start(Arc::clone(&shared)) {
            tracing::warn!(%error, "a thread cannot be started, so a light load needs more CPU");
            return Self::default();
        }
        Self::spawn(shared)
    }

    fn spawn(shared: Arc<Shared>) -> Self {
        let runner = Runner(Arc::clone(&shared));
        let task = tokio::spawn(poll_fn(move |context| runner.turn(context)));
        Self(Some(Arc::new(Running { shared, task })))
    }

    /// Makes `work` a guest. The caller must spawn the result, which ends, panics and is cancelled as `work` would.
    pub(crate) fn guest(
        &self,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> BoxFuture<'static, ()> {
        let work = Box::pin(work);
        match &self.0 {
            Some(running) => Box::pin(guest::OwnTask::new(work, Arc::clone(&running.shared))),
            None => work,
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    fn new(commits: Option<InlineCommits>) -> Self {
        let (state, watchdog) = Default::default();
        Self { is_open: true.into(), state, commits, watchdog }
    }

    /// Has the solo task poll a guest. Returns false if it is closed.
    fn try_enqueue(&self, guest: &Arc<Guest>) -> bool {
        if !self.is_open.load(Ordering::Relaxed) {
            return false;
        }
        let mut state = lock(&self.state);
        if !self.is_open.load(Ordering::Relaxed) || state.due.len() >= GUESTS_DUE_MAX {
            drop(state);
            self.close();
            return false;
        }
        state.due.push_back(Arc::clone(guest));
        if let Some(sleeper) = state.sleeper.take() {
            state.turns += 1;
            self.wake_watchdog(&mut state);
            drop(state);
            sleeper.wake();
        }
        true
    }

    /// Gives all that waits for the solo task to other threads. The watchdog opens it again.
    fn close(&self) {
        let mut state = lock(&self.state);
        self.is_open.store(false, Ordering::Relaxed);
        self.wake_watchdog(&mut state);
        let due = std::mem::take(&mut state.due);
        drop(state);
        self.commits.iter().for_each(InlineCommits::release);
        due.iter().for_each(|guest| guest.wake_own_task());
    }

    fn wake_watchdog(&self, state: &mut State) {
        if std::mem::take(&mut state.is_unwatched) {
            self.watchdog.notify_one();
        }
    }
}

/// The solo task.
struct Runner(Arc<Shared>);

impl Runner {
    fn turn(&self, context: &Context<'_>) -> Poll<()> {
        let Self(shared) = self;
        shared.commits.iter().for_each(InlineCommits::hold);
        self.poll_due();
        // The commit comes last, so that no answer waits for it.
        for _ in 0..COMMITS_MAX {
            if !may_block() || !shared.commits.as_ref().is_some_and(InlineCommits::commit_held) {
                break;
            }
            self.poll_due();
        }
        shared.commits.iter().for_each(InlineCommits::release);
        let mut state = lock(&shared.state);
        if state.due.is_empty() {
            state.sleeper = Some(context.waker().clone());
        } else {
            state.turns += 1;
            context.waker().wake_by_ref();
        }
        Poll::Pending
    }

    fn poll_due(&self) {
        let (Self(shared), began) = (self, Instant::now());
        let next = || lock(&shared.state).due.pop_front();
        while let Some(guest) = next() {
            IS_IN_SOLO.set(true);
            guest.poll();
            IS_IN_SOLO.set(false);
            // The guests share the budget of this task. Without it, they could do nothing.
            if !has_budget_remaining() || began.elapsed() > WORK_MAX {
                shared.close();
            }
        }
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        lock(&self.0.state).has_ended = true;
        self.0.close();
    }
}
