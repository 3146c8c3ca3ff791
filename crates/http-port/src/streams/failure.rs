//! Errors as the protocol has them (docs/reference/stream-protocol.md#errors).

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use engine::streams::{Reason, refusal};
use proto::temporal::api::errordetails::v1::PermissionDeniedFailure;
use rpc::error::WireError;
use serde_json::json;
use tonic::Code;

use super::{CLOSED, NEXT_OFFSET, PRODUCER_EPOCH, set};
use crate::json_api;

pub(super) fn response(error: &WireError) -> Response {
    let content_type = [(header::CONTENT_TYPE, "application/json")];
    let mut response = (status(error), content_type, body(error)).into_response();
    let headers = response.headers_mut();
    let refusal = error.stream_refusal().unwrap_or_default();
    match refusal.reason() {
        Reason::Closed => {
            set(headers, CLOSED, true);
            set(headers, NEXT_OFFSET, &refusal.end_offset);
        }
        Reason::Fenced => set(headers, PRODUCER_EPOCH, refusal.attempt),
        Reason::SequenceGap => set(headers, "producer-expected-seq", refusal.expected_sequence),
        _ => {}
    }
    if error.code == Code::Unauthenticated {
        set(headers, "www-authenticate", "Bearer");
    }
    if let Some(seconds) = error.retry_after {
        set(headers, "retry-after", seconds);
    }
    response
}

pub(super) fn body(error: &WireError) -> String {
    json!({ "code": error.code as i32, "message": message(error) }).to_string()
}

/// The text of a refusal by access control is always the same, so this gives its reason.
pub(super) fn message(error: &WireError) -> String {
    let detail = error.details.as_ref().and_then(|it| it.to_msg::<PermissionDeniedFailure>().ok());
    let reason = detail.map(|it| it.reason);
    reason.filter(|reason| !reason.is_empty()).unwrap_or_else(|| error.message.clone())
}

pub(super) fn reason(error: &WireError) -> Reason {
    error.stream_refusal().unwrap_or_default().reason()
}

/// Whether the same read may succeed soon. That includes UNIMPLEMENTED, which a node without streams answers during an upgrade.
pub(super) fn is_passing(error: &WireError) -> bool {
    let status = status(error);
    error.code != Code::DataLoss
        && (status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS)
}

pub(super) fn too_large(text: String) -> WireError {
    refusal(Reason::TooLarge, text).into()
}

fn status(error: &WireError) -> StatusCode {
    match reason(error) {
        Reason::NoOwner | Reason::NoStream => StatusCode::NOT_FOUND,
        Reason::Exists
        | Reason::Closed
        | Reason::OtherContentType
        | Reason::OutOfOrder
        | Reason::SequenceGap => StatusCode::CONFLICT,
        Reason::Fenced => StatusCode::FORBIDDEN,
        // Not 429 for a full stream: clients would repeat the append for ever.
        Reason::TooLarge | Reason::Full => StatusCode::PAYLOAD_TOO_LARGE,
        Reason::BadOffset | Reason::OffsetTooHigh => StatusCode::BAD_REQUEST,
        Reason::OffsetGone => StatusCode::GONE,
        Reason::Unspecified => json_api::status(error.code),
    }
}
