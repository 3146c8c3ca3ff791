//! A gRPC call as a whole. hyper passes each call as one future, which ends when the client has received the answer.

use std::cell::Cell;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use futures_util::FutureExt as _;
use hyper::rt::Executor;
use pin_project_lite::pin_project;
use tokio::time::{Instant, Sleep, sleep_until};

use super::task::ConnectionTask;
use super::{Call, Connection};

tokio::task_local! {
    /// When the client must have received the answer of the current call. Set when there is an answer.
    static TAKE_UNTIL: Cell<Option<Instant>>;
}

/// Sets a time limit for the client to receive the answer of the current call. After that, the call is cancelled, and
/// the memory of the answer is free.
pub fn take_answer_until(until: Instant) {
    // Tests call handlers without a connection.
    let _ = TAKE_UNTIL.try_with(|cell| cell.set(Some(until)));
}

/// Runs `serve`, and the calls that it gives to its executor. The end of `serve` cancels them.
pub async fn with_calls<F: Future<Output = ()>>(
    connection: Arc<Connection>,
    serve: impl FnOnce(CallExecutor) -> F,
) {
    let task = Arc::<ConnectionTask>::default();
    let executor =
        CallExecutor { connection: Arc::clone(&connection), task: Arc::downgrade(&task) };
    task.run(serve(executor).map(|()| connection.served())).await;
}

#[derive(Clone)]
pub struct CallExecutor {
    connection: Arc<Connection>,
    /// Weak, because hyper puts an executor into each call.
    task: Weak<ConnectionTask>,
}

impl<F> Executor<F> for CallExecutor
where
    F: Future + Send + 'static,
    F::Output: Send,
{
    fn execute(&self, call: F) {
        let served = Served { call, connection: self.connection.clone(), counted: None, end: None };
        if let Some(task) = self.task.upgrade() {
            task.add(TAKE_UNTIL.scope(Cell::new(None), served));
        }
    }
}

pin_project! {
    /// A call that is cancelled if its client does not receive the answer in time.
    ///
    /// This is not an async block, which would hold the call twice: once as an argument, and once as it runs.
    struct Served<F> {
        #[pin]
        call: F,
        connection: Arc<Connection>,
        // Counted from the first poll and not from the arrival: a busy server may start the call late.
        counted: Option<Call>,
        end: Option<Pin<Box<Sleep>>>,
    }
}

impl<F: Future> Future for Served<F> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let this = self.project();
        this.counted.get_or_insert_with(|| this.connection.call());
        if this.call.poll(context).is_ready() {
            return Poll::Ready(());
        }
        let Some(until) = TAKE_UNTIL.with(Cell::get) else {
            return Poll::Pending;
        };
        let end = this.end.get_or_insert_with(|| Box::pin(sleep_until(until)));
        end.as_mut().poll(context)
    }
}
