//! Requests to handlers: start an operation, or cancel it.

use std::sync::Arc;
use std::time::Duration;

use api::{About, CallCost, Caller, DISPATCH_NEXUS_TASK, Frontend, In, Metadata, validate};
use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::response::Response;
use engine::Namespace;
use engine::workflows::nexus::answer::Answer;
use engine::workflows::nexus::failure::{from_handler_error, from_nexus};
use http::{HeaderMap, Method, StatusCode, Uri};
use node::matching::QueueKind;
use node::outbound::nexus::endpoints::Target;
use node::outbound::nexus::{json, wire};
use percent_encoding::percent_decode_str;
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::nexus::v1::request::{Capabilities, Variant};
use proto::temporal::api::nexus::v1::response::Variant as Answered;
use proto::temporal::api::nexus::v1::start_operation_response::Variant as Started;
use proto::temporal::api::nexus::v1::{
    CancelOperationRequest, Request, StartOperationRequest, StartOperationResponse,
};
use rpc::error::WireError;
use serde_json::json;
use telemetry::audit::{Detail, Event};
use tokio::time::Instant;

use super::respond::{Refused, json_response, set, unsuccessful};
use super::{SERVICE, admit, supports_nested_failures, traced};

/// The time limit of a request if the caller sets none.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The part of that time that is reserved for the answer.
const MARGIN: Duration = Duration::from_secs(1);

const CREDENTIALS: [&str; 5] = [
    "authorization",
    "authorization-extras",
    "cookie",
    "proxy-authorization",
    "x-forwarded-access-token",
];

/// The paths of requests to handlers. [`rest`] reads what the wildcard stands for.
pub(super) const BY_ENDPOINT: &str = "/nexus/endpoints/{endpoint}/services/{*rest}";
pub(super) const BY_TASK_QUEUE: &str =
    "/namespaces/{namespace}/task-queues/{queue}/nexus-services/{*rest}";

/// The destination of a request.
struct To {
    namespace: Arc<Namespace>,
    queue: String,
    endpoint: String,
    /// Who calls, for the audit log.
    event: Event,
    cost: Option<Box<CallCost>>,
}

struct HandlerRequest {
    method: Method,
    /// Service, operation, and perhaps more.
    path: Vec<String>,
    query: String,
    headers: HeaderMap,
    body: Bytes,
}

pub(crate) async fn by_endpoint(
    State(frontend): State<Arc<Frontend>>,
    Path((endpoint, _)): Path<(String, String)>,
    Extension(caller): Extension<Caller>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mut metadata = frontend.identify(caller, &headers, Instant::now()).await;
    let span = frontend.begin_span(&mut metadata, SERVICE, DISPATCH_NEXUS_TASK.method, "http");
    let to = endpoint_target(&frontend, &metadata, &endpoint);
    let (path, query) = (rest(&uri, BY_ENDPOINT), uri.query().unwrap_or_default().to_owned());
    traced(
        span,
        serve(&frontend, &metadata, to, HandlerRequest { method, path, query, headers, body }),
    )
    .await
}

