//! Makes the calls that executions ask for: requests to Nexus handlers, and completion callbacks. The answer goes back
//! to the execution as an input. If a crash loses a call, its execution asks for it again.

use std::sync::Arc;
use std::time::Duration;

use base::fair_semaphore::{FairSemaphore, Permit};
use engine::Namespace;
use engine::execution::{
    CallbackAnswer, CallbackCall, Kind, NexusAnswer, NexusCall, OutsideCall, callback_answered,
    nexus_answered,
};
use engine::workflows::nexus::answer::{refused, to_cancel, to_start};
use engine::workflows::nexus::callback::TOKEN_HEADER;
use engine::workflows::nexus::failure::handler_failure;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::nexus::v1::Request;
use proto::temporal::api::nexus::v1::request::Variant;
use store::ExecutionKey;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::breaker::{Breakers, Destination, destination};
use super::endpoints::{Endpoint, Endpoints, Target, Worker};
use super::http_client::{HttpClient, LargePermit, call_failure};
use super::system::{self, SystemEndpoint};
use super::tasks::NexusTasks;
use super::{json, wire};
use crate::matching::Matching;
use crate::outbound::callback_tokens::{CallbackTokens, TokenHolder};
use crate::outbound::calls::{AGAIN_AFTER, CallsMax, Executions, Permits, guarded, make_all};
use crate::registry::namespaces::NamespaceLookup;

/// The part of a request's time that is reserved for its way to the worker and back.
const MARGIN: Duration = Duration::from_secs(2);
/// If a call waited for longer than this, its execution is asked whether it still wants the answer.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// The limits on concurrent calls. The one per destination is the same as in Temporal's server.
const CALLS_MAX: CallsMax = CallsMax { of_destination: 100, of_namespace: 250, of_node: 1000 };
/// The most worker commands of one namespace at a time. Commands for dead workers wait until they
/// time out, so they have their own permits and take none from Nexus requests.
const COMMANDS_MAX: usize = 1000;

pub(crate) struct OutsideCalls {
    pub executions: Executions,
    pub matching: Matching,
    pub endpoints: Arc<Endpoints>,
    pub system: SystemEndpoint,
    /// Requests that wait for a worker.
    pub tasks: Arc<NexusTasks>,
    /// Pause calls to destinations that fail.
    pub breakers: Arc<Breakers>,
    pub limits: CallLimits,
    pub http: HttpClient,
    /// With access control, handlers get signed tokens.
    pub callback_tokens: Option<CallbackTokens>,
}

/// Limits how many calls are made at a time.
pub(crate) struct CallLimits {
    calls: Permits<Destination>,
    pub(super) commands: Arc<FairSemaphore<Uuid>>,
}

impl Default for CallLimits {
    fn default() -> Self {
        Self {
            calls: Permits::new(CALLS_MAX),
            commands: FairSemaphore::new(COMMANDS_MAX, usize::MAX),
        }
    }
}

impl OutsideCalls {
    /// Makes all calls that come in, until all senders are gone.
    pub(crate) async fn run(self, calls: mpsc::UnboundedReceiver<(ExecutionKey, OutsideCall)>) {
        let this = Arc::new(self);
        make_all(calls, |(key, call)| Arc::clone(&this).serve(key, call)).await;
    }

    async fn serve(self: Arc<Self>, key: ExecutionKey, call: OutsideCall) {
        match call {
            OutsideCall::Nexus(call) => self.nexus(&key, *call).await,
            OutsideCall::Callback(call) => self.callback(&key, *call).await,
            OutsideCall::CancelActivity(command) => {
                self.cancel_activity(key.namespace, *command).await
            }
        }
    }

    async fn nexus(&self, key: &ExecutionKey, call: NexusCall) {
        let Some(namespace) = self.executions.namespace(key).await else {
            return;
        };
        let destination = destination(key.namespace, &call.endpoint);
        let id = call.scheduled_event_id;
        let kind = Kind::of(key.kind).unwrap_or(Kind::Workflow);
        let cancel = matches!(call.request.variant, Some(Variant::CancelOperation(_)));
        let attempt = call.attempt;
        let record = |answer| {
            let input = nexus_answered(kind, (id, attempt, cancel), Box::new(answer));
            self.executions.record(key, input)
        };
        // Calls to the system endpoint take no permits. They need no connection, and reads that
        // wait on a stream could otherwise hold all permits and block the append that they wait
        // for.
        if &*call.endpoint == system::ENDPOINT {
            record(self.system.ask(&namespace, call).await).await;
            return;
        }
        let is_wanted = || async {
            let run_id = Some(key.run_id);
            let execution = Arc::clone(&key.id);
            let shards = &self.executions.shards;
            let read = shards.read_outline(&namespace, kind, execution, run_id, move |state| {
                state.awaits_nexus_answer(id)
            });
            matches!(read.await, Ok(true))
        };
        let came = Instant::now();
        let Some(_permits) = self.permits(&destination, is_wanted).await else {
            return;
        };
        if came.elapsed() > WAIT_MAX && !is_wanted().await {
            return;
        }
        let is_down =
            |answer: &NexusAnswer| matches!(answer, NexusAnswer::Refused { retryable: true, .. });
        let mut large = None;
        let asked = self.ask(&namespace, call, &mut large);
        let asked = self.make(&destination, asked, is_down);
        let answer =
            asked.await.unwrap_or_else(|failure| NexusAnswer::Refused { failure, retryable: true });
        record(answer).await;
    }

