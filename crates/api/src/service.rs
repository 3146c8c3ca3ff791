//! Connects HTTP requests and handlers: routing by name, headers, metrics and deadlines.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::{HeaderValue, Request, Response};
use hyper::body::Incoming;
use rpc::connections::{Connection, take_answer_until};
use rpc::error::WireError;
use rpc::frames;
use telemetry::metrics::CountedCall;
use telemetry::traces::ServerSpan;
use tokio::time::Instant;
use tonic::Code;

use super::call::{Caller, Metadata};
use super::forward::{ForwardedAnswer, ForwardedCall};
use super::method::{Answer, Method};
use super::operation::operation;
use super::receive::{message, size_max_for, transfer_end};
use super::reply::{ReplyBody, failure, success};
use super::rule::REFLECTION;
use super::size_limits::name_setting;
use super::test_service::TEST_SERVICE;
use super::{Frontend, health, method, test_service};
use crate::message_count;

const HEALTH_SERVICE: &str = "grpc.health.v1.Health";

/// The time limit of a handler if the client sets none. It is longer than any poll.
const HANDLER_TIME: Duration = Duration::from_secs(5 * 60);

/// The namespace that a call was for, and its encoded reply.
type NamespaceAndReply = (Option<Arc<str>>, Result<Bytes, WireError>);

/// Answers one request. All errors are in the answer.
pub(crate) async fn serve(
    frontend: Arc<Frontend>,
    caller: Caller,
    connection: Arc<Connection>,
    request: Request<Incoming>,
) -> Response<ReplyBody> {
    let path = request.uri().path();
    let Some((service, method)) = path.strip_prefix('/').and_then(|path| path.rsplit_once('/'))
    else {
        let text = format!("malformed method name: \"{path}\"");
        return failure(&WireError::unimplemented(text));
    };
    let started = Instant::now();
    let mut metadata = frontend.identify(caller, request.headers(), started).await;
    if super::reflection::is_reflection(service) {
        return match frontend.admit_to_service(&metadata, REFLECTION) {
            Ok(()) => Box::pin(frontend.reflection.serve(connection, request)).await,
            Err(error) => failure(&error),
        };
    }
    if service == HEALTH_SERVICE {
        let method = method.to_owned();
        return Box::pin(health::serve(frontend, metadata, method, connection, request)).await;
    }
    if service == TEST_SERVICE
        && let Some(clock) = frontend.time_skipping.clone()
    {
        let method = method.to_owned();
        let call = test_service::serve(frontend, clock, metadata, method, connection, request);
        return Box::pin(call).await;
    }
    let found = match frontend.table.find(service, method) {
        Ok(found) => found,
        Err(error) => return failure(&error),
    };
    let span = frontend.begin_span(&mut metadata, service, method, "grpc");
    let deadline = metadata.deadline;
    let gzip = frames::encoding(request.headers()) == Some("gzip");
    let end = transfer_end(started, deadline);
    let size_max = size_max_for(&metadata, found.receive_max(frontend.limits.blob_size_error));
    let read = match frontend.refuse_unknown(&metadata, found.rule) {
        Ok(()) => {
            let after_wait = || frontend.update_principal(&mut metadata);
            message(request, &connection, size_max, found.priority(), end, after_wait).await
        }
        Err(refusal) => Err(refusal),
    };
    let request = read.as_ref().map_or(&[][..], |(message, _)| message);
    let mut counted = CountedCall::new(&frontend.node.metrics, operation(found, request), started);
    let answer = match read {
        // The message counts as used memory until its call is answered.
        Ok((message, _held)) => {
            let call =
                Received { frontend: &frontend, method: found, connection: &connection, gzip };
            call.answer_within_room(Arc::new(metadata), message, &mut counted).await
        }
        Err(error) => Answer::from(name_setting(error, &metadata, &frontend.limits)),
    };
    let answered = Instant::now();
    take_answer_until(transfer_end(answered, deadline));
    match end_call(counted, span, found, answered - started, answer).1 {
        // The answer has the same compression as the request, as in Temporal's server.
        Ok(framed) if gzip => {
            let mut response = success(framed);
            let gzip = HeaderValue::from_static("gzip");
            response.headers_mut().insert(frames::GRPC_ENCODING.clone(), gzip);
            response
        }
        Ok(framed) => success(framed),
        Err(error) => failure(&error),
    }
}

