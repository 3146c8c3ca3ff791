//! Has the operator's codec server decode and encode payloads. Workers encrypt or compress them with a payload codec, and
//! the codec server is the same codec, for people.

use std::ops::Range;
use std::time::Duration;

use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::future::join_all;
use proto::temporal::api::common::v1::Payload;
use tokio::time::{Instant, timeout_at};

use crate::kit::api::{Codec, CodecCall, Visitor};
use crate::kit::payloads::{JsonError, from_json, to_json};

/// How much the codec server may have to do for one request of a visitor.
pub(crate) struct Budget {
    /// Bytes of payloads. Those without room are left out.
    bytes: usize,
    /// Some calls may fail, and are repeated with fewer payloads.
    calls: usize,
    wait: Duration,
}

/// A page should appear soon, even without all payloads.
pub(crate) const PAGE: Budget = Budget { bytes: 8 << 20, calls: 40, wait: Duration::from_secs(5) };
/// A file or a form needs all its payloads.
pub(crate) const WHOLE: Budget =
    Budget { bytes: usize::MAX, calls: 1000, wait: Duration::from_secs(20) };

/// Bytes of payloads in one call. As JSON, they are a third larger, and many servers accept at most 1 MB.
const CALL_BYTES: usize = 700_000;
const CALLS_AT_ONCE: usize = 4;
/// How much of an error's text is shown.
const TEXT_MAX: usize = 200;

/// What the codec server made of some payloads.
pub(crate) struct Converted {
    /// In the order of the payloads; `None` for those that it did not convert.
    pub payloads: Vec<Option<Payload>>,
    /// Why it did not convert all of them.
    pub problem: Option<Problem>,
}

/// Why the codec server did not convert payloads.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error("It did not answer within {} s.", .0.as_secs())]
    Timeout(Duration),
    #[error("It cannot be reached: {0}.")]
    Unreachable(String),
    #[error("It answered {status}{}", excerpt(.body))]
    Refused { status: StatusCode, body: Bytes },
    #[error("Its answer cannot be read: {0}.")]
    Unreadable(#[from] JsonError),
    #[error("It answered with {found} payloads for {sent}.")]
    WrongCount { found: usize, sent: usize },
    #[error("They are too large to be read at once. Download them one by one.")]
    OverBudget,
}

impl Problem {
    /// Whether the cause may be one of several payloads, so that the others may succeed without it.
    fn may_be_one(&self) -> bool {
        let for_all = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN, StatusCode::NOT_FOUND];
        match self {
            Self::Refused { status, .. } => !for_all.contains(status),
            Self::WrongCount { .. } => true,
            _ => false,
        }
    }
}

/// The beginning of a body after a colon. It is empty if the body is.
fn excerpt(body: &[u8]) -> String {
    let said = String::from_utf8_lossy(&body[..body.len().min(4 * TEXT_MAX)]);
    let said = said.trim();
    if said.is_empty() {
        return String::new();
    }
    let more = if said.chars().nth(TEXT_MAX).is_some() { "…" } else { "" };
    format!(": {}{more}", String::from_iter(said.chars().take(TEXT_MAX)))
}

/// Has the codec server convert payloads, in as few calls as possible. If it refuses some of them, the others are
/// converted without them.
pub(crate) async fn convert(
    codec: &dyn Codec,
    visitor: &Visitor,
    namespace: &str,
    call: CodecCall,
    payloads: &[Payload],
    budget: &Budget,
) -> Converted {
    let end = Instant::now() + budget.wait;
    let mut converted = Converted { payloads: vec![None; payloads.len()], problem: None };
    let mut open = parts(payloads, budget.bytes);
    let mut calls = 0;
    while !open.is_empty() && calls < budget.calls {
        let now: Vec<_> = open.drain(..open.len().min(CALLS_AT_ONCE)).collect();
        calls += now.len();
        let answers = now.into_iter().map(async |part| {
            let json = to_json(payloads[part.clone()].to_vec()).unwrap_or_default();
            let answer = codec.ask(visitor, namespace, call, json.into());
            (part, timeout_at(end, answer).await)
        });
        for (part, answer) in join_all(answers).await {
            let read = match answer {
                Ok(answer) => read(answer, part.len()),
                Err(_) => Err(Problem::Timeout(budget.wait)),
            };
            match read {
                Ok(found) => {
                    for (place, payload) in converted.payloads[part].iter_mut().zip(found) {
                        *place = Some(payload);
                    }
                }
                Err(problem) if problem.may_be_one() && part.len() > 1 => {
                    let middle = part.start + part.len() / 2;
                    open.extend([part.start..middle, middle..part.end]);
                    converted.problem.get_or_insert(problem);
                }
                Err(problem) => {
                    // This one says more than the refusal of many.
                    converted.problem = Some(problem);
                }
            }
        }
    }
    if converted.payloads.iter().all(Option::is_some) {
        converted.problem = None;
    } else if converted.problem.is_none() {
        converted.problem = Some(Problem::OverBudget);
    }
    converted
}

/// Neighbours that go into one call.
fn parts(payloads: &[Payload], mut room: usize) -> Vec<Range<usize>> {
    let mut parts: Vec<Range<usize>> = Vec::new();
    let mut bytes = 0;
    for (index, payload) in payloads.iter().enumerate() {
        let size = payload.data.len();
        let Some(rest) = room.checked_sub(size) else { continue };
        room = rest;
        bytes += size;
        match parts.last_mut() {
            Some(part) if part.end == index && bytes <= CALL_BYTES => part.end = index + 1,
            _ => {
                parts.push(index..index + 1);
                bytes = size;
            }
        }
    }
    parts
}

