//! What workloads need from the test that plays them: calls, time, chance, and a place for problems.

use std::fmt::Display;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use client::Method;
use futures_util::future::BoxFuture;
use prost::Message as _;
use proto::Request;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, ListWorkflowExecutionsRequest,
};
use tonic::{Code, Status};

/// A time of [`World::now`], or a span.
pub type Millis = u64;

/// The backoff between two tries: the first one, and the longest.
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
    /// Whether a fault may have kept a node from answering the pings of the others so far.
    fn may_have_had_silent_node(&self) -> bool {
        false
    }
    /// Records an error of the server.
    fn problem(&self, text: String);
    /// Counts something for the summary.
    fn count(&self, what: &'static str);
    /// Whether load slows the servers down. Then a poller ends its workflow task before it takes the next, or all might time out.
    fn needs_backpressure(&self) -> bool {
        false
    }
    /// Lets a client rest, and returns whether it should begin its next piece of work.
    fn goes_on(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }
    /// Adds a line to the trace, if there is one.
    fn note(&self, _text: &dyn Display) {}
}

/// A client of a [`World`]. Cheap to clone.
#[derive(Clone)]
pub struct Caller {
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
    pub fn new(world: Arc<dyn World>) -> Self {
        Self { world, numbers: Arc::default() }
    }

    /// A client of another connection. The marks of the two differ.
    pub(crate) fn through(&self, world: Arc<dyn World>) -> Self {
        Self { world, numbers: Arc::clone(&self.numbers) }
    }

    /// A number that nothing else has.
    pub fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// A name that nothing else has.
    pub fn mark(&self, prefix: &str) -> String {
        format!("{prefix}-{}", self.number())
    }

    pub fn percent(&self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub fn one_of<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize]
    }

    pub fn backoff(&self) -> Backoff<'_> {
        Backoff { caller: self, time: 0 }
    }

    pub async fn attempt<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> Result<R::Response, Status> {
        let answer = self.send(Method::of::<R>(), about, request.encode_to_vec().into()).await?;
        R::Response::decode(answer).map_err(|error| Status::data_loss(error.to_string()))
    }

    /// Repeats a call until the server has decided it.
    pub async fn call<R: Request>(&self, about: &str, request: &R) -> Result<R::Response, Status> {
        self.call_until_answered(about, request).await.0
    }

    /// As [`Self::call`]. Also returns whether there was an earlier try, which the server may have received or may still receive.
    pub async fn call_until_answered<R: Request>(
        &self,
        about: &str,
        request: &R,
    ) -> (Result<R::Response, Status>, bool) {
        let mut backoff = self.backoff();
        let mut repeated = false;
        loop {
            match self.attempt(about, request).await {
                Err(status) if is_retryable(&status) => backoff.wait().await,
                answer => return (answer, repeated),
            }
            repeated = true;
        }
    }

    /// Repeats a call that the server has no reason to refuse. Here and in all workloads, `None` follows a problem.
    pub async fn must<R: Request>(&self, about: &str, request: &R) -> Option<R::Response> {
        match self.call(about, request).await {
            Ok(response) => Some(response),
            Err(status) => self.refused::<R, _>(about, &status),
        }
    }

    /// As [`Self::must`], but the call may also be refused with `code`. Returns whether it has succeeded.
    pub async fn may<R: Request>(&self, about: &str, request: &R, code: Code) -> Option<bool> {
        match self.call(about, request).await {
            Err(status) if status.code() != code => self.refused::<R, _>(about, &status),
            answer => Some(answer.is_ok()),
        }
    }

    /// As [`Self::must`], for a call that the server does not recognise when it comes again. Only a repeat may be refused with `code`.
    pub async fn once<R: Request>(&self, about: &str, request: &R, code: Code) -> Option<()> {
        match self.call_until_answered(about, request).await {
            (Err(status), is_repeat) if !is_repeat || status.code() != code => {
                self.refused::<R, _>(about, &status)
            }
            _ => Some(()),
        }
    }

    /// All events of a run that exists.
    pub async fn history(
        &self,
        namespace: &str,
        id: &str,
        run_id: &str,
    ) -> Option<Vec<HistoryEvent>> {
        match self.try_history(namespace, id, run_id).await {
            Ok(events) => Some(events),
            Err(status) => self.refused::<GetWorkflowExecutionHistoryRequest, _>(id, &status),
        }
    }

    pub async fn try_history(
        &self,
        namespace: &str,
        id: &str,
        run_id: &str,
    ) -> Result<Vec<HistoryEvent>, Status> {
        let mut request = GetWorkflowExecutionHistoryRequest {
            namespace: namespace.to_owned(),
            execution: client::parts::execution(id, run_id),
            ..Default::default()
        };
        let mut events = Vec::new();
        loop {
            let page = self.call(id, &request).await?;
            events.extend(page.history.unwrap_or_default().events);
            if page.next_page_token.is_empty() {
                return Ok(events);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    pub async fn list(&self, namespace: &str, query: &str) -> Option<Vec<WorkflowExecutionInfo>> {
        let mut request = ListWorkflowExecutionsRequest {
            namespace: namespace.to_owned(),
            query: query.to_owned(),
            ..Default::default()
        };
        let mut all = Vec::new();
        loop {
            let page = self.must(namespace, &request).await?;
            all.extend(page.executions);
            if page.next_page_token.is_empty() {
                return Some(all);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    pub fn refused<R: Request, T>(&self, about: &str, status: &Status) -> Option<T> {
        self.fail(about, format_args!("{} is refused: {status}", R::METHOD))
    }

    pub fn report(&self, about: &str, problems: &[String]) {
        problems.iter().for_each(|problem| self.problem(format!("{about}: {problem}")));
    }

    pub fn fail<T>(&self, about: &str, problem: impl Display) -> Option<T> {
        self.problem(format!("{about}: {problem}"));
        None
    }

    pub fn check(&self, holds: bool, about: &str, problem: impl Display) {
        if !holds {
            self.problem(format!("{about}: {problem}"));
        }
    }

    /// Checks that something which the server had to hold back until `due` has not happened before.
    pub fn check_not_early(&self, about: &str, happened: Millis, due: Millis) {
        let early = due.saturating_sub(happened);
        self.check(early <= self.clock_error(), about, format_args!("it is {early} ms early"));
    }
}

/// A backoff that grows.
pub struct Backoff<'c> {
    caller: &'c Caller,
    time: Millis,
}

impl Backoff<'_> {
    pub async fn wait(&mut self) {
        self.time = (2 * self.time).clamp(BACKOFF.0, BACKOFF.1);
        self.caller.sleep(self.time / 2 + self.caller.below(self.time / 2)).await;
    }
}

/// Whether a client makes a call again after this error.
pub fn is_retryable(status: &Status) -> bool {
    !client::is_answer(status) || matches!(status.code(), Code::ResourceExhausted | Code::Aborted)
}

/// Whether the server refuses a query or an update because several workflow tasks in a row have failed or timed out.
pub fn is_failing_task(status: &Status) -> bool {
    status.code() == Code::FailedPrecondition
        && status.message().ends_with("Workflow Task in failed state.")
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // After a panic, the test has failed already.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
