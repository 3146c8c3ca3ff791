//! Requests to a Nexus handler: their content, their timeouts, and the time between attempts. They are the same for the
//! operations of workflows and for standalone ones.

use std::time::Duration;

use bytes::Bytes;
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::enums::v1::TimeoutType;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{ApplicationFailureInfo, Failure, TimeoutFailureInfo};
use proto::temporal::api::nexus::v1::request::{Capabilities, Variant};
use proto::temporal::api::nexus::v1::{
    CancelOperationRequest, Link, Request, StartOperationRequest,
};

use super::callback::{CallbackToken, SYSTEM_URL, TOKEN_HEADER};
use super::operation::NexusOperation;
use crate::machine::NexusCall;
use crate::values::ids::{EventId, Now};
use crate::values::retry::doubled;
use crate::values::time::{Timestamp, duration};

/// How long one request may take.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A request is not sent if less time than this is left.
pub(crate) const REQUEST_TIME_MIN: Duration = Duration::from_millis(1500);
/// The time between attempts: it doubles from the first value up to the second.
const BACKOFF: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3600)];
/// The length limit of an operation token, in bytes.
const TOKEN_MAX: usize = 4096;
/// The length limit for the names of services and operations, in bytes.
pub const NAME_MAX: usize = 1000;
/// The size limit of all headers, in bytes.
pub const HEADER_MAX: usize = 8192;
/// Headers that only the server may set.
pub const RESERVED_HEADERS: [&str; 9] = [
    "request-timeout",
    "xdc-redirection-api",
    "xdc-redirection-source-cell",
    "xdc-redirection",
    "caller-name",
    "caller-type",
    "call-initiation",
    "principal-type",
    "principal-name",
];
/// The failure type of requests without a valid answer.
pub(crate) const CALL_ERROR: &str = "CallError";

/// The execution that sends a request.
pub(crate) struct Caller {
    /// The token with which the result comes back.
    pub(crate) token: CallbackToken,
    /// A link to the caller.
    pub(crate) link: Link,
}

/// How long to wait after this many attempts, with some jitter.
pub(crate) fn backoff(now: &mut Now, attempts: i32) -> Duration {
    let doublings = u32::try_from(attempts - 1).unwrap_or(0);
    let base = doubled(BACKOFF[0], doublings, BACKOFF[1]);
    base.mul_f64(0.8 + 0.2 * now.fraction())
}

/// A request to start an operation.
pub(crate) fn to_start(
    id: EventId,
    operation: &NexusOperation,
    caller: Caller,
    now: Timestamp,
) -> NexusCall {
    let scheduled = &operation.scheduled;
    let mut header = scheduled.nexus_header.clone();
    if let Some(timeout) = operation_timeout(operation, now) {
        let millis = || format!("{}ms", timeout.as_millis());
        header.entry("operation-timeout".to_owned()).or_insert_with(millis);
    }
    let request = Request {
        header,
        scheduled_time: Some(now.to_proto()),
        capabilities: Some(Capabilities { temporal_failure_responses: true }),
        endpoint: scheduled.endpoint.clone(),
        variant: Some(Variant::StartOperation(StartOperationRequest {
            service: scheduled.service.clone(),
            operation: scheduled.operation.clone(),
            request_id: scheduled.request_id.clone(),
            callback: SYSTEM_URL.to_owned(),
            payload: Some(scheduled.input.clone().unwrap_or_else(nothing)),
            callback_header: [(TOKEN_HEADER.to_owned(), caller.token.encode_header())].into(),
            links: vec![caller.link],
        })),
    };
    let (timeout, _) = time_to_start(operation, now);
    call(id, operation, operation.start.attempt, request, timeout)
}

/// The input that a handler gets when the caller sends none.
fn nothing() -> Payload {
    Payload {
        metadata: [("encoding".to_owned(), Bytes::from_static(b"binary/null"))].into(),
        ..Payload::default()
    }
}