/// Reads the answer to a call with `count` payloads.
fn read(
    answer: Result<(StatusCode, Bytes), String>,
    count: usize,
) -> Result<Vec<Payload>, Problem> {
    let (status, body) = answer.map_err(Problem::Unreachable)?;
    if !status.is_success() {
        return Err(Problem::Refused { status, body });
    }
    let found = from_json(&body)?;
    if found.len() != count {
        return Err(Problem::WrongCount { found: found.len(), sent: count });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use futures_util::FutureExt as _;
    use futures_util::future::BoxFuture;

    use super::*;

    /// Turns texts into capitals, and refuses calls as `refuses` says.
    struct Capitals {
        refuses: fn(&[Payload]) -> Option<StatusCode>,
        /// The number of payloads in each call.
        calls: Mutex<Vec<usize>>,
    }

    impl Codec for Capitals {
        fn ask<'a>(
            &'a self,
            _: &'a Visitor,
            _: &'a str,
            _: CodecCall,
            json: Bytes,
        ) -> BoxFuture<'a, Result<(StatusCode, Bytes), String>> {
            let payloads = from_json(&json).expect("is JSON");
            self.calls.lock().expect("is whole").push(payloads.len());
            let answer = match (self.refuses)(&payloads) {
                Some(status) => (status, "<b>no key</b>".into()),
                None => {
                    let capitals = payloads.into_iter().map(|payload| Payload {
                        data: payload.data.to_ascii_uppercase().into(),
                        ..payload
                    });
                    (StatusCode::OK, to_json(capitals.collect()).expect("is JSON").into())
                }
            };
            async { Ok(answer) }.boxed()
        }
    }

    async fn converted(
        texts: &[String],
        refuses: fn(&[Payload]) -> Option<StatusCode>,
    ) -> (Vec<Option<String>>, Option<String>, Vec<usize>) {
        let codec = Capitals { refuses, calls: Mutex::default() };
        let payloads: Vec<_> = texts
            .iter()
            .map(|text| Payload { data: text.clone().into(), ..Payload::default() })
            .collect();
        let visitor = Visitor::default();
        let found = convert(&codec, &visitor, "default", CodecCall::Decode, &payloads, &PAGE).await;
        let text = |payload: Payload| String::from_utf8_lossy(&payload.data).into_owned();
        let texts = found.payloads.into_iter().map(|payload| payload.map(text)).collect();
        let problem = found.problem.map(|problem| problem.to_string());
        (texts, problem, codec.calls.into_inner().expect("is whole"))
    }

    #[tokio::test]
    async fn all_payloads_of_a_page_are_one_call() {
        let texts: Vec<_> = (0..100).map(|number| format!("a{number}")).collect();
        let (found, problem, calls) = converted(&texts, |_| None).await;
        assert_eq!((found[99].as_deref(), problem, calls), (Some("A99"), None, vec![100]));
        let large = [0; 3].map(|_| "x".repeat(CALL_BYTES / 2));
        assert_eq!(converted(&large, |_| None).await.2, [2, 1]);
    }

    #[test]
    fn what_has_no_room_is_left_out() {
        let payloads =
            [3, 9, 2, 4].map(|size| Payload { data: vec![0; size].into(), ..Payload::default() });
        assert_eq!(parts(&payloads, 8), [0..1, 2..3]);
        assert_eq!(parts(&payloads, usize::MAX).first(), Some(&(0..4)));
    }

    #[tokio::test]
    async fn one_bad_payload_does_not_hide_the_others() {
        let mut texts: Vec<_> = (0..64).map(|number| format!("a{number}")).collect();
        texts[37] = "bad".to_owned();
        let refuses = |payloads: &[Payload]| {
            payloads.iter().any(|it| it.data == "bad").then_some(StatusCode::BAD_REQUEST)
        };
        let (found, problem, calls) = converted(&texts, refuses).await;
        let missing: Vec<_> = (0..64).filter(|index| found[*index].is_none()).collect();
        assert_eq!((missing, calls.len()), (vec![37], 13));
        assert_eq!(problem.as_deref(), Some("It answered 400 Bad Request: <b>no key</b>"));
    }

    #[tokio::test]
    async fn a_refusal_of_the_visitor_is_not_repeated() {
        let texts = ["a".to_owned(), "b".to_owned()];
        let (found, problem, calls) = converted(&texts, |_| Some(StatusCode::FORBIDDEN)).await;
        assert_eq!((found, calls), (vec![None, None], vec![2]));
        assert!(problem.is_some_and(|text| text.contains("403 Forbidden")));
    }

    #[test]
    fn an_answer_must_have_as_many_payloads() {
        let answer = |text: &'static str| read(Ok((StatusCode::OK, text.into())), 2);
        assert!(answer(r#"{"payloads": [{"data": "YQ=="}, {"data": "YQ"}]}"#).is_ok());
        for wrong in [r#"{"payloads": [{"data": "YQ=="}]}"#, "{}", "[]", "<html>", ""] {
            assert!(answer(wrong).is_err(), "{wrong}");
        }
    }
}