/// Answers a call of a multiplexed stream. Returns the encoded reply.
pub(crate) async fn serve_multiplexed(
    frontend: &Arc<Frontend>,
    connection: &Arc<Connection>,
    method: &Method,
    mut metadata: Metadata,
    message: Bytes,
) -> Result<Bytes, WireError> {
    let started = metadata.received;
    let span = frontend.begin_span(&mut metadata, method.service, method.rule.method, "grpc");
    let mut counted =
        CountedCall::new(&frontend.node.metrics, operation(method, &message), started);
    let call = Received { frontend, method, connection, gzip: false };
    let answer = call.answer_within_room(Arc::new(metadata), message, &mut counted).await;
    end_call(counted, span, method, started.elapsed(), answer).1.map(frames::unframe)
}

/// A call whose message has arrived.
struct Received<'c> {
    frontend: &'c Arc<Frontend>,
    method: &'c Method,
    connection: &'c Arc<Connection>,
    gzip: bool,
}

impl Received<'_> {
    /// Answers the call. The answer counts as used memory until the client has received it.
    ///
    /// If there is no memory for the answer to a call that only reads, the answer is dropped, and the call is repeated
    /// when there is. All other answers are sent in any case: a task that was given to a worker is in no other place.
    async fn answer_within_room(
        &self,
        mut metadata: Arc<Metadata>,
        message: Bytes,
        counted: &mut CountedCall<'_>,
    ) -> Answer {
        let again = self.method.is_repeatable().then(|| message.clone());
        let mut answer = self.call_and_compress(&metadata, message, counted).await;
        let framed = match answer.result {
            Ok(framed) => framed,
            Err(_) => return answer,
        };
        let size = framed.len();
        let room = match (self.connection.try_answer(size), again) {
            (Some(room), _) => room,
            (None, None) => self.connection.hold(None, size),
            (None, Some(message)) => {
                drop(framed);
                let end = transfer_end(Instant::now(), metadata.deadline);
                let room = tokio::time::timeout_at(end, self.connection.answer(size)).await;
                let room = match room {
                    Ok(Ok(room)) => room,
                    Ok(Err(no_room)) => return Answer::from(WireError::from(no_room)),
                    Err(_) => return Answer::from(WireError::deadline_exceeded()),
                };
                self.frontend.update_principal(Arc::make_mut(&mut metadata));
                let mut answer = self.call_and_compress(&metadata, message, counted).await;
                answer.result = answer.result.map(|framed| room.keep(framed));
                return answer;
            }
        };
        answer.result = Ok(room.keep(framed));
        answer
    }

    async fn call_and_compress(
        &self,
        metadata: &Arc<Metadata>,
        message: Bytes,
        counted: &mut CountedCall<'_>,
    ) -> Answer {
        let mut answer = call_handler(self.frontend, self.method, metadata, message, counted).await;
        if self.gzip
            && let Ok(framed) = answer.result
        {
            answer.result = Ok(frames::compressed(framed).await);
        }
        answer
    }
}

impl Frontend {
    /// As [`Self::refuse_unknown`], for a call that would go to [`Self::invoke`]. The metrics count the refusal.
    ///
    /// # Errors
    /// Also UNIMPLEMENTED if there is no such method.
    pub fn refuse_before_invoke(
        &self,
        service: &str,
        method: &str,
        metadata: &Metadata,
    ) -> Result<(), WireError> {
        let found = self.table.find(service, method)?;
        let count = |refusal: &WireError| self.node.metrics.refused(operation(found, &[]), refusal);
        self.refuse_unknown(metadata, found.rule).inspect_err(count)
    }

