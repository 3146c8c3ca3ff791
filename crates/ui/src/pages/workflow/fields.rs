//! The fields of an event, whatever its type is, and the event as JSON. The API's definition says what a message has.

use std::time::Duration;

use crate::kit::payloads::AnyMessage;
use crate::kit::words;
use jiff::Timestamp;
use prost::Message;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MapKey, ReflectMessage as _, Value as Wire,
};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::history::v1::HistoryEvent;
use text::cut;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    Text(String),
    /// The number of another event.
    Event(i64),
    Time(Timestamp),
    Span(Duration),
    Data(Vec<Payload>),
    Failure(Box<Failure>),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Field {
    /// As in JSON. Fields of messages in it have the names of both: `retryPolicy.maximumAttempts`.
    pub(crate) name: String,
    pub(crate) value: Value,
}

/// The event in the canonical JSON form, as `temporal workflow show` prints it and SDKs replay it.
pub(crate) fn json(event: &HistoryEvent) -> String {
    event.reflected().and_then(|event| serde_json::to_string(&event).ok()).unwrap_or_default()
}

/// What the event's type says about it, without fields that are not set.
pub(crate) fn fields(event: &HistoryEvent) -> Vec<Field> {
    let mut found = Vec::new();
    for (field, value) in event.reflected().iter().flat_map(DynamicMessage::fields) {
        match value {
            Wire::Message(attributes) if field.containing_oneof().is_some() => {
                read_all(attributes, "", &mut found)
            }
            _ => {}
        }
    }
    if let Some(metadata) = &event.user_metadata {
        let texts = [("summary", &metadata.summary), ("details", &metadata.details)];
        for (name, payload) in texts {
            if let Some(payload) = payload {
                found.push(Field {
                    name: name.to_owned(),
                    value: Value::Data(vec![payload.clone()]),
                });
            }
        }
    }
    found
}

fn read_all(message: &DynamicMessage, prefix: &str, found: &mut Vec<Field>) {
    for (field, value) in message.fields() {
        let name = format!("{prefix}{}", field.json_name());
        read(&field, &name, value, found);
    }
}

fn read(field: &FieldDescriptor, name: &str, value: &Wire, found: &mut Vec<Field>) {
    let value = match value {
        Wire::Message(message) => match message_value(message) {
            Some(value) => value,
            None => return read_all(message, &format!("{name}."), found),
        },
        Wire::List(values) => {
            for (index, value) in values.iter().enumerate() {
                read(field, &format!("{name}.{index}"), value, found);
            }
            return;
        }
        Wire::Map(entries) => {
            let mut entries: Vec<_> =
                entries.iter().map(|(key, value)| (map_key(key), value)).collect();
            entries.sort_by(|a, b| a.0.cmp(&b.0));
            for (key, value) in entries {
                read(field, &format!("{name}.{key}"), value, found);
            }
            return;
        }
        Wire::I64(number) if field.name().ends_with("event_id") => Value::Event(*number),
        Wire::EnumNumber(number) => Value::Text(enum_value(field, *number)),
        Wire::String(text) => Value::Text(text.clone()),
        Wire::Bytes(bytes) => Value::Text(words::size(bytes.len() as u64)),
        Wire::Bool(value) => Value::Text(value.to_string()),
        Wire::I32(value) => Value::Text(value.to_string()),
        Wire::I64(value) => Value::Text(value.to_string()),
        Wire::U32(value) => Value::Text(value.to_string()),
        Wire::U64(value) => Value::Text(value.to_string()),
        Wire::F32(value) => Value::Text(value.to_string()),
        Wire::F64(value) => Value::Text(value.to_string()),
    };
    found.push(Field { name: name.to_owned(), value });
}

fn map_key(key: &MapKey) -> String {
    /// The key of a memo can be as long as a value.
    const KEY_MAX: usize = 200;
    match key {
        MapKey::String(key) => cut(key, KEY_MAX),
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
    }
}

/// Without the name of the enum: `PARENT_CLOSE_POLICY_ABANDON` is "abandon".
fn enum_value(field: &FieldDescriptor, number: i32) -> String {
    let Kind::Enum(kind) = field.kind() else { return number.to_string() };
    let Some(value) = kind.get_value(number) else { return number.to_string() };
    let zero = kind.get_value(0).map(|zero| zero.name().trim_end_matches("UNSPECIFIED").to_owned());
    let name =
        value.name().strip_prefix(zero.as_deref().unwrap_or_default()).unwrap_or(value.name());
    name.to_lowercase().replace('_', " ")
}

/// Messages that are shown as one value.
fn message_value(message: &DynamicMessage) -> Option<Value> {
    let descriptor = message.descriptor();
    let bytes = || message.encode_to_vec();
    match descriptor.full_name() {
        "temporal.api.common.v1.Payloads" => {
            Some(Value::Data(Payloads::decode(bytes().as_slice()).ok()?.payloads))
        }
        "temporal.api.common.v1.Payload" => {
            Some(Value::Data(vec![Payload::decode(bytes().as_slice()).ok()?]))
        }
        "temporal.api.failure.v1.Failure" => {
            Some(Value::Failure(Box::new(Failure::decode(bytes().as_slice()).ok()?)))
        }
        "google.protobuf.Timestamp" => {
            let time = proto::Timestamp::decode(bytes().as_slice()).ok()?;
            Some(words::time(Some(&time)).map_or(Value::Text("not set".to_owned()), Value::Time))
        }
        "google.protobuf.Duration" => {
            let span = proto::Duration::decode(bytes().as_slice()).ok()?;
            Some(Value::Span(words::span(Some(&span))))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::common::v1::ActivityType;
    use proto::temporal::api::enums::v1::EventType;
    use proto::temporal::api::history::v1::ActivityTaskScheduledEventAttributes;

    use super::*;

    fn event() -> HistoryEvent {
        let payload = Payload { data: "9007199254740993".into(), ..Payload::default() };
        let attributes = ActivityTaskScheduledEventAttributes {
            activity_id: "3".to_owned(),
            activity_type: Some(ActivityType { name: "reserveStock".to_owned() }),
            input: Some(Payloads { payloads: vec![payload] }),
            workflow_task_completed_event_id: 16,
            ..ActivityTaskScheduledEventAttributes::default()
        };
        HistoryEvent {
            event_id: 18,
            event_type: EventType::ActivityTaskScheduled as i32,
            attributes: Some(attributes.into()),
            ..HistoryEvent::default()
        }
    }

    #[test]
    fn fields_have_their_values() {
        let found = fields(&event());
        let names: Vec<_> = found.iter().map(|field| field.name.as_str()).collect();
        assert_eq!(
            names,
            ["activityId", "activityType.name", "input", "workflowTaskCompletedEventId"]
        );
        assert_eq!(found[3].value, Value::Event(16));
        assert!(matches!(&found[2].value, Value::Data(data) if data[0].data == "9007199254740993"));
    }

    #[test]
    fn json_is_the_canonical_form() {
        let text = json(&event());
        assert!(
            text.contains(r#""eventId":"18""#)
                && text.contains(r#""EVENT_TYPE_ACTIVITY_TASK_SCHEDULED""#),
            "{text}"
        );
    }
}
