//! What the answer of a collector means, as the specification of OTLP says.

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use bytes::Bytes;
use clock::wall_time;
use engine::values::time::Timestamp;
use http::HeaderMap;
use http::header::RETRY_AFTER;
use http::response::Parts;
use prost::Message as _;
use tonic::{Code, Status};

use super::otlp::{ExportTraceServiceResponse, PartialSuccess, RetryInfo};

/// Why a request has failed.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) cause: String,
    pub(super) may_retry: bool,
    /// How long the collector wants to be left alone.
    pub(super) retry_after: Option<Duration>,
}

impl Failure {
    pub(super) fn of_network(cause: impl ToString) -> Self {
        Self { cause: cause.to_string(), may_retry: true, retry_after: None }
    }
}

pub(super) fn check_http(head: &Parts) -> Result<(), Failure> {
    if head.status.is_success() {
        return Ok(());
    }
    let retry_after = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok());
    Err(Failure {
        cause: format!("the answer is {}", head.status),
        may_retry: matches!(head.status.as_u16(), 429 | 502..=504),
        retry_after: retry_after.and_then(|text| seconds_or_date(text, wall_time())),
    })
}

fn seconds_or_date(text: &str, now: Timestamp) -> Option<Duration> {
    let now = SystemTime::UNIX_EPOCH + now.since(Timestamp(0));
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(now).ok();
    text.parse().ok().map(Duration::from_secs).or_else(until_date)
}

pub(super) fn check_grpc(trailers: &HeaderMap) -> Result<(), Failure> {
    let code = trailers.get("grpc-status");
    let code = code.map_or(Code::Unknown, |code| Code::from_bytes(code.as_bytes()));
    let retry_after = retry_delay(trailers);
    let may_retry = match code {
        Code::Ok => return Ok(()),
        Code::ResourceExhausted => retry_after.is_some(),
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => true,
        _ => false,
    };
    Err(Failure { cause: format!("the answer is {code:?}"), may_retry, retry_after })
}

fn retry_delay(trailers: &HeaderMap) -> Option<Duration> {
    let encoded = trailers.get(Status::GRPC_STATUS_DETAILS)?.to_str().ok()?;
    let status = STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?;
    let status = proto::google::rpc::Status::decode(&*status).ok()?;
    let info = status.details.iter().find(|it| it.type_url.ends_with("/google.rpc.RetryInfo"))?;
    let delay = RetryInfo::decode(&*info.value).ok()?.retry_delay.unwrap_or_default();
    delay.try_into().ok()
}

/// The spans that the collector has rejected although it answers with success. Sending them again would not help.
pub(super) fn rejected(message: Bytes) -> PartialSuccess {
    let response = ExportTraceServiceResponse::decode(message).unwrap_or_default();
    response.partial_success.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_is_a_number_of_seconds_or_a_date() {
        let pauses = ["60", "Thu, 01 Jan 1970 00:01:00 GMT", "soon"];
        let minute = Some(Duration::from_secs(60));
        assert_eq!(pauses.map(|text| seconds_or_date(text, Timestamp(0))), [minute, minute, None]);
    }

    #[test]
    fn an_exhausted_collector_is_only_asked_again_if_it_names_a_pause() {
        let answer = |details: Vec<proto::Any>| {
            let details = proto::google::rpc::Status { details, ..Default::default() };
            let mut trailers = HeaderMap::new();
            Status::with_details(Code::ResourceExhausted, "", details.encode_to_vec().into())
                .add_header(&mut trailers)
                .unwrap();
            check_grpc(&trailers).map_err(|failure| (failure.may_retry, failure.retry_after))
        };
        let info = RetryInfo { retry_delay: Some(proto::Duration { seconds: 9, nanos: 0 }) };
        let type_url = "type.googleapis.com/google.rpc.RetryInfo".to_owned();
        let info = proto::Any { type_url, value: info.encode_to_vec() };
        assert_eq!(answer(vec![info]), Err((true, Some(Duration::from_secs(9)))));
        assert_eq!(answer(Vec::new()), Err((false, None)));
    }
}
