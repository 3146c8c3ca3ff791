//! Selects the headers of an HTTP request that a call gets: about the caller, its authorization, its deadline, and its trace.

use api::SERVER_VERSION;
use axum::http::{HeaderMap, HeaderName, HeaderValue};

/// The name of clients that do not send one.
const CLIENT_NAME: &str = "temporal-server-http";
const FORWARDED: [&str; 10] = [
    "authorization",
    "authorization-extras",
    "x-forwarded-for",
    "client-name",
    "client-version",
    "grpc-timeout",
    "host",
    "user-agent",
    "traceparent",
    "tracestate",
];
/// Headers with this prefix are passed on without it.
const PREFIX: &str = "grpc-metadata-";

pub(crate) fn forwarded(headers: &HeaderMap) -> HeaderMap {
    let mut forwarded = HeaderMap::new();
    for (name, value) in headers {
        let text = name.as_str();
        if FORWARDED.contains(&text) {
            forwarded.append(name, value.clone());
        } else if let Some(bare) = text.strip_prefix(PREFIX)
            && let Ok(name) = HeaderName::try_from(bare)
        {
            forwarded.append(name, value.clone());
        }
    }
    for (name, value) in [("client-name", CLIENT_NAME), ("client-version", SERVER_VERSION)] {
        forwarded.entry(name).or_insert(HeaderValue::from_static(value));
    }
    forwarded
}