fn endpoint_target(frontend: &Frontend, metadata: &Metadata, id: &str) -> Result<To, Refused> {
    let endpoint = frontend.node.nexus.endpoints.get(id);
    // A caller without a role must not learn whether the id exists. Only a role in `*` counts for a namespace without a name.
    if !endpoint.as_ref().is_some_and(|it| matches!(it.target, Some(Target::Worker(_)))) {
        frontend
            .authorize(metadata, DISPATCH_NEXUS_TASK, access::Target::Name(""), &About::Nothing)
            .map_err(|refusal| super::unauthorized(frontend, DISPATCH_NEXUS_TASK, &refusal))?;
    }
    let Some(endpoint) = endpoint else {
        let mut refused = Refused::new("NOT_FOUND", "nexus endpoint not found");
        if let Some(FailureInfo::NexusHandlerFailureInfo(info)) = &mut refused.failure.failure_info
        {
            info.retry_behavior = 2;
        }
        return Err(refused);
    };
    let Some(Target::Worker(worker)) = &endpoint.target else {
        return Err(Refused::bad_request("invalid endpoint target"));
    };
    let (named, about) = (In::Id(worker.namespace()), About::TaskQueue(&worker.task_queue));
    let unknown = || "endpoint target not found".to_owned();
    let entry = admit(frontend, metadata, DISPATCH_NEXUS_TASK, named, &about, unknown)?;
    let event = metadata.audit_event(DISPATCH_NEXUS_TASK.method);
    let event = about.in_event(event, Some(&entry.namespace));
    let (queue, endpoint) = (worker.task_queue.clone(), endpoint.name.clone());
    let cost = frontend.cost_of_nexus(metadata, &entry);
    Ok(To { namespace: Arc::clone(&entry.namespace), queue, endpoint, event, cost })
}

pub(crate) async fn by_task_queue(
    State(frontend): State<Arc<Frontend>>,
    Path((namespace, queue, _)): Path<(String, String, String)>,
    Extension(caller): Extension<Caller>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mut metadata = frontend.identify(caller, &headers, Instant::now()).await;
    let span = frontend.begin_span(&mut metadata, SERVICE, DISPATCH_NEXUS_TASK.method, "http");
    let to = task_queue(&frontend, &metadata, &namespace, queue);
    let (path, query) = (rest(&uri, BY_TASK_QUEUE), uri.query().unwrap_or_default().to_owned());
    traced(
        span,
        serve(&frontend, &metadata, to, HandlerRequest { method, path, query, headers, body }),
    )
    .await
}

fn task_queue(
    frontend: &Frontend,
    metadata: &Metadata,
    namespace: &str,
    queue: String,
) -> Result<To, Refused> {
    let (named, about) = (In::Name(namespace), About::TaskQueue(&queue));
    let unknown = || format!("namespace not found: {namespace:?}");
    let entry = admit(frontend, metadata, DISPATCH_NEXUS_TASK, named, &about, unknown)?;
    let event = metadata.audit_event(DISPATCH_NEXUS_TASK.method);
    let event = about.in_event(event, Some(&entry.namespace));
    let namespace = Arc::clone(&entry.namespace);
    validate::task_queue_name(&queue, &frontend.limits)
        .map_err(|error| Refused::bad_request(error.message))?;
    let room = frontend.node.matching.check_room(namespace.id, &queue, QueueKind::Nexus);
    room.map_err(WireError::from)?;
    let cost = frontend.cost_of_nexus(metadata, &entry);
    Ok(To { namespace, queue, endpoint: String::new(), event, cost })
}

/// The parts of a path from the wildcard of its route on. Each part is decoded alone, because names may contain `/`.
fn rest(uri: &Uri, route: &str) -> Vec<String> {
    let before = route.split('/').count() - 1;
    let parts = uri.path().split('/').skip(before);
    parts.map(|part| percent_decode_str(part).decode_utf8_lossy().into_owned()).collect()
}

async fn serve(
    frontend: &Frontend,
    metadata: &Metadata,
    to: Result<To, Refused>,
    received: HandlerRequest,
) -> Response {
    let supports_nested_failures = supports_nested_failures(&received.headers);
    let served = async {
        let mut to = to?;
        let _in_progress = match to.cost.take() {
            Some(cost) => Some(frontend.within_quotas(*cost).await.map_err(Refused::exhausted)?),
            None => None,
        };
        let timeout = received.timeout()?;
        let request = received.request(frontend, &to, supports_nested_failures)?;
        let start = matches!(request.variant, Some(Variant::StartOperation(_)));
        // The server stores nothing of this request, so the entry must be durable before a handler can act.
        let event = Event { detail: detail(&request), ..to.event };
        let recorded = frontend.audit_done(event).await;
        recorded.map_err(|error| Refused::new("UNAVAILABLE", error.message))?;
        let deadline = Instant::now() + timeout - MARGIN.min(timeout / 2);
        let nexus = &frontend.node.nexus;
        let matching = &frontend.node.matching;
        let revoked = frontend.until_revoked(metadata, DISPATCH_NEXUS_TASK, &to.namespace);
        let answer = tokio::select! {
            biased;
            Err(refusal) = revoked, if frontend.access.is_on() => {
                return Err(super::unauthorized(frontend, DISPATCH_NEXUS_TASK, &refusal));
            }
            answer = nexus.tasks.dispatch(matching, to.namespace.id, &to.queue, request, deadline) => answer,
        };
        answered(answer, start, supports_nested_failures)
    };
    served.await.unwrap_or_else(|refused| refused.respond(supports_nested_failures))
}

