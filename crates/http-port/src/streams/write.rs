//! Creates a stream, appends to it, closes it and deletes it.

use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse as _;
use base::gzip::{self, UnpackError};
use base::offload;
use bytes::Bytes;
use engine::values::time;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::stream_refusal::Reason;
use rpc::error::WireError;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::client::Client;
use super::view::Content;
use super::{Answer, CLOSED, EXPIRES_AT, PRODUCER_EPOCH, TTL, at_offset, failure, set};

const PRODUCER_SEQ: &str = "producer-seq";
/// The largest integer of JavaScript.
const NUMBER_MAX: u64 = (1 << 53) - 1;
/// The limit of the API, which is checked here first: a message takes two bytes in a body, but many more in memory.
const MESSAGES_MAX: usize = 10_000;

pub(super) async fn create(client: &Client, head: &Parts, body: Body) -> Answer {
    let headers = &head.headers;
    if headers.keys().any(|name| name.as_str().starts_with("stream-fork")) {
        let text =
            "This server has no forks. Read the stream, and write its messages to a new one.";
        return Err(WireError::unimplemented(text));
    }
    let (ttl, expire_time) = (ttl(headers)?, expire_time(headers)?);
    if ttl.is_some() && expire_time.is_some() {
        return Err(WireError::invalid("Send either Stream-TTL or Stream-Expires-At, not both."));
    }
    let content_type = text(headers, "content-type")?.unwrap_or_default().to_owned();
    let messages = messages(&content_type, bytes(client, headers, body).await?).await?;
    let request = |namespace, stream| own::CreateStreamRequest {
        namespace,
        stream,
        content_type,
        messages,
        closed: closes(headers),
        ttl,
        expire_time,
        ..Default::default()
    };
    let reply = client.call(request).await?;
    let info = reply.info.unwrap_or_default();
    let status = if reply.created { StatusCode::CREATED } else { StatusCode::OK };
    let mut response = at_offset(status, info.end_offset, info.closed);
    set(response.headers_mut(), "content-type", info.content_type);
    if reply.created {
        set(response.headers_mut(), "location", location(client, head));
    }
    Ok(response)
}

pub(super) async fn append(client: &Client, headers: &HeaderMap, body: Body) -> Answer {
    let (producer, close) = (producer(headers)?, closes(headers));
    let writer_sequence = text(headers, "stream-seq")?.map(str::to_owned);
    let body = bytes(client, headers, body).await?;
    let has_body = !body.is_empty();
    let content_type = match text(headers, "content-type")? {
        _ if !has_body => String::new(),
        Some(given) if !given.is_empty() => given.to_owned(),
        _ => return Err(WireError::invalid("An append needs the Content-Type of its stream.")),
    };
    let messages = messages(&content_type, body).await?;
    if messages.is_empty() && (has_body || !close) {
        let text =
            "An append needs a message. To close the stream, send Stream-Closed: true and no body.";
        return Err(WireError::invalid(text));
    }
    let numbers = producer.as_ref().map(|it| (it.attempt, it.sequence.unwrap_or_default()));
    let request = |namespace, stream| own::AppendStreamRequest {
        namespace,
        stream,
        content_type,
        messages,
        producer,
        writer_sequence,
        close,
    };
    let reply = match (client.call(request).await, numbers) {
        (Err(error), Some((_, sequence))) if failure::reason(&error) == Reason::SequenceGap => {
            let mut response = failure::response(&error);
            set(response.headers_mut(), "producer-received-seq", sequence);
            return Ok(response);
        }
        (reply, _) => reply?,
    };
    // A producer tells a repeat by the status.
    let is_new = numbers.is_some() && has_body && !reply.repeated;
    let status = if is_new { StatusCode::OK } else { StatusCode::NO_CONTENT };
    let mut response = at_offset(status, reply.end_offset, reply.closed);
    if let Some((attempt, _)) = numbers {
        set(response.headers_mut(), PRODUCER_EPOCH, attempt);
        set(response.headers_mut(), PRODUCER_SEQ, reply.sequence);
    }
    Ok(response)
}