    /// Waits until a call may be made. `None` if the call is no longer wanted.
    async fn permits<F>(
        &self,
        destination: &Destination,
        is_wanted: impl Fn() -> F,
    ) -> Option<(Permit<Destination>, Permit<Uuid>)>
    where
        F: Future<Output = bool>,
    {
        let of_destination = self.limits.calls.of_destinations.take(destination.clone()).await;
        if !self.breakers.wait_for_turn(destination, is_wanted).await {
            return None;
        }
        let of_namespace = self.limits.calls.of_namespaces.take(destination.0).await;
        Some((of_destination, of_namespace))
    }

    async fn ask(
        &self,
        caller: &Namespace,
        mut call: NexusCall,
        large: &mut LargePermit,
    ) -> NexusAnswer {
        let by_id = self.endpoints.get(&call.endpoint_id);
        // If the endpoint was deleted, fall back to a new one of the same name. Access control
        // approved only the old id, so check that the new endpoint is open to the caller.
        let has_access_control = self.callback_tokens.is_some();
        let may_call = |new: &Arc<Endpoint>| !has_access_control || new.is_open_to(caller.id);
        let endpoint = by_id.or_else(|| self.endpoints.named(&call.endpoint).filter(may_call));
        let target = endpoint.as_deref().and_then(|endpoint: &Endpoint| endpoint.target.as_ref());
        match target {
            None => refused(handler_failure("NOT_FOUND", "endpoint not registered")),
            Some(Target::Worker(worker)) => {
                self.sign(&mut call.request, TokenHolder::Namespace(worker.namespace()));
                self.ask_worker(worker, call).await
            }
            Some(Target::External(url)) => {
                self.sign(&mut call.request, TokenHolder::External);
                let asked = self.http.ask(caller, url, call.request, call.timeout, large);
                asked.await
            }
        }
    }

    fn sign(&self, request: &mut Request, holder: TokenHolder) {
        if let Some(tokens) = &self.callback_tokens
            && let Some(Variant::StartOperation(start)) = &mut request.variant
            && let Some(token) = start.callback_header.get_mut(TOKEN_HEADER)
            && let Some(signed) = tokens.sign(token, holder)
        {
            *token = signed;
        }
    }

    async fn ask_worker(&self, worker: &Worker, call: NexusCall) -> NexusAnswer {
        let namespace = match self.executions.namespaces.namespace_by_id(worker.namespace()) {
            NamespaceLookup::Known(namespace) => namespace,
            NamespaceLookup::Deleted(_) => {
                return refused(handler_failure("NOT_FOUND", "invalid endpoint target"));
            }
            NamespaceLookup::Unknown => {
                return refused(handler_failure("UNAVAILABLE", "unknown endpoint target"));
            }
        };
        let margin = MARGIN.min(call.timeout / 2);
        let deadline = Instant::now() + call.timeout - margin;
        let mut request = call.request;
        add_headers(&mut request);
        let cancel = matches!(request.variant, Some(Variant::CancelOperation(_)));
        let (queue, tasks) = (&worker.task_queue, &self.tasks);
        let answer = tasks.dispatch(&self.matching, namespace.id, queue, request, deadline).await;
        if cancel {
            to_cancel(answer, &json::read_failure)
        } else {
            to_start(answer, &json::read_failure)
        }
    }

    async fn callback(&self, key: &ExecutionKey, call: CallbackCall) {
        let Some(namespace) = self.executions.namespace(key).await else {
            return;
        };
        let destination = destination(key.namespace, &call.url);
        let _permits = self.permits(&destination, async || true).await;
        let (index, attempt) = (call.index, call.attempt);
        let is_down = |answer: &CallbackAnswer| {
            matches!(answer, CallbackAnswer::Refused { retryable: true, .. })
        };
        let mut large = None;
        let called = self.http.complete(namespace.id, call, &mut large);
        let called = self.make(&destination, called, is_down);
        let answer = called.await.unwrap_or_else(|failure| CallbackAnswer::Refused {
            failure: Box::new(failure),
            retryable: true,
        });
        let kind = Kind::of(key.kind).unwrap_or(Kind::Workflow);
        let input = callback_answered(kind, index, attempt, answer);
        self.executions.record(key, input).await;
    }

    /// Makes a call, and tells the breaker whether the destination is down.
    ///
    /// # Errors
    /// The call has panicked, or the node stops without a lease. This is a failed attempt like any other: the execution asks
    /// for the call again after a pause, as long as it wants an answer.
    #[expect(
        clippy::result_large_err,
        reason = "a call over the network costs far more than the copy"
    )]
    async fn make<A>(
        &self,
        destination: &Destination,
        call: impl Future<Output = A>,
        is_down: impl FnOnce(&A) -> bool,
    ) -> Result<A, Failure> {
        // Confirm that this node still owns its shards: another node or site may have taken over
        // the execution while the call waited, and would make the call too.
        let shards = &self.executions.shards;
        while shards.confirm().await.is_err() {
            if shards.is_stopping() {
                return Err(call_failure("the server has stopped before the call"));
            }
            sleep(AGAIN_AFTER).await;
        }
        let call = async {
            #[cfg(test)]
            assert!(destination.1 != "panic", "as asked");
            let answer = call.await;
            self.breakers.record(destination, !is_down(&answer));
            answer
        };
        guarded(call).await.ok_or_else(|| call_failure("the server failed to make the call"))
    }
}

/// Adds the headers that the Nexus protocol prescribes.
fn add_headers(request: &mut Request) {
    let mut add = |name: &str, value: String| {
        request.header.insert(name.to_owned(), value);
    };
    add("user-agent", "temporalio/server".to_owned());
    if let Some(Variant::StartOperation(start)) = &request.variant {
        add("nexus-request-id", start.request_id.clone());
        let links: Vec<String> = start.links.iter().map(wire::link_header).collect();
        add("nexus-link", links.join(", "));
    }
}
