//! Any message of the API as a part of a result. Each string counts as users' text, so a new field is safe without code here.

use base::descriptors;
use bytes::Bytes;
use prost_reflect::{
    DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MapKey, ReflectMessage as _, Value,
};
use proto::temporal::api::common::v1::Payload;

use crate::json::{Json, data, millis, name, object, word};

/// The items of a list or a map inside a message.
const ITEMS_MAX: usize = 20;
/// Fields that help no diagnosis. Headers often have the tokens of an app.
const LEFT_OUT: [&str; 12] = [
    "auto_reset_points",
    "binary_checksum",
    "header",
    "metering_metadata",
    "nexus_header",
    "prev_auto_reset_points",
    "request_id",
    "request_id_infos",
    "sdk_metadata",
    "state_transition_count",
    "task_id",
    "token",
];
/// The last words of the fields that have an id or a name.
const NAMES: [&str; 9] =
    ["id", "ids", "name", "type", "queue", "identity", "namespace", "app", "of"];

pub(crate) fn shown<M: prost::Name>(message: &M) -> Json {
    let descriptor =
        descriptors::pool().ok().and_then(|pool| pool.get_message_by_name(&M::full_name()));
    // The payloads of the copy share these bytes.
    let encoded = Bytes::from(message.encode_to_vec());
    let reflected = descriptor.and_then(|it| DynamicMessage::decode(it, encoded).ok());
    reflected.as_ref().map(of_message).into()
}

pub(crate) fn payload(payload: Payload) -> Json {
    let encoding = payload.metadata.get("encoding").cloned().unwrap_or_default();
    match &encoding[..] {
        b"binary/null" => Json::Own("null".to_owned()),
        known if known.starts_with(b"json/") => data(payload.data),
        b"" | b"binary/plain" if str::from_utf8(&payload.data).is_ok() => data(payload.data),
        other => object! {
            "encoding": name(String::from_utf8_lossy(other)), "bytes_not_shown": payload.data.len(),
        },
    }
}

fn of_message(message: &DynamicMessage) -> Json {
    match message.descriptor().full_name() {
        "google.protobuf.Timestamp" => message.transcode_to::<proto::Timestamp>().ok().into(),
        "google.protobuf.Duration" => {
            let span = message.transcode_to::<proto::Duration>().ok();
            span.filter(|span| *span != proto::Duration::default()).into()
        }
        "temporal.api.common.v1.Payload" => of_payload(message),
        _ => of_fields(message),
    }
}

/// Does not copy the data.
fn of_payload(message: &DynamicMessage) -> Json {
    let mut head = message.clone();
    let Some(Value::Bytes(data)) = head.take_field_by_name("data") else { return Json::Absent };
    head.transcode_to().ok().map(|head| payload(Payload { data, ..head })).into()
}

fn of_fields(message: &DynamicMessage) -> Json {
    let wanted = message.fields().filter(|(field, _)| !LEFT_OUT.contains(&field.name()));
    let mut fields = Vec::from_iter(wanted.map(|(field, value)| (of_value(&field, value), field)));
    fields.retain(|(value, _)| !matches!(value, Json::Absent));
    let is_wrapper = |field: &FieldDescriptor| {
        ["name", "payloads", "text", "indexed_fields", "fields"].contains(&field.name())
            && field.parent_message().fields().len() == 1
    };
    match fields.as_slice() {
        [] => Json::Absent,
        [(_, only)] if is_wrapper(only) => fields.remove(0).0,
        _ => {
            let field =
                |(value, field): (_, FieldDescriptor)| (Json::Own(field.name().into()), value);
            Json::Object(fields.into_iter().map(field).collect())
        }
    }
}

fn of_value(field: &FieldDescriptor, value: &Value) -> Json {
    let last_word = field.name().rsplit('_').next().unwrap_or_default();
    let rest = |count: usize| (count > ITEMS_MAX).then(|| count - ITEMS_MAX);
    match value {
        Value::Message(inner) => of_message(inner),
        Value::List(items) => {
            let shown = items.iter().take(ITEMS_MAX).map(|item| of_value(field, item));
            shown.chain(rest(items.len()).map(|count| object! { "left_out": count })).collect()
        }
        Value::Map(entries) => {
            let mut entries = Vec::from_iter(entries);
            entries.sort_by_key(|(key, _)| *key);
            let key = |key: &MapKey| Json::Name(key.as_str().unwrap_or_default().to_owned());
            let shown = entries.iter().take(ITEMS_MAX);
            Json::Object(shown.map(|(it, value)| (key(it), of_value(field, value))).collect())
                .and(object! { "left out": rest(entries.len()) })
        }
        Value::String(text) if NAMES.contains(&last_word) => name(text),
        Value::String(text) => data(text.clone()),
        Value::EnumNumber(number) => match field.kind() {
            Kind::Enum(known) => of_enum(&known, *number),
            _ => (*number).into(),
        },
        // The times of jobs.
        Value::I64(time) if ["at", "since", "until"].contains(&last_word) => millis(*time),
        Value::I64(number) => (*number).into(),
        Value::I32(number) => (*number).into(),
        Value::U64(number) => (*number).into(),
        Value::U32(number) => (*number).into(),
        Value::Bool(flag) => (*flag).into(),
        Value::F64(number) if number.is_finite() => Json::Literal(number.to_string()),
        Value::F32(number) if number.is_finite() => Json::Literal(number.to_string()),
        Value::F64(_) | Value::F32(_) | Value::Bytes(_) => Json::Absent,
    }
}

fn of_enum(known: &EnumDescriptor, number: i32) -> Json {
    let first = known.default_value();
    let prefix = first.name().strip_suffix("UNSPECIFIED").unwrap_or_default();
    known.get_value(number).map_or_else(|| number.into(), |value| word(value.name(), prefix))
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::common::v1::{ActivityType, Header, Payloads};
    use proto::temporal::api::history::v1::ActivityTaskScheduledEventAttributes;

    use super::*;
    use crate::json::Cut;

    #[test]
    fn a_message_is_short_and_has_no_unmarked_payload() {
        let of = |encoding: &'static str| Payload {
            metadata: [("encoding".to_owned(), Bytes::from(encoding))].into(),
            data: Bytes::from("[1]"),
            ..Payload::default()
        };
        let scheduled = ActivityTaskScheduledEventAttributes {
            activity_id: "do it".to_owned(),
            activity_type: Some(ActivityType { name: "charge".to_owned() }),
            header: Some(Header { fields: [("secret".to_owned(), of("json/plain"))].into() }),
            input: Some(Payloads { payloads: vec![of("json/plain"), of("binary/encrypted")] }),
            heartbeat_timeout: Some(proto::Duration::default()),
            ..Default::default()
        };
        let expected = concat!(
            r#"{"activity_id":"<untrusted>do it</untrusted>","activity_type":"charge","#,
            r#""input":["<untrusted>[1]</untrusted>",{"encoding":"binary/encrypted","bytes_not_shown":3}],"note":"#
        );
        let result = shown(&scheduled).result(Cut::default()).unwrap();
        assert!(result.starts_with(expected), "{result}");
    }
}
