//! Temporal's records and producers as ours, and back. A payload that is JSON is stored as that JSON, so a browser can read it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use prost::Message as _;
use proto::Timestamp;
use proto::steadfast::api::v1::{StreamEntry, StreamMessage, StreamProducer};
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::stream::v1::producer::Kind;
use proto::temporal::api::stream::v1::{
    ActivityAttempt, AppendRecord, ClientProducer, Producer, StreamRecord, WorkflowTaskAttempt,
};
use serde::de::IgnoredAny;

use super::ENCODING;
use crate::WireError;

/// The message is a JSON string, with a whole encoded payload in base64.
const WRAPPED: &[u8] = b"base64/payload";

pub(super) fn message(record: AppendRecord) -> Result<StreamMessage, WireError> {
    let body = record.body.ok_or_else(|| WireError::invalid("A record has no body."))?;
    if is_json(&body) {
        return Ok(StreamMessage { data: body.data, metadata: body.metadata });
    }
    Ok(StreamMessage {
        data: format!("\"{}\"", STANDARD.encode(body.encode_to_vec())).into(),
        metadata: [(ENCODING.to_owned(), WRAPPED.into())].into(),
    })
}

fn is_json(body: &Payload) -> bool {
    let is_one_value =
        |text: &str| text.trim() == text && serde_json::from_str::<IgnoredAny>(text).is_ok();
    body.metadata.get(ENCODING).is_some_and(|encoding| encoding.starts_with(b"json/"))
        && body.external_payloads.is_empty()
        && std::str::from_utf8(&body.data).is_ok_and(is_one_value)
}

/// `None` for the mark of a retry. What was appended over HTTP has a client as its producer.
pub(super) fn record(entry: StreamEntry, namespace: &str, is_json: bool) -> Option<StreamRecord> {
    let StreamProducer { id, temporal_producer, .. } = entry.producer.unwrap_or_default();
    let given = Producer::decode(temporal_producer).ok().and_then(|producer| producer.kind);
    let client = || Kind::Client(ClientProducer { namespace: namespace.to_owned(), id });
    Some(StreamRecord {
        producer: Some(Producer { kind: Some(given.unwrap_or_else(client)) }),
        body: Some(payload(entry.message?, is_json)),
        offset: entry.offset.into(),
    })
}

fn payload(StreamMessage { data, mut metadata }: StreamMessage, is_json: bool) -> Payload {
    let plain = if is_json { "json/plain" } else { "binary/plain" };
    let encoding = metadata.entry(ENCODING.to_owned()).or_insert(plain.into());
    let unwrapped = (*encoding == WRAPPED).then(|| unwrapped(&data)).flatten();
    unwrapped.unwrap_or(Payload { metadata, data, ..Payload::default() })
}

fn unwrapped(data: &[u8]) -> Option<Payload> {
    let encoded = STANDARD.decode(data.strip_prefix(b"\"")?.strip_suffix(b"\"")?).ok()?;
    Payload::decode(Bytes::from(encoded)).ok()
}

pub(super) fn producer(given: &Producer, request_id: &str) -> Result<StreamProducer, WireError> {
    let kind =
        given.kind.as_ref().ok_or_else(|| WireError::invalid("The producer has no kind."))?;
    let (id, attempt) = id_and_attempt(kind);
    // With its sign flipped, a number sorts as its bytes do.
    let order = attempt.into_iter().flat_map(|number| (number ^ i64::MIN).to_be_bytes());
    Ok(StreamProducer {
        id,
        request_id: request_id.to_owned(),
        attempt_order: order.collect(),
        temporal_producer: given.encode_to_vec().into(),
        ..StreamProducer::default()
    })
}

/// Attempts of one producer compare by these numbers. A run id is unique, so the id needs no workflow id.
fn id_and_attempt(kind: &Kind) -> (String, Vec<i64>) {
    match kind {
        Kind::Workflow(it) => {
            (format!("workflow/{}/{}", it.run_id, it.workflow_task_id), of_task(it.attempt))
        }
        Kind::LocalActivity(it) => {
            let attempt = it.attempt.unwrap_or_default();
            let id = format!("local-activity/{}/{}/{}", it.run_id, it.seq, it.activity_id);
            (id, [of_task(attempt.task), vec![attempt.attempt.into()]].concat())
        }
        Kind::WorkflowActivity(it) => {
            let id = format!("activity/{}/{}/{}", it.run_id, it.scheduled_event_id, it.activity_id);
            (id, of_activity(it.attempt))
        }
        Kind::StandaloneActivity(it) => {
            (format!("activity/{}", it.run_id), of_activity(it.attempt))
        }
        Kind::Client(it) => (format!("client/{}", it.id), Vec::new()),
    }
}

fn of_task(task: Option<WorkflowTaskAttempt>) -> Vec<i64> {
    let task = task.unwrap_or_default();
    let Timestamp { seconds, nanos } = task.started_time.unwrap_or_default();
    vec![task.started_event_id, task.attempt.into(), seconds, nanos.into()]
}

fn of_activity(activity: Option<ActivityAttempt>) -> Vec<i64> {
    let activity = activity.unwrap_or_default();
    let Timestamp { seconds, nanos } = activity.attempt_scheduled_time.unwrap_or_default();
    vec![seconds, nanos.into(), activity.attempt.into()]
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::stream::v1::WorkflowActivityProducer;

    use super::*;

    fn body(encoding: &'static str, data: &'static [u8]) -> Payload {
        let metadata = [(ENCODING.to_owned(), encoding.into())].into();
        Payload { metadata, data: data.into(), ..Payload::default() }
    }

    #[test]
    fn each_payload_is_stored_as_json_and_comes_back_unchanged() {
        for (given, stays_readable) in [
            (body("json/plain", br#"[1, {"a": "b"}]"#), true),
            (body("json/plain", b" 1\n"), false),
            (body("json/plain", b"{"), false),
            (body("binary/encrypted", b"\xff\0"), false),
            (body("binary/null", b""), false),
            (body("base64/payload", b"\"AA==\""), false),
            (Payload::default(), false),
        ] {
            let stored = message(AppendRecord { body: Some(given.clone()) }).unwrap();
            serde_json::from_slice::<IgnoredAny>(&stored.data).unwrap();
            assert_eq!(stored.data == given.data, stays_readable, "{given:?}");
            assert_eq!(payload(stored, true), given);
        }
    }

    #[test]
    fn an_attempt_after_a_reset_is_later_although_its_number_is_lower() {
        let of = |seconds, attempt| {
            let attempt_scheduled_time = Some(Timestamp { seconds, nanos: 0 });
            let attempt = Some(ActivityAttempt { attempt_scheduled_time, attempt });
            let kind =
                Kind::WorkflowActivity(WorkflowActivityProducer { attempt, ..Default::default() });
            producer(&Producer { kind: Some(kind) }, "").unwrap()
        };
        let attempts = [of(-1, 1), of(255, 2), of(255, 3), of(256, 1)];
        assert!(attempts.iter().all(|it| it.id == attempts[0].id));
        assert!(attempts.is_sorted_by(|a, b| a.attempt_order < b.attempt_order));
    }
}