    /// Answers a call that did not come through the gRPC port, with the same methods and counters.
    pub fn invoke<'a>(
        self: &'a Arc<Self>,
        service: &'a str,
        method: &'a str,
        mut metadata: Metadata,
        message: Bytes,
    ) -> BoxFuture<'a, NamespaceAndReply> {
        Box::pin(async move {
            let found = match self.table.find(service, method) {
                Ok(found) => found,
                Err(error) => return (None, Err(error)),
            };
            let started = Instant::now();
            let span = self.begin_span(&mut metadata, service, method, "http");
            let mut counted =
                CountedCall::new(&self.node.metrics, operation(found, &message), started);
            self.update_principal(&mut metadata);
            let answer =
                call_handler(self, found, &Arc::new(metadata), message, &mut counted).await;
            let (namespace, result) = end_call(counted, span, found, started.elapsed(), answer);
            (namespace, result.map(frames::unframe))
        })
    }

    /// As [`Self::invoke`], for a call of the server itself to its own service.
    pub(crate) async fn invoke_own(
        self: &Arc<Self>,
        method: &str,
        message: Bytes,
    ) -> Result<Bytes, WireError> {
        self.invoke_own_as(Metadata::of(Caller::Program), method, message).await
    }

    /// As [`Self::invoke_own`], for another caller.
    pub(crate) async fn invoke_own_as(
        self: &Arc<Self>,
        metadata: Metadata,
        method: &str,
        message: Bytes,
    ) -> Result<Bytes, WireError> {
        self.invoke(super::STEADFAST_SERVICE, method, metadata, message).await.1
    }

    /// Answers a call that another node has admitted, and that its metrics and quotas have counted.
    pub fn answer_forwarded(
        self: &Arc<Self>,
        call: ForwardedCall,
    ) -> BoxFuture<'_, ForwardedAnswer> {
        Box::pin(async move {
            let (mut metadata, service, name) = (call.metadata(), &call.service, &call.method);
            if service == super::NEXUS_SERVICE {
                return ForwardedAnswer::of(self.complete_forwarded(&metadata, call.message).await);
            }
            let method = match self.table.find(service, name) {
                Ok(method) => method,
                Err(error) => return ForwardedAnswer::of(Err(error)),
            };
            let span = metadata
                .trace_parent
                .is_some()
                .then(|| self.begin_span(&mut metadata, service, name, "node"));
            let result =
                surviving(method.call(self, &Arc::new(metadata), call.message, None)).await.result;
            if let Some(span) = span.flatten() {
                let error = result.as_ref().err();
                span.end(
                    error.map_or(Code::Ok, |error| error.code),
                    error.is_some_and(WireError::is_server_fault),
                );
            }
            ForwardedAnswer::of(result)
        })
    }
}

/// Calls the handler, and waits for it as long as the client does.
async fn call_handler(
    frontend: &Arc<Frontend>,
    method: &Method,
    metadata: &Arc<Metadata>,
    message: Bytes,
    counted: &mut CountedCall<'_>,
) -> Answer {
    if let Some(call) = &metadata.trace {
        // The pages of the web UI have no principal before this.
        super::trace::describe_principal(call, &metadata.principal);
    }
    if let Err(refusal) = frontend.refuse_unknown(metadata, method.rule) {
        return Answer::from(refusal);
    }
    if let Err(refusal) = message_count::check(method.service, method.rule.method, &message) {
        return Answer::from(WireError::invalid(refusal.to_string()));
    }
    let deadline = metadata.deadline;
    let deadline = deadline.unwrap_or_else(|| Instant::now() + HANDLER_TIME);
    let handling = surviving(method.call(frontend, metadata, message, Some(counted)));
    let answer = tokio::time::timeout_at(deadline, handling).await;
    let mut answer = answer.unwrap_or_else(|_| Answer::from(WireError::deadline_exceeded()));
    answer.result = answer.result.map_err(|error| name_setting(error, metadata, &frontend.limits));
    answer
}

