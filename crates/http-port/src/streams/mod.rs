//! Streams over the protocol Durable Streams (docs/reference/stream-protocol.md). Each request becomes a call of the API, which checks
//! roles and quotas, and finds the right node.
//!
//! - [`path`]: which stream a request names. [`client`]: who asks for it. [`browsers`]: what pages may do. [`failure`]: errors.
//! - [`mod@write`]: creates, appends, closes and deletes. [`read`]: describes, catches up and polls. [`events`]: server-sent events.
//! - [`feed`]: the reads that the live readers of a stream share. [`reader`]: one of those readers.
//! - [`catch_up`]: answers of several pages.
//! - [`query`]: what a read asks for. [`view`]: entries as a body or as events. [`position`]: the offsets that readers get.
//!
//! May use `api`, and what the routes of this crate share.

mod browsers;
mod catch_up;
mod client;
mod events;
mod failure;
mod feed;
mod path;
mod position;
mod query;
mod read;
mod reader;
mod view;
mod write;

use std::sync::Arc;

use api::Frontend;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use rpc::error::WireError;
use tonic::Code;

use self::catch_up::CatchUps;
use self::client::Client;
use self::feed::Feeds;
use crate::callers::Callers;

const ROOT: &str = "/streams/";
const NEXT_OFFSET: &str = "stream-next-offset";
const CLOSED: &str = "stream-closed";
const TTL: &str = "stream-ttl";
const EXPIRES_AT: &str = "stream-expires-at";
const PRODUCER_EPOCH: &str = "producer-epoch";

type Answer = Result<Response, WireError>;

/// What the requests of a port share.
struct Streams {
    frontend: Arc<Frontend>,
    callers: Arc<Callers>,
    feeds: Arc<Feeds>,
    catch_ups: CatchUps,
}

/// The route guards itself against other hosts and pages, because a token opens it to all pages.
pub(crate) fn router(frontend: Arc<Frontend>, callers: Arc<Callers>) -> Router {
    let streams =
        Streams { frontend, callers, feeds: Arc::default(), catch_ups: CatchUps::default() };
    Router::new().route("/streams/{*path}", any(serve)).with_state(Arc::new(streams))
}

/// The answer of a node that may not work yet, if the request is that of an EventSource.
pub(crate) fn while_waiting(head: &Parts, reason: &str) -> Option<Response> {
    (head.uri.path().starts_with(ROOT) && query::is_from_event_source(head))
        .then(|| browsers::protect(events::try_again(head, reason), client::token(head).is_some()))
}

async fn serve(State(streams): State<Arc<Streams>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    if head.method == Method::OPTIONS {
        return browsers::protect(browsers::preflight(), true);
    }
    let token = client::token(&head);
    let response = match answer(&streams, &head, token.as_deref(), body).await {
        Ok(response) => response,
        Err(error) if failure::is_passing(&error) && query::is_from_event_source(&head) => {
            events::try_again(&head, &error.message)
        }
        Err(error) => failure::response(&error),
    };
    browsers::protect(response, token.is_some())
}

async fn answer(streams: &Streams, head: &Parts, token: Option<&str>, body: Body) -> Answer {
    if let Some(reason) = browsers::refusal(&streams.callers, head, token.is_some()) {
        return Err(WireError::new(Code::PermissionDenied, reason));
    }
    let (namespace, stream) = path::parse(&head.uri)?;
    if stream.name.split('/').next() == Some("__ds") {
        let text =
            "This server has no subscriptions. Read the stream with live=sse or live=long-poll.";
        return Ok(failure::response(&WireError::unimplemented(text)));
    }
    let client = Client::admit(&streams.frontend, head, token, namespace, stream).await?;
    match head.method {
        Method::GET => read::get(client, &streams.feeds, &streams.catch_ups, head).await,
        Method::HEAD => read::describe(&client, head).await,
        _ if client.stream.name.is_empty() => Ok(not_allowed(
            "GET, HEAD",
            "The stream of Workflow Streams can only be read. Add a name to the path for one that you write.",
        )),
        Method::PUT => write::create(&client, head, body).await,
        Method::POST => write::append(&client, &head.headers, body).await,
        Method::DELETE => write::delete(&client).await,
        _ => Ok(not_allowed("GET, HEAD, PUT, POST, DELETE", "A stream does not have this method.")),
    }
}

fn not_allowed(methods: &'static str, text: &str) -> Response {
    let refusal = failure::response(&WireError::unimplemented(text));
    (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, methods)], refusal).into_response()
}

/// The values of a name in the query.
fn parameters(uri: &Uri, name: &str) -> Vec<String> {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    pairs.filter(|(given, _)| given == name).map(|(_, value)| value.into_owned()).collect()
}

/// # Errors
/// If the parameter is empty, or given twice.
fn parameter(uri: &Uri, name: &str) -> Result<Option<String>, WireError> {
    let mut values = parameters(uri, name);
    if values.len() > 1 || values.iter().any(String::is_empty) {
        return Err(WireError::invalid(format!("The parameter {name} must have one value.")));
    }
    Ok(values.pop())
}

/// Sets a header, unless no header can have the text.
fn set(headers: &mut HeaderMap, name: &'static str, value: impl ToString) {
    if let Ok(value) = HeaderValue::try_from(value.to_string()) {
        headers.insert(name, value);
    }
}

/// An answer without a body that says where the stream goes on, and whether it ends there.
fn at_offset(status: StatusCode, offset: impl ToString, is_closed: bool) -> Response {
    let mut response = status.into_response();
    set(response.headers_mut(), NEXT_OFFSET, offset);
    if is_closed {
        set(response.headers_mut(), CLOSED, true);
    }
    response
}
