//! What web pages may do with a stream (docs/reference/stream-protocol.md#browsers).

use api::Caller;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use rpc::connections::ClientConnection;

use crate::callers::Callers;

/// Those of a read, and those that HTTP libraries and tracers add to each request of a page.
const ALLOWED: &str = "authorization, cache-control, content-type, if-none-match, last-event-id, pragma, x-requested-with, \
                       traceparent, tracestate, baggage, sentry-trace, newrelic, x-amzn-trace-id, x-request-id, \
                       b3, x-b3-traceid, x-b3-spanid, x-b3-parentspanid, x-b3-sampled, x-b3-flags, \
                       x-datadog-origin, x-datadog-parent-id, x-datadog-sampling-priority, x-datadog-trace-id";
const EXPOSED: &str = "etag, retry-after, stream-closed, stream-cursor, stream-expires-at, stream-next-offset, stream-notice, \
                       stream-sse-data-encoding, stream-ttl, stream-up-to-date";

/// Why the port refuses a request. One with a token is judged by the token alone, so it may come from any page.
pub(super) fn refusal(callers: &Callers, head: &Parts, has_token: bool) -> Option<&'static str> {
    let connection = head.extensions.get().and_then(Caller::connection);
    let has_certificate = connection.is_some_and(ClientConnection::has_certificate);
    let of_page = callers.page_refusal(&head.method, &head.headers, has_certificate);
    callers.host_refusal(&head.headers).or(of_page.filter(|_| !has_token))
}

/// Answers the question of a browser whether a page may read. The list of headers is fixed, because the port trusts some others.
pub(super) fn preflight() -> Response {
    let allowed = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD"),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, ALLOWED),
        (header::ACCESS_CONTROL_MAX_AGE, "3600"),
    ];
    (StatusCode::NO_CONTENT, allowed).into_response()
}

/// Adds the headers of each answer. A writer chooses the bytes and the content type of a stream, so a browser must not run them as a
/// page of this origin.
pub(super) fn protect(mut response: Response, is_for_all_pages: bool) -> Response {
    let headers = response.headers_mut();
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    let mut set = |name: &'static str, value| {
        headers.insert(name, HeaderValue::from_static(value));
    };
    set("x-content-type-options", "nosniff");
    set("content-security-policy", "sandbox; default-src 'none'; frame-ancestors 'none'");
    // The URL may have a token.
    set("referrer-policy", "no-referrer");
    if is_for_all_pages {
        set("cross-origin-resource-policy", "cross-origin");
        set("access-control-allow-origin", "*");
        set("access-control-expose-headers", EXPOSED);
    } else {
        set("cross-origin-resource-policy", "same-origin");
    }
    response
}
