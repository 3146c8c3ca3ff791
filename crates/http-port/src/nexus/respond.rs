//! Answers of the Nexus protocol.

use std::num::NonZeroU32;

use axum::body::Body;
use axum::response::Response;
use engine::workflows::nexus::failure::{OPERATION_ERROR, handler_failure, to_json};
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, StatusCode};
use node::outbound::nexus::{json as nexus_json, wire};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::nexus::v1::Failure as NexusFailure;
use rpc::error::WireError;
use serde_json::{Value, json};
use tonic::Code;

#[derive(Debug)]
pub(super) struct Refused {
    pub(super) failure: Box<Failure>,
    /// Whether the refusal comes from the worker.
    pub(super) by_worker: bool,
    /// In seconds.
    pub(super) retry_after: Option<NonZeroU32>,
}

impl Refused {
    pub(super) fn new(error_type: &str, message: impl AsRef<str>) -> Self {
        Self {
            failure: Box::new(handler_failure(error_type, message.as_ref())),
            by_worker: false,
            retry_after: None,
        }
    }

    /// For a request that a quota refuses.
    pub(super) fn exhausted(error: WireError) -> Self {
        Self { retry_after: error.retry_after, ..Self::new("RESOURCE_EXHAUSTED", error.message) }
    }

    pub(super) fn unauthorized() -> Self {
        Self::new("UNAUTHORIZED", "permission denied")
    }

    pub(super) fn bad_request(message: impl AsRef<str>) -> Self {
        Self::new("BAD_REQUEST", message)
    }

    /// The answer for the caller.
    pub(super) fn respond(self, supports_nested_failures: bool) -> Response {
        let (error_type, behavior) = match &self.failure.failure_info {
            Some(FailureInfo::NexusHandlerFailureInfo(info)) => {
                (info.r#type.clone(), info.retry_behavior)
            }
            _ => ("INTERNAL".to_owned(), 0),
        };
        let failure = unwrapped(nexus_json::to_nexus(*self.failure), supports_nested_failures);
        let mut response = failed(wire::status_of(&error_type), &failure);
        let headers = response.headers_mut();
        match behavior {
            1 => set(headers, "nexus-request-retryable", "true"),
            2 => set(headers, "nexus-request-retryable", "false"),
            _ => {}
        }
        headers.extend(self.retry_after.map(|seconds| (RETRY_AFTER, seconds.get().into())));
        if self.by_worker {
            set(headers, "temporal-nexus-failure-source", "worker");
        }
        response
    }
}

impl From<WireError> for Refused {
    fn from(error: WireError) -> Self {
        match error.code {
            Code::NotFound => Self::new("NOT_FOUND", error.message),
            Code::InvalidArgument => Self::bad_request(error.message),
            Code::PermissionDenied => Self::unauthorized(),
            Code::ResourceExhausted => Self::exhausted(error),
            Code::Unavailable => Self::new("UNAVAILABLE", "service unavailable"),
            Code::DeadlineExceeded => Self::new("UPSTREAM_TIMEOUT", "request timeout"),
            _ => Self::new("INTERNAL", "internal error"),
        }
    }
}

pub(super) fn unsuccessful(
    failure: Failure,
    canceled: bool,
    supports_nested_failures: bool,
) -> Response {
    let state = if canceled { "canceled" } else { "failed" };
    let wrapper = NexusFailure {
        message: "operation error".to_owned(),
        metadata: [
            ("type".to_owned(), OPERATION_ERROR.to_owned()),
            ("unwrap-error".to_owned(), "true".to_owned()),
        ]
        .into(),
        details: json!({ "state": state }).to_string().into(),
        cause: Some(Box::new(nexus_json::to_nexus(failure))),
        ..NexusFailure::default()
    };
    let mut response =
        failed(wire::OPERATION_UNSUCCESSFUL, &unwrapped(wrapper, supports_nested_failures));
    let headers = response.headers_mut();
    set(headers, "nexus-operation-state", state);
    set(headers, "temporal-nexus-failure-source", "worker");
    response
}

/// Removes the outer failure for callers that do not support causes, because the inner one has the information.
fn unwrapped(failure: NexusFailure, supports_nested_failures: bool) -> NexusFailure {
    match failure.cause {
        Some(cause) if !supports_nested_failures => *cause,
        cause => NexusFailure { cause, ..failure },
    }
}

fn failed(status: StatusCode, failure: &NexusFailure) -> Response {
    json_response(status, &to_json(failure))
}

pub(super) fn json_response(status: StatusCode, json: &Value) -> Response {
    let mut response = Response::new(Body::from(json.to_string()));
    *response.status_mut() = status;
    set(response.headers_mut(), CONTENT_TYPE.as_str(), "application/json");
    response
}

/// Sets a header. Invalid ones are left out.
pub(super) fn set(headers: &mut HeaderMap, name: &str, value: &str) {
    let name = http::HeaderName::try_from(name);
    if let (Ok(name), Ok(value)) = (name, http::HeaderValue::try_from(value)) {
        headers.append(name, value);
    }
}
