//! Lets web pages send events (docs/reference/events.md#from-a-browser).

use api::Frontend;
use axum::body::Body;
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
};
use axum::http::{HeaderMap, HeaderValue, Request, StatusCode};
use axum::response::{IntoResponse as _, Response};
use proto::steadfast::api::v1::KeyPurpose;

/// Whether a page of any origin may make this request. With access control, it must know a key to send events. But a browser shows its
/// certificate for any page, so with one, the key must be valid before the request goes on.
pub(crate) fn is_for_all_pages(
    frontend: &Frontend,
    request: &Request<Body>,
    has_certificate: bool,
) -> bool {
    let is_valid = |key| frontend.access.app_key(KeyPurpose::Events, key).is_some();
    let key = request.uri().path().strip_prefix("/e/").filter(|_| frontend.access.is_on());
    key.is_some_and(|key| !has_certificate || is_valid(key))
}

/// Answers the question of a browser whether a page may send events.
pub(super) async fn preflight(headers: HeaderMap) -> Response {
    let mut allowed = HeaderMap::new();
    allowed.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    allowed.insert(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("3600"));
    let asked = headers.get(ACCESS_CONTROL_REQUEST_HEADERS);
    allowed.extend(asked.map(|asked| (ACCESS_CONTROL_ALLOW_HEADERS, asked.clone())));
    (StatusCode::NO_CONTENT, allowed).into_response()
}

/// Lets the page read the answer. The guard of the port has already refused the pages that may not send.
pub(super) async fn allow_origin(mut response: Response) -> Response {
    response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}