/// A request to cancel an operation that the handler has started.
pub(crate) fn to_cancel(
    id: EventId,
    operation: &NexusOperation,
    attempt: i32,
    now: Timestamp,
) -> NexusCall {
    let scheduled = &operation.scheduled;
    let token = operation.operation_token.to_string();
    let request = Request {
        header: scheduled.nexus_header.clone(),
        scheduled_time: Some(now.to_proto()),
        capabilities: Some(Capabilities::default()),
        endpoint: scheduled.endpoint.clone(),
        variant: Some(Variant::CancelOperation(CancelOperationRequest {
            service: scheduled.service.clone(),
            operation: scheduled.operation.clone(),
            operation_id: token.clone(),
            operation_token: token,
        })),
    };
    let (timeout, _) = time_to_cancel(operation, now);
    call(id, operation, attempt, request, timeout)
}

fn call(
    id: EventId,
    operation: &NexusOperation,
    attempt: i32,
    request: Request,
    timeout: Duration,
) -> NexusCall {
    let scheduled = &operation.scheduled;
    NexusCall {
        scheduled_event_id: id,
        attempt,
        endpoint: scheduled.endpoint.as_str().into(),
        endpoint_id: scheduled.endpoint_id.as_str().into(),
        request,
        timeout,
    }
}

/// How long a request to start may take, and which timeout limits it.
pub(crate) fn time_to_start(operation: &NexusOperation, now: Timestamp) -> (Duration, TimeoutType) {
    let (until, timeout) = match operation.schedule_to_start_at() {
        Some(at) => (Some(at), TimeoutType::ScheduleToStart),
        None => (operation.schedule_to_close_at(), TimeoutType::ScheduleToClose),
    };
    (left(until, now), timeout)
}

/// How long a request to cancel may take, and which timeout limits it.
pub(crate) fn time_to_cancel(
    operation: &NexusOperation,
    now: Timestamp,
) -> (Duration, TimeoutType) {
    let started = left(operation.start_to_close_at(), now);
    match operation.schedule_to_close_at() {
        Some(at) => (left(Some(at), now).min(started), TimeoutType::ScheduleToClose),
        None => (started, TimeoutType::StartToClose),
    }
}

fn left(until: Option<Timestamp>, now: Timestamp) -> Duration {
    until.map_or(REQUEST_TIMEOUT, |at| at.since(now).min(REQUEST_TIMEOUT))
}

/// The timeout of the operation itself, for its handler.
fn operation_timeout(operation: &NexusOperation, now: Timestamp) -> Option<Duration> {
    let to_close = operation.schedule_to_close_at().map(|at| at.since(now));
    let own = duration(operation.scheduled.start_to_close_timeout.as_ref());
    let own = (!own.is_zero()).then_some(own);
    [to_close, own].into_iter().flatten().min()
}

/// The failure of a request that got no valid answer.
pub(crate) fn call_failure(message: &str, retryable: bool) -> Failure {
    Failure {
        message: message.to_owned(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(ApplicationFailureInfo {
            r#type: CALL_ERROR.to_owned(),
            non_retryable: !retryable,
            ..ApplicationFailureInfo::default()
        })),
        ..Failure::default()
    }
}

/// The failure for an answer whose result is too large.
pub(crate) fn too_large() -> Failure {
    call_failure("http: response body too large", false)
}

/// The failure for a token that is too long. `None` if it is not.
pub(crate) fn token_failure(token: &str) -> Option<Failure> {
    let length = token.len();
    (length > TOKEN_MAX).then(|| {
        let text =
            format!("invalid operation token: length exceeds allowed limit ({length}/{TOKEN_MAX})");
        call_failure(&text, false)
    })
}

/// The failure of an operation that has timed out.
pub(crate) fn timeout_failure(message: &str, timeout: TimeoutType) -> Failure {
    Failure {
        message: message.to_owned(),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(TimeoutFailureInfo {
            timeout_type: timeout.into(),
            last_heartbeat_details: None,
        })),
        ..Failure::default()
    }
}
