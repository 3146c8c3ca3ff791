//! Runs a connection and all its calls in one task.
//!
//! An HTTP/2 connection and its calls share their state, and wake each other for each frame. As tasks of their own, they move between
//! the cores, which costs an eighth of the server's CPU under load. And a client with many calls would get more turns than one with few.
//!
//! So a call that computes for long delays the others of its connection. Such work belongs to [`base::offload`].

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use base::sync::{Mutex, lock};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use futures_util::task::AtomicWaker;
use tokio::task::coop::{has_budget_remaining, poll_proceed};
use tokio::time::Instant;

/// This much work costs one unit of the task's budget. Tokio gives it 128 units, so a turn ends after about 3 ms.
const BUDGET_UNIT: Duration = Duration::from_micros(25);

const ASLEEP: u8 = 0;
const RUNNING: u8 = 1;
/// Something was woken since the task has last looked.
const WOKEN: u8 = 2;

#[derive(Default)]
pub(super) struct ConnectionTask {
    /// The calls that have not begun.
    added: Mutex<Vec<BoxFuture<'static, ()>>>,
    state: AtomicU8,
    waker: AtomicWaker,
}

impl ConnectionTask {
    /// If the call panics, the others go on. It must not hold the task, which holds it.
    pub(super) fn add(self: &Arc<Self>, call: impl Future<Output = ()> + Send + 'static) {
        lock(&self.added).push(Box::pin(AssertUnwindSafe(call).catch_unwind().map(drop)));
        self.wake_by_ref();
    }

    /// Runs the connection and its calls in the order in which they are woken. The end of the connection cancels the calls.
    pub(super) async fn run(self: Arc<Self>, connection: impl Future<Output = ()>) {
        let (connection, waker) = (pin!(connection), Waker::from(Arc::clone(&self)));
        let mut members = FuturesUnordered::new();
        members.push(Member(Either::Left(connection.map(|()| Ended::Connection))));
        let of_call =
            |call: BoxFuture<'static, ()>| Member(Either::Right(call.map(|()| Ended::Call)));
        poll_fn(|context| {
            self.waker.register(context.waker());
            loop {
                ready!(poll_proceed(context)).made_progress();
                self.state.swap(RUNNING, Ordering::AcqRel);
                members.extend(lock(&self.added).drain(..).map(of_call));
                match members.poll_next_unpin(&mut Context::from_waker(&waker)) {
                    Poll::Ready(Some(Ended::Connection) | None) => return Poll::Ready(()),
                    Poll::Pending if self.falls_asleep() => return Poll::Pending,
                    Poll::Ready(Some(Ended::Call)) | Poll::Pending => {}
                }
            }
        })
        .await;
    }

    fn falls_asleep(&self) -> bool {
        self.state.compare_exchange(RUNNING, ASLEEP, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

impl Wake for ConnectionTask {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        // If a task wakes itself, Tokio wakes another thread for it.
        if self.state.swap(WOKEN, Ordering::AcqRel) == ASLEEP {
            self.waker.wake();
        }
    }
}

enum Ended {
    Connection,
    Call,
}

/// The connection or a call. Each poll counts against the task's budget, so that other tasks get their turns.
struct Member<F>(F);

impl<F: Future + Unpin> Future for Member<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if !has_budget_remaining() {
            // Only this makes `FuturesUnordered` stop. Otherwise it would poll all other members in vain.
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let began = Instant::now();
        let polled = self.0.poll_unpin(context);
        let units = 1 + began.elapsed().as_micros() / BUDGET_UNIT.as_micros();
        for _ in (0..units).take_while(|_| has_budget_remaining()) {
            let _ = poll_proceed(context).map(|unit| unit.made_progress());
        }
        polled
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_flood_of_calls_leaves_turns_to_other_tasks_and_each_call_is_polled_once() {
        const CALLS: usize = 10_000;
        let (task, polls) = (Arc::<ConnectionTask>::default(), Arc::<AtomicUsize>::default());
        for polls in vec![Arc::clone(&polls); CALLS] {
            task.add(poll_fn(move |_| {
                polls.fetch_add(1, Ordering::Relaxed);
                Poll::Pending
            }));
        }
        tokio::spawn(task.run(std::future::pending()));
        let mut seen = 0;
        while seen < CALLS {
            tokio::task::yield_now().await;
            let before = std::mem::replace(&mut seen, polls.load(Ordering::Relaxed));
            assert!(seen - before < 1000, "{} calls in one turn", seen - before);
        }
        assert_eq!(seen, CALLS);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_wake_up_from_another_thread_is_lost() {
        let task = Arc::<ConnectionTask>::default();
        let connection = async {
            for _ in 0..10_000 {
                let (answer, answered) = oneshot::channel();
                task.add(async { answer.send(tokio::spawn(async {}).await).unwrap() });
                answered.await.unwrap().unwrap();
            }
        };
        let run = Arc::clone(&task).run(connection);
        tokio::time::timeout(Duration::from_secs(60), run).await.unwrap();
    }

    #[tokio::test]
    async fn a_call_that_works_for_long_ends_the_turn() {
        let (task, ended) = (Arc::<ConnectionTask>::default(), Arc::<AtomicUsize>::default());
        for ended in vec![Arc::clone(&ended); 3] {
            task.add(async move {
                let began = Instant::now();
                while began.elapsed() < 128 * BUDGET_UNIT {}
                ended.fetch_add(1, Ordering::Relaxed);
            });
        }
        tokio::spawn(task.run(std::future::pending()));
        tokio::spawn(async move { assert!(ended.load(Ordering::Relaxed) <= 1) }).await.unwrap();
    }

    #[tokio::test]
    async fn a_call_that_panics_leaves_the_others_alone() {
        let (task, (answer, answered)) = (Arc::<ConnectionTask>::default(), oneshot::channel());
        task.add(async { panic!("in a call") });
        task.add(async { answer.send(()).unwrap() });
        task.run(answered.map(Result::unwrap)).await;
    }
}
