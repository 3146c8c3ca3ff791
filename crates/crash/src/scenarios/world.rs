//! What scenarios need from the test that plays them: calls, time, chance, and a place for problems.

use std::fmt::Display;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use client::Method;
use futures_util::future::BoxFuture;
use prost::Message as _;
use proto::Request;
use tonic::{Code, Status};

/// A time of [`World::now`], or a span.
pub type Millis = u64;

/// The scenarios have a namespace of their own, so that no other check meets their workflows.
pub(super) const NAMESPACE: &str = "scenarios";
/// The pause between two tries: the first one, and the longest.
const BACKOFF: (Millis, Millis) = (100, 1_000);

/// A simulated cluster, or real processes.
pub trait World: Send + Sync {
    /// Makes one attempt of a call. `about` is for the trace.
    fn send<'w>(
        &'w self,
        method: Method,
        about: &'w str,
        request: Bytes,
    ) -> BoxFuture<'w, Result<Bytes, Status>>;
    fn sleep(&self, span: Millis) -> BoxFuture<'static, ()>;
    /// Never runs backwards.
    fn now(&self) -> Millis;
    /// A random number from 0 to `end`, without `end`.
    fn below(&self, end: u64) -> u64;
    /// How long a poll for jobs may wait.
    fn poll_time(&self) -> Millis;
    /// By how much the clocks of the servers may have shortened a span so far.
    fn clock_error(&self) -> Millis;
    /// Whether all servers have had the same time so far.
    fn clocks_agree(&self) -> bool;
    /// Whether planned restarts are the only faults. Then nothing may run twice.
    fn is_gentle(&self) -> bool;
    /// Records an error of the server.
    fn problem(&self, text: String);
    /// Counts something for the summary.
    fn count(&self, what: &'static str);
    /// Adds a line to the trace, if there is one.
    fn note(&self, _text: &dyn Display) {}
}

/// A client of a [`World`]. Cheap to clone.
#[derive(Clone)]
pub(super) struct Caller {
    world: Arc<dyn World>,
    numbers: Arc<AtomicU64>,
}

impl Deref for Caller {
    type Target = dyn World;

    fn deref(&self) -> &Self::Target {
        &*self.world
    }
}

impl Caller {
    pub(super) fn new(world: Arc<dyn World>) -> Self {
        Self { world, numbers: Arc::default() }
    }

    /// A number that nothing else has.
    pub(super) fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// A name that nothing else has.
    pub(super) fn mark(&self, prefix: &str) -> String {
        format!("{prefix}-{}", self.number())
    }

    pub(super) fn percent(&self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(super) fn one_of<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize]
    }

    pub(super) fn backoff(&self) -> Backoff<'_> {
        Backoff { caller: self, pause: 0 }
    }

    pub(super) async fn attempt<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> Result<R::Response, Status> {
        let answer = self.send(Method::of::<R>(), about, request.encode_to_vec().into()).await?;
        R::Response::decode(answer).map_err(|error| Status::data_loss(error.to_string()))
    }

    /// Repeats a call until the server has decided it.
    pub(super) async fn call<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> Result<R::Response, Status> {
        let mut backoff = self.backoff();
        loop {
            match self.attempt(about, request).await {
                Err(status) if is_retryable(&status) => backoff.wait().await,
                answer => return answer,
            }
        }
    }

    /// Repeats a call that the server has no reason to refuse. Here and in all scenarios, `None` follows a problem.
    pub(super) async fn must<R: Request>(&self, about: &str, request: &R) -> Option<R::Response> {
        match self.call(about, request).await {
            Ok(response) => Some(response),
            Err(status) => self.fail(about, format_args!("{} is refused: {status}", R::METHOD)),
        }
    }

    /// As [`Self::must`], but the call may also be refused with `code`. Returns whether it has succeeded.
    pub(super) async fn may<R: Request>(
        &self,
        about: &str,
        request: &R,
        code: Code,
    ) -> Option<bool> {
        match self.call(about, request).await {
            Err(status) if status.code() != code => {
                self.fail(about, format_args!("{} is refused: {status}", R::METHOD))
            }
            answer => Some(answer.is_ok()),
        }
    }

    pub(super) fn fail<T>(&self, about: &str, problem: impl Display) -> Option<T> {
        self.problem(format!("{about}: {problem}"));
        None
    }

    pub(super) fn check(&self, holds: bool, about: &str, problem: impl Display) {
        if !holds {
            self.problem(format!("{about}: {problem}"));
        }
    }

    /// Checks that something which the server had to hold back until `due` has not happened before.
    pub(super) fn check_not_early(&self, about: &str, happened: Millis, due: Millis) {
        let early = due.saturating_sub(happened);
        self.check(early <= self.clock_error(), about, format_args!("it is {early} ms early"));
    }
}

/// Pauses that grow.
pub(super) struct Backoff<'c> {
    caller: &'c Caller,
    pause: Millis,
}

impl Backoff<'_> {
    pub(super) async fn wait(&mut self) {
        self.pause = (2 * self.pause).clamp(BACKOFF.0, BACKOFF.1);
        self.caller.sleep(self.pause / 2 + self.caller.below(self.pause / 2)).await;
    }
}

/// Whether a client makes a call again after this error.
pub fn is_retryable(status: &Status) -> bool {
    !client::is_answer(status) || matches!(status.code(), Code::ResourceExhausted | Code::Aborted)
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // After a panic, the test has failed already.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