/// Runs a handler. If it panics, only its own caller gets an error. The connection or the batch operation continues.
///
/// An `async fn` would hold `handling` twice, and each call would copy those kilobytes.
fn surviving(handling: impl Future<Output = Answer>) -> impl Future<Output = Answer> {
    // What handlers share is behind locks, which remain usable after a panic.
    let answer = AssertUnwindSafe(handling).catch_unwind();
    answer.map(|answer| answer.unwrap_or_else(|_| Answer::from(method::panicked())))
}

/// Counts, traces and logs the answer to a call.
fn end_call(
    counted: CountedCall<'_>,
    span: Option<ServerSpan>,
    method: &Method,
    took: Duration,
    answer: Answer,
) -> NamespaceAndReply {
    let error = answer.result.as_ref().err();
    counted.answered(took, error);
    let (namespace, code) = (answer.namespace.as_deref(), error.map_or(Code::Ok, |it| it.code));
    if let Some(span) = span {
        span.end(code, error.is_some_and(WireError::is_server_fault));
    }
    tracing::debug!(method = method.rule.method, namespace, ?code, ?took, "answered");
    (answer.namespace, answer.result)
}

#[cfg(test)]
mod tests {
    use super::super::method::{Admission, Handler};
    use super::super::rule::{Access, Rule, Scope};
    use super::super::table::WORKFLOW_SERVICE;
    use super::*;

    #[tokio::test]
    async fn a_handler_that_panics_is_answered_with_an_error() {
        let env = crate::tests::env().await;
        let rule = Rule { method: "Test", scope: Scope::Public, access: Access::Read };
        let method = |handler: Handler| Method::new(WORKFLOW_SERVICE, rule, handler);
        let while_it_runs = || -> Handler {
            Box::new(|_, _, _, _| {
                let answering = Box::pin(async { panic!("while it runs") });
                Ok(Admission { entry: None, audit: None, cost: None, answering })
            })
        };
        for method in [
            method(Box::new(|_, _, _, _| panic!("while it is called"))),
            method(while_it_runs()),
            method(while_it_runs()).runs_to_end(),
        ] {
            let metadata = Arc::new(Metadata::of(Caller::Program));
            let mut counted = crate::tests::counted(&env.frontend, &method);
            let call = call_handler(&env.frontend, &method, &metadata, Bytes::new(), &mut counted);
            assert_eq!(call.await.result.unwrap_err().code, Code::Unknown);
        }
    }

    #[tokio::test]
    async fn a_flood_of_changes_does_not_delay_an_admin() {
        let env = crate::tests::env().await;
        let metadata = Arc::new(Metadata::of(Caller::Program));
        let [endless, of_admin] = [Access::Write, Access::Admin].map(|access| {
            let handler: Handler = Box::new(move |_, _, _, _| {
                let answering = match access {
                    Access::Admin => std::future::ready(Ok(Bytes::new())).boxed(),
                    _ => std::future::pending().boxed(),
                };
                Ok(Admission { entry: None, audit: None, cost: None, answering })
            });
            let rule = Rule { method: "Test", scope: Scope::Public, access };
            Method::new(WORKFLOW_SERVICE, rule, handler).runs_to_end()
        });
        for _ in 0..100 {
            let call = endless.call(&env.frontend, &metadata, Bytes::new(), None);
            assert!(tokio::task::unconstrained(call).now_or_never().is_none());
        }
        let call = of_admin.call(&env.frontend, &metadata, Bytes::new(), None);
        assert!(tokio::time::timeout(Duration::from_secs(60), call).await.unwrap().result.is_ok());
    }
}