pub(super) async fn delete(client: &Client) -> Answer {
    client.call(|namespace, stream| own::DeleteStreamRequest { namespace, stream }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// The URL under which the client has called, also through a proxy.
fn location(client: &Client, head: &Parts) -> String {
    let first = |name| text(&head.headers, name).ok().flatten()?.split(',').next();
    let own_scheme = if client.connection.client().is_encrypted() { "https" } else { "http" };
    let scheme = first("x-forwarded-proto").unwrap_or(own_scheme);
    let path = head.uri.path_and_query().map_or("", |it| it.as_str());
    match first("x-forwarded-host").or_else(|| first("host")) {
        Some(host) => format!("{scheme}://{host}{path}"),
        None => path.to_owned(),
    }
}

fn text<'h>(headers: &'h HeaderMap, name: &str) -> Result<Option<&'h str>, WireError> {
    let text = headers.get(name).map(|value| str::from_utf8(value.as_bytes())).transpose();
    text.map_err(|_| WireError::invalid(format!("The header {name} is not UTF-8.")))
}

fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>, WireError> {
    let Some(given) = text(headers, name)? else { return Ok(None) };
    let is_plain = |number: &u64| *number <= NUMBER_MAX && number.to_string() == given;
    let wrong = format!("The header {name} must be a whole number below 2^53, such as 0 or 60.");
    given.parse().ok().filter(is_plain).map(Some).ok_or_else(|| WireError::invalid(wrong))
}

fn closes(headers: &HeaderMap) -> bool {
    headers.get(CLOSED).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}

fn ttl(headers: &HeaderMap) -> Result<Option<proto::Duration>, WireError> {
    Ok(number(headers, TTL)?.map(|seconds| time::wire(Duration::from_secs(seconds))))
}

fn expire_time(headers: &HeaderMap) -> Result<Option<proto::Timestamp>, WireError> {
    let Some(given) = text(headers, EXPIRES_AT)? else { return Ok(None) };
    let time: jiff::Timestamp = given.parse().map_err(|_| {
        WireError::invalid("Stream-Expires-At must be a time such as 2030-01-31T12:00:00Z.")
    })?;
    Ok(Some(proto::Timestamp { seconds: time.as_second(), nanos: time.subsec_nanosecond() }))
}

fn producer(headers: &HeaderMap) -> Result<Option<own::StreamProducer>, WireError> {
    let id = text(headers, "producer-id")?;
    match (id, number(headers, PRODUCER_EPOCH)?, number(headers, PRODUCER_SEQ)?) {
        (None, None, None) => Ok(None),
        (Some(id), Some(attempt), sequence @ Some(_)) if !id.is_empty() => {
            Ok(Some(own::StreamProducer { id: id.into(), attempt, sequence, ..Default::default() }))
        }
        _ => Err(WireError::invalid(
            "A producer needs all of Producer-Id, Producer-Epoch and Producer-Seq.",
        )),
    }
}

async fn bytes(client: &Client, headers: &HeaderMap, body: Body) -> Result<Bytes, WireError> {
    let size_max = crate::body_max(&client.frontend);
    let too_large = || {
        let max = client.frontend.limits.stream_append_size_max;
        failure::too_large(format!(
            "An append may have {max} bytes (streams.maxAppendSize). Split it."
        ))
    };
    let body = axum::body::to_bytes(body, size_max).await.map_err(|_| too_large())?;
    gzip::unpack(headers, body, size_max).await.map_err(|error| match error {
        UnpackError::TooLarge(_) => too_large(),
        other => WireError::invalid(other.to_string()),
    })
}

/// The messages in a body. Each element of a JSON array is one.
async fn messages(content_type: &str, body: Bytes) -> Result<Vec<own::StreamMessage>, WireError> {
    let parts = match Content::of(content_type) {
        _ if body.is_empty() => Vec::new(),
        Content::Json => offload::JSON.run(body.len(), move || values(&body)).await?,
        Content::Text | Content::Binary => vec![body],
    };
    Ok(parts.into_iter().map(|data| own::StreamMessage { data, ..Default::default() }).collect())
}

fn values(body: &Bytes) -> Result<Vec<Bytes>, WireError> {
    let invalid = |error| WireError::invalid(format!("The body is not JSON: {error}."));
    let part = |value: &RawValue| body.slice_ref(value.get().as_bytes());
    if !body.trim_ascii_start().starts_with(b"[") {
        return Ok(vec![part(serde_json::from_slice(body).map_err(invalid)?)]);
    }
    if serde_json::from_slice::<Vec<IgnoredAny>>(body).map_err(invalid)?.len() > MESSAGES_MAX {
        let text = format!("The body has more than {MESSAGES_MAX} messages. Split it.");
        return Err(failure::too_large(text));
    }
    let values: Vec<&RawValue> = serde_json::from_slice(body).map_err(invalid)?;
    Ok(values.into_iter().map(part).collect())
}
