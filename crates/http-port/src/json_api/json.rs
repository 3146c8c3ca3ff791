//! Messages as JSON. The form is the canonical one, with two additions: requests may use the short names of enum
//! values, and payloads that contain JSON are shown as that JSON, unless a client does not want it.

use api::message_count::{CountError, MessageCount};
use base::descriptors;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage,
    Value as Field,
};
use rpc::error::WireError;
use serde_json::{Map, Value};

use super::fields::ParameterError;
use super::format::Format;
use super::source::Source;
use super::typed::{self, PAYLOAD, PAYLOADS, bytes, enum_value};
use crate::body::BodyError;

const ANY: &str = "google.protobuf.Any";
/// Marks JSON that comes from a message.
const MESSAGE_TYPE: &str = "_protoMessageType";

/// Why a request is not the message of its RPC.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    Body(#[from] BodyError),
    #[error("the body is too large: {0}")]
    TooLarge(serde_json::Error),
    #[error(transparent)]
    Count(#[from] CountError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Shape(typed::ShapeError),
    #[error("{MESSAGE_TYPE} must be the name of a message")]
    MessageType,
    #[error(transparent)]
    Parameter(#[from] ParameterError),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error(transparent)]
    Definition(#[from] descriptors::DefinitionError),
    #[error("the definition has no status")]
    NoStatus,
    #[error("{0} is not known")]
    UnknownType(String),
    #[error("a map whose entries are no messages")]
    MapEntries,
    #[error(transparent)]
    Decode(#[from] prost::DecodeError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// Reads a body. An empty one is an empty message.
pub(super) fn read(
    text: &[u8],
    message: &MessageDescriptor,
    shorthand: bool,
) -> Result<DynamicMessage, ReadError> {
    if text.iter().all(u8::is_ascii_whitespace) {
        return Ok(DynamicMessage::new(message.clone()));
    }
    let mended;
    let (mut value, text) = match first_value(text)? {
        Ok(value) => (value, text),
        Err(_) => {
            mended = crate::body::mended(text)?;
            let text = mended.as_bytes();
            (first_value(text)??, text)
        }
    };
    let (count, source) = (&MessageCount::default(), Source::of(text, &value));
    Reader { shorthand, count, source }.message(&mut value, message)?;
    DynamicMessage::deserialize(message.clone(), &value).map_err(|error| {
        typed::mistake(&value, message).map_or(ReadError::Json(error), ReadError::Shape)
    })
}

/// Reads a message in any form that this API or Temporal's command line writes.
///
/// # Errors
/// The text is not such a message.
pub fn message_from_json<M: prost::Name + Default>(
    text: &str,
) -> Result<M, Box<dyn std::error::Error>> {
    let kind = descriptors::pool()?.get_message_by_name(&M::full_name());
    let kind = kind.ok_or_else(|| WriteError::UnknownType(M::full_name()))?;
    let message =
        read(text.as_bytes(), &kind, false).or_else(|_| read(text.as_bytes(), &kind, true))?;
    Ok(message.transcode_to()?)
}

/// Anything after the first value is ignored. The outer error says that the text is too large.
fn first_value(text: &[u8]) -> Result<serde_json::Result<Value>, ReadError> {
    engine::values::json_tree::check(text).map_err(ReadError::TooLarge)?;
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<Value>();
    Ok(values.next().unwrap_or(Ok(Value::Null)))
}

pub(super) fn write(message: &DynamicMessage, format: Format) -> Result<Vec<u8>, WriteError> {
    let mut text = Vec::new();
    let writer = Writer { shorthand: format.shorthand };
    writer.message(message, &mut text)?;
    if format.pretty {
        text = laid_out(&text, Some("  "));
    }
    Ok(text)
}

/// Writes an error as the status message that gRPC uses.
pub(super) fn write_error(error: &WireError, format: Format) -> Result<Vec<u8>, WriteError> {
    let status = proto::google::rpc::Status {
        code: error.code as i32,
        message: error.message.clone(),
        details: error.details.clone().into_iter().collect(),
    };
    let descriptor = descriptors::pool()?.get_message_by_name("google.rpc.Status");
    let descriptor = descriptor.ok_or(WriteError::NoStatus)?;
    let bytes = status.encode_to_vec();
    let message = DynamicMessage::decode(descriptor, bytes.as_slice());
    write(&message?, format)
}

/// Walks over JSON along the definition of its message, and changes the additions into the canonical form.
#[derive(Clone, Copy)]
struct Reader<'p> {
    shorthand: bool,
    count: &'p MessageCount,
    /// Of the value at hand.
    source: Source<'p>,
}

impl Reader<'_> {
    fn message(self, value: &mut Value, message: &MessageDescriptor) -> Result<(), ReadError> {
        self.count.add(1)?;
        match (message.full_name(), &mut *value) {
            (PAYLOAD, value) if self.shorthand => return expand(value, self.source),
            (PAYLOADS, Value::Array(list)) if self.shorthand => {
                self.count.add(list.len())?;
                self.source.each_item(list, expand)?;
                let list = Value::Array(std::mem::take(list));
                *value = Value::Object(Map::from_iter([("payloads".to_owned(), list)]));
                return Ok(());
            }
            (name, value) if name.starts_with("google.protobuf.") => {
                // The parser refuses what stays wrong, and then its field is named.
                let _ = typed::canonical(value, message);
                return Ok(());
            }
            _ => {}
        }
        self.fields(value, message)
    }

    fn fields(self, value: &mut Value, message: &MessageDescriptor) -> Result<(), ReadError> {
        let Value::Object(fields) = value else {
            return Ok(());
        };
        self.source.each_field(fields, |name, value, source| {
            let field = message.get_field_by_json_name(name);
            let field = field.or_else(|| message.get_field_by_name(name));
            field.map_or(Ok(()), |field| Self { source, ..self }.field(value, &field))
        })
    }

    fn field(self, value: &mut Value, field: &FieldDescriptor) -> Result<(), ReadError> {
        if field.is_map() {
            let (Value::Object(entries), Kind::Message(entry)) = (value, field.kind()) else {
                return Ok(());
            };
            let kind = entry.map_entry_value_field().kind();
            return self.source.each_field(entries, |_, value, source| {
                Self { source, ..self }.single(value, &kind)
            });
        }
        let kind = field.kind();
        match value {
            Value::Array(list) if field.is_list() => self
                .source
                .each_item(list, |value, source| Self { source, ..self }.single(value, &kind)),
            // A field that is null counts as absent.
            Value::Null => Ok(()),
            value => self.single(value, &kind),
        }
    }

    fn single(self, value: &mut Value, kind: &Kind) -> Result<(), ReadError> {
        match kind {
            Kind::Message(message) => self.message(value, message),
            Kind::Enum(known) => {
                if let Value::String(name) = value
                    && let Ok(found) = enum_value(known, name)
                {
                    found.name().clone_into(name);
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

fn long(metadata: &[(&str, &[u8])], data: Option<&[u8]>) -> Value {
    let metadata = metadata.iter().map(|(name, value)| {
        let value = Value::String(STANDARD.encode(value));
        ((*name).to_owned(), value)
    });
    let mut payload = Map::new();
    payload.insert("metadata".to_owned(), Value::Object(metadata.collect()));
    if let Some(data) = data {
        payload.insert("data".to_owned(), Value::String(STANDARD.encode(data)));
    }
    Value::Object(payload)
}

/// Whether JSON can only be the long form of a payload: metadata with an encoding, and data, all in base64.
fn is_long(value: &Value) -> bool {
    let Some(metadata) = value.get("metadata").and_then(Value::as_object) else {
        return false;
    };
    let in_base64 = |value: &Value| value.as_str().and_then(bytes);
    let encoding = metadata.get("encoding").and_then(in_base64);
    match value.get("data") {
        None => encoding.as_deref() == Some(b"binary/null"),
        Some(data) => {
            value.as_object().is_some_and(|payload| payload.len() == 2)
                && in_base64(data).is_some()
                && encoding.is_some()
                && metadata.values().all(|value| in_base64(value).is_some())
        }
    }
}

/// Changes a payload in either form into the long form.
fn expand(value: &mut Value, source: Source<'_>) -> Result<(), ReadError> {
    if is_long(value) {
        return Ok(());
    }
    let kind = value.as_object_mut().and_then(|object| object.remove(MESSAGE_TYPE));
    let written = source.text_without(kind.as_ref().map(|_| MESSAGE_TYPE));
    let text = |value: &Value| match &written {
        Some(written) => Ok(laid_out(written.as_bytes(), None)),
        None => serde_json::to_vec(value),
    };
    *value = match (&*value, kind) {
        (Value::Null, _) => long(&[("encoding", b"binary/null")], None),
        (value, None) => long(&[("encoding", b"json/plain")], Some(&text(value)?)),
        (value, Some(Value::String(kind))) => long(
            &[("encoding", b"json/protobuf"), ("messageType", kind.as_bytes())],
            Some(&text(value)?),
        ),
        (_, Some(_)) => return Err(ReadError::MessageType),
    };
    Ok(())
}

/// Writes messages in the canonical form, except payloads. It writes text directly, without a tree of values, so that
/// the numbers in payloads keep all of their digits.
#[derive(Clone, Copy)]
struct Writer {
    shorthand: bool,
}

impl Writer {
    fn message(self, message: &DynamicMessage, text: &mut Vec<u8>) -> Result<(), WriteError> {
        match message.descriptor().full_name() {
            PAYLOAD if self.shorthand => {
                if let Some(short) = short(message) {
                    text.extend(short);
                    return Ok(());
                }
            }
            PAYLOADS if self.shorthand => {
                if let Some(short) = all_short(message) {
                    text.extend(short);
                    return Ok(());
                }
            }
            ANY => return self.any(message, text),
            name if name.starts_with("google.protobuf.") => return json(message, text),
            _ => {}
        }
        self.object(None, message, text)
    }

    fn any(self, message: &DynamicMessage, text: &mut Vec<u8>) -> Result<(), WriteError> {
        let field = |name| message.get_field_by_name(name);
        let kind = field("type_url");
        let kind = kind.as_deref().and_then(|kind| kind.as_str()).unwrap_or_default();
        let value = field("value").and_then(|value| value.as_bytes().cloned());
        let name = kind.rsplit('/').next().unwrap_or_default();
        let pool = message.descriptor().parent_pool().clone();
        let known = pool.get_message_by_name(name);
        let known = known.ok_or_else(|| WriteError::UnknownType(name.to_owned()))?;
        let inner = DynamicMessage::decode(known, value.unwrap_or_default());
        self.object(Some(kind), &inner?, text)
    }

    fn object(
        self,
        kind: Option<&str>,
        message: &DynamicMessage,
        text: &mut Vec<u8>,
    ) -> Result<(), WriteError> {
        text.push(b'{');
        let mut fields = Vec::new();
        if let Some(kind) = kind {
            text.extend(br#""@type":"#);
            json(kind, text)?;
            fields.push(());
        }
        for (field, value) in message.fields() {
            if !fields.is_empty() {
                text.push(b',');
            }
            fields.push(());
            json(field.json_name(), text)?;
            text.push(b':');
            self.value(value, &field.kind(), text)?;
        }
        text.push(b'}');
        Ok(())
    }

    fn value(self, value: &Field, kind: &Kind, text: &mut Vec<u8>) -> Result<(), WriteError> {
        match (value, kind) {
            (Field::List(list), kind) => {
                text.push(b'[');
                for (at, value) in list.iter().enumerate() {
                    if at > 0 {
                        text.push(b',');
                    }
                    self.value(value, kind, text)?;
                }
                text.push(b']');
                Ok(())
            }
            (Field::Map(map), Kind::Message(entry)) => {
                let mut entries: Vec<_> =
                    map.iter().map(|(key, value)| (key_text(key), value)).collect();
                entries.sort_by(|(one, _), (other, _)| one.cmp(other));
                text.push(b'{');
                for (at, (key, value)) in entries.into_iter().enumerate() {
                    if at > 0 {
                        text.push(b',');
                    }
                    json(&key, text)?;
                    text.push(b':');
                    self.value(value, &entry.map_entry_value_field().kind(), text)?;
                }
                text.push(b'}');
                Ok(())
            }
            (Field::Message(message), _) => self.message(message, text),
            (Field::EnumNumber(number), Kind::Enum(known)) => match known.get_value(*number) {
                Some(value) => json(value.name(), text),
                None => json(number, text),
            },
            (Field::Bool(value), _) => json(value, text),
            (Field::I32(value) | Field::EnumNumber(value), _) => json(value, text),
            (Field::U32(value), _) => json(value, text),
            (Field::I64(value), _) => json(&value.to_string(), text),
            (Field::U64(value), _) => json(&value.to_string(), text),
            (Field::F32(value), _) if value.is_finite() => json(value, text),
            (Field::F64(value), _) if value.is_finite() => json(value, text),
            (Field::F32(value), _) => json(odd_number(f64::from(*value)), text),
            (Field::F64(value), _) => json(odd_number(*value), text),
            (Field::String(value), _) => json(value, text),
            (Field::Bytes(value), _) => json(&STANDARD.encode(value), text),
            (Field::Map(_), _) => Err(WriteError::MapEntries),
        }
    }
}

fn json(value: &(impl serde::Serialize + ?Sized), text: &mut Vec<u8>) -> Result<(), WriteError> {
    Ok(serde_json::to_writer(text, value)?)
}

fn odd_number(value: f64) -> &'static str {
    if value.is_nan() {
        "NaN"
    } else if value > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}

/// The short form of a payload, if it has one.
fn short(payload: &DynamicMessage) -> Option<Vec<u8>> {
    let metadata = payload.get_field_by_name("metadata")?;
    let metadata = metadata.as_map()?;
    let entry = |name: &str| metadata.get(&MapKey::String(name.to_owned()))?.as_bytes();
    let data = payload.get_field_by_name("data")?;
    let data = data.as_bytes()?;
    serde_json::from_slice::<serde::de::IgnoredAny>(data).ok()?;
    let data = laid_out(data, None);
    match (entry("encoding")?.as_ref(), metadata.len()) {
        // When it is read back, a bare null would be an absent field.
        (b"json/plain", 1) if data == b"null" => Some(void()),
        (b"json/plain", 1) => Some(data),
        (b"json/protobuf", 2) => {
            let kind = std::str::from_utf8(entry("messageType")?).ok()?;
            let rest = data.strip_prefix(b"{")?;
            let mut text = format!("{{\"{MESSAGE_TYPE}\":{}", Value::from(kind)).into_bytes();
            if rest != b"}" {
                text.push(b',');
            }
            text.extend(rest);
            Some(text)
        }
        _ => None,
    }
}

/// The short form of a list of payloads. Only possible if each of them has one, or is empty.
fn all_short(payloads: &DynamicMessage) -> Option<Vec<u8>> {
    let list = payloads.get_field_by_name("payloads")?;
    let mut text = b"[".to_vec();
    for (at, payload) in list.as_list()?.iter().enumerate() {
        if at > 0 {
            text.push(b',');
        }
        let payload = payload.as_message()?;
        text.extend(short(payload).or_else(|| says_nothing(payload).then(void))?);
    }
    text.push(b']');
    Some(text)
}

fn says_nothing(payload: &DynamicMessage) -> bool {
    let metadata = payload.get_field_by_name("metadata");
    let encoding = metadata.as_deref().and_then(|metadata| {
        let key = MapKey::String("encoding".to_owned());
        metadata.as_map()?.get(&key)?.as_bytes()
    });
    encoding.is_some_and(|encoding| encoding.as_ref() == b"binary/null")
}

/// The empty payload.
fn void() -> Vec<u8> {
    long(&[("encoding", b"binary/null")], None).to_string().into_bytes()
}

/// Formats JSON: without spaces, or with a line for every part.
fn laid_out(json: &[u8], indent: Option<&str>) -> Vec<u8> {
    /// Deeper parts stay in one line. Otherwise the spaces would grow with the square of a payload's depth.
    const DEPTH_MAX: usize = 20;
    let mut text = Vec::with_capacity(json.len());
    let mut depth: usize = 0;
    let line = |text: &mut Vec<u8>, depth: usize| {
        if let Some(indent) = indent.filter(|_| depth <= DEPTH_MAX) {
            text.push(b'\n');
            text.extend(indent.repeat(depth).as_bytes());
        }
    };
    let mut all = json.iter().copied().peekable();
    while let Some(byte) = all.next() {
        match byte {
            b'"' => {
                text.push(byte);
                // Copies up to the end of the string. Escaped quotes do not end it.
                while let Some(byte) = all.next() {
                    text.push(byte);
                    match byte {
                        b'"' => break,
                        b'\\' => text.extend(all.next()),
                        _ => {}
                    }
                }
            }
            byte if byte.is_ascii_whitespace() => {}
            b'{' | b'[' => {
                text.push(byte);
                while all.next_if(u8::is_ascii_whitespace).is_some() {}
                if let Some(end) = all.next_if(|next| matches!(next, b'}' | b']')) {
                    text.push(end);
                } else {
                    depth += 1;
                    line(&mut text, depth);
                }
            }
            b'}' | b']' => {
                depth = depth.saturating_sub(1);
                line(&mut text, depth);
                text.push(byte);
            }
            b',' => {
                text.push(byte);
                line(&mut text, depth);
            }
            b':' if indent.is_some() => text.extend(b": "),
            byte => text.push(byte),
        }
    }
    text
}
