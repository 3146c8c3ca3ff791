//! A call to a durable endpoint. It repeats the request of the client, with headers that make the SDK go on with the run.

use bytes::Bytes;
use engine::execution::Endpoint;
use http::header::CONTENT_TYPE;
use http::request::Builder;
use serde::de::IgnoredAny;

use super::over_http::Invocation;
use super::signature;
use crate::access::Secret;

/// Completes the head of a call, and returns it with the body. If the head has no signature, the body must be signed.
pub(super) fn repeat(
    mut request: Builder,
    endpoint: &Endpoint,
    invocation: &Invocation<'_>,
    key: Option<&Secret>,
) -> (Builder, Bytes) {
    request = request
        .method(endpoint.method.as_str())
        .header("x-inngest-step-id", &invocation.offer.step_id)
        .header("x-inngest-force-step-plan", invocation.call.only_plans.to_string());
    if !endpoint.content_type.is_empty() {
        request = request.header(CONTENT_TYPE, &endpoint.content_type);
    }
    // For these methods, the SDK parses the body to check the signature, and fails if that is no JSON. It signs a text in another way.
    let is_parsed = ["POST", "PUT"].contains(&endpoint.method.as_str());
    let is_signable = is_parsed
        && !endpoint.body.trim_ascii_start().starts_with(b"\"")
        && serde_json::from_slice::<IgnoredAny>(&endpoint.body).is_ok();
    let body = if is_parsed && !is_signable { Bytes::new() } else { endpoint.body.clone() };
    match key {
        Some(_) if is_signable => (request, body),
        Some(key) => (request.header(signature::HEADER, signature::of_text(key, b"")), body),
        // Without the header, the SDK would take the call for a new request.
        None => (request.header(signature::HEADER, "unsigned"), body),
    }
}