/// What the audit log says about a request.
fn detail(request: &Request) -> String {
    let (verb, service, operation) = match &request.variant {
        Some(Variant::StartOperation(start)) => ("start", &start.service, &start.operation),
        Some(Variant::CancelOperation(cancel)) => ("cancel", &cancel.service, &cancel.operation),
        None => return String::new(),
    };
    let mut detail = Detail::default();
    detail.text(verb, operation).text("service", service).text("endpoint", &request.endpoint);
    detail.into()
}

impl HandlerRequest {
    fn text(&self, name: &str) -> &str {
        let value = self.headers.get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_default()
    }

    fn timeout(&self) -> Result<Duration, Refused> {
        match self.text("request-timeout") {
            "" => Ok(TIMEOUT),
            text => wire::span(text)
                .map(|span| span.min(TIMEOUT))
                .ok_or_else(|| Refused::bad_request("invalid request timeout header")),
        }
    }

    fn parameter(&self, wanted: &str) -> String {
        let pairs = form_urlencoded::parse(self.query.as_bytes());
        let last = pairs.filter(|(name, _)| name == wanted).last();
        last.map(|(_, value)| value.into_owned()).unwrap_or_default()
    }

    fn request(
        &self,
        frontend: &Frontend,
        to: &To,
        supports_nested_failures: bool,
    ) -> Result<Request, Refused> {
        if self.method != Method::POST {
            return Err(Refused::bad_request(format!(
                "invalid request method: expected POST, got \"{}\"",
                self.method
            )));
        }
        let path: Vec<&str> = self.path.iter().map(String::as_str).collect();
        let variant = match *path {
            [service, operation] => {
                Variant::StartOperation(self.start(frontend, service, operation)?)
            }
            [service, operation, "cancel"] => {
                let given = match self.text("nexus-operation-token") {
                    "" => self.parameter("token"),
                    token => token.to_owned(),
                };
                if given.is_empty() {
                    return Err(Refused::bad_request("missing operation token"));
                }
                cancel(service, operation, given)
            }
            [_, _, "", "cancel"] => return Err(Refused::bad_request("missing operation token")),
            [service, operation, token, "cancel"] => cancel(service, operation, token.to_owned()),
            _ => return Err(Refused::new("NOT_FOUND", "not found")),
        };
        let content = matches!(variant, Variant::StartOperation(_));
        let header = self.headers.iter().filter_map(|(name, value)| {
            let name = name.as_str();
            let inner =
                content && (name.starts_with("content-") || name.starts_with("nexus-callback-"));
            let token = name == "nexus-operation-token";
            // With these, the handler could act as its caller.
            let secret = frontend.access.is_on() && CREDENTIALS.contains(&name);
            (!inner && !token && !secret)
                .then(|| Some((name.to_owned(), value.to_str().ok()?.to_owned())))?
        });
        Ok(Request {
            header: header.collect(),
            scheduled_time: Some(frontend.node.clock.now().to_proto()),
            capabilities: Some(Capabilities {
                temporal_failure_responses: supports_nested_failures,
            }),
            endpoint: to.endpoint.clone(),
            variant: Some(variant),
        })
    }

    fn start(
        &self,
        frontend: &Frontend,
        service: &str,
        operation: &str,
    ) -> Result<StartOperationRequest, Refused> {
        let links = wire::links(&self.headers)
            .ok_or_else(|| Refused::bad_request("invalid \"nexus-link\" header"))?;
        let payload = wire::payload(&self.headers, self.body.clone())
            .ok_or_else(|| Refused::bad_request("invalid input"))?;
        if prost::Message::encoded_len(&payload) > frontend.limits.blob_size_error {
            return Err(Refused::bad_request("input exceeds size limit"));
        }
        let callback_header = self.headers.iter().filter_map(|(name, value)| {
            let name = name.as_str().strip_prefix("nexus-callback-")?;
            Some((name.to_owned(), value.to_str().ok()?.to_owned()))
        });
        Ok(StartOperationRequest {
            service: service.to_owned(),
            operation: operation.to_owned(),
            request_id: self.text("nexus-request-id").to_owned(),
            callback: self.parameter("callback"),
            payload: Some(payload),
            callback_header: callback_header.collect(),
            links,
        })
    }
}

fn cancel(service: &str, operation: &str, token: String) -> Variant {
    Variant::CancelOperation(CancelOperationRequest {
        service: service.to_owned(),
        operation: operation.to_owned(),
        operation_id: token.clone(),
        operation_token: token,
    })
}

fn answered(
    answer: Answer,
    start: bool,
    supports_nested_failures: bool,
) -> Result<Response, Refused> {
    let by_worker = |failure: Failure| Refused {
        failure: Box::new(failure),
        by_worker: true,
        retry_after: None,
    };
    match answer {
        Answer::Response(response) if !start => {
            drop(response);
            let mut accepted = Response::default();
            *accepted.status_mut() = StatusCode::ACCEPTED;
            Ok(accepted)
        }
        Answer::Response(response) => match response.variant {
            Some(Answered::StartOperation(started)) => {
                operation_started(started, supports_nested_failures)
            }
            Some(Answered::CancelOperation(_)) | None => Err(empty()),
        },
        Answer::Failed(failure) => Err(by_worker(failure)),
        Answer::HandlerError(error) => {
            Err(by_worker(from_handler_error(&error, &json::read_failure)))
        }
        Answer::TimedOut => {
            let mut refused = Refused::new("UPSTREAM_TIMEOUT", "upstream timeout");
            refused.by_worker = true;
            Err(refused)
        }
    }
}

fn empty() -> Refused {
    let mut refused = Refused::new("INTERNAL", "empty outcome");
    refused.by_worker = true;
    refused
}

fn operation_started(
    started: StartOperationResponse,
    supports_nested_failures: bool,
) -> Result<Response, Refused> {
    let (mut response, links) = match started.variant {
        Some(Started::SyncSuccess(sync)) => {
            let (content, body) = wire::content(sync.payload);
            let mut response = Response::new(axum::body::Body::from(body));
            for (name, value) in content {
                set(response.headers_mut(), &format!("content-{name}"), &value);
            }
            (response, sync.links)
        }
        Some(Started::AsyncSuccess(started)) => {
            let token = started.operation_token;
            let info = json!({ "token": token, "state": "running" });
            (json_response(StatusCode::CREATED, &info), started.links)
        }
        Some(Started::OperationError(error)) => {
            let failure = error.failure.unwrap_or_default();
            let failure = from_nexus(&failure, &json::read_failure);
            return Ok(unsuccessful(
                failure,
                error.operation_state == "canceled",
                supports_nested_failures,
            ));
        }
        Some(Started::Failure(failure)) => {
            let info = &failure.failure_info;
            let canceled = matches!(info, Some(FailureInfo::CanceledFailureInfo(_)));
            return Ok(unsuccessful(failure, canceled, supports_nested_failures));
        }
        None => return Err(empty()),
    };
    for link in &links {
        set(response.headers_mut(), "nexus-link", &wire::link_header(link));
    }
    Ok(response)
}
