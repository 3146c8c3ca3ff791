//! Converts path and query parameters into fields of a message: `execution.runId=...`.

use std::error::Error;

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};

use super::typed::{self, ValueError};

/// A field of a message or of a nested message.
pub(super) type FieldPath = Vec<FieldDescriptor>;

#[derive(Debug, thiserror::Error)]
pub(super) enum ParameterError {
    #[error("a parameter is below a field that is not a message")]
    BelowScalar,
    #[error("parsing field \"{field}\": {cause}")]
    Invalid { field: String, cause: Invalid },
    #[error("too many values for field \"{field}\"")]
    Repeated { field: String },
}

/// Why a parameter does not fit its field.
#[derive(Debug, thiserror::Error)]
pub(super) enum Invalid {
    #[error("not a map")]
    NoMap,
    #[error("a map needs a key, as in name[key]")]
    NoKey,
    #[error("only maps by text are taken")]
    KeyType,
    #[error("\"{text}\" is no value of this field: {cause}")]
    Number { text: String, cause: Box<dyn Error + Send + Sync> },
    #[error("\"{0}\" is neither true nor false")]
    Bool(String),
    #[error("\"{0}\" is not in base64")]
    Base64(String),
    #[error(transparent)]
    Value(#[from] ValueError),
    #[error(transparent)]
    Message(#[from] serde_json::Error),
}

/// Finds a field by its dotted name. Each part has the form of the definition or of JSON.
pub(super) fn find(message: &MessageDescriptor, name: &str) -> Option<FieldPath> {
    let mut path = Vec::new();
    let mut within = message.clone();
    for part in name.split('.') {
        if let Some(Kind::Message(inner)) = path.last().map(FieldDescriptor::kind) {
            within = inner;
        } else if !path.is_empty() {
            return None;
        }
        let field = within.get_field_by_json_name(part);
        path.push(field.or_else(|| within.get_field_by_name(part))?);
    }
    Some(path)
}

/// The message that a query string describes. Unknown fields and fields that the path sets are ignored.
pub(super) fn from_query(
    message: &MessageDescriptor,
    query: &str,
    in_path: &[FieldPath],
) -> Result<DynamicMessage, ParameterError> {
    let mut filled = DynamicMessage::new(message.clone());
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        // An entry of a map has the form name[key].
        let (name, key) = match name.strip_suffix(']').and_then(|name| name.split_once('[')) {
            Some((name, key)) => (name, Some(key)),
            None => (&*name, None),
        };
        match find(message, name) {
            Some(path) if in_path.contains(&path) => {}
            Some(path) => put(&mut filled, &path, key, &value)?,
            None => {}
        }
    }
    Ok(filled)
}

pub(super) fn set(
    message: &mut DynamicMessage,
    path: &FieldPath,
    text: &str,
) -> Result<(), ParameterError> {
    if let Some(field) = path.last()
        && !field.is_list()
        && let Some(parent) = parent(message, path)
    {
        parent.clear_field(field);
    }
    put(message, path, None, text)
}

fn put(
    message: &mut DynamicMessage,
    path: &FieldPath,
    key: Option<&str>,
    text: &str,
) -> Result<(), ParameterError> {
    let (Some(field), Some(parent)) = (path.last(), parent(message, path)) else {
        return Err(ParameterError::BelowScalar);
    };
    let wrong = |cause| ParameterError::Invalid { field: field.name().to_owned(), cause };
    if field.is_map() {
        let Kind::Message(entry) = field.kind() else {
            return Err(wrong(Invalid::NoMap));
        };
        let key = key.ok_or_else(|| wrong(Invalid::NoKey))?;
        let value = scalar(&entry.map_entry_value_field().kind(), text).map_err(wrong)?;
        if !matches!(entry.map_entry_key_field().kind(), Kind::String) {
            return Err(wrong(Invalid::KeyType));
        }
        if let Some(map) = parent.get_field_mut(field).as_map_mut() {
            map.insert(MapKey::String(key.to_owned()), value);
        }
        return Ok(());
    }
    let value = scalar(&field.kind(), text).map_err(wrong)?;
    if field.is_list() {
        if let Some(list) = parent.get_field_mut(field).as_list_mut() {
            list.push(value);
        }
    } else if parent.has_field(field) {
        return Err(ParameterError::Repeated { field: field.name().to_owned() });
    } else {
        parent.set_field(field, value);
    }
    Ok(())
}

/// The message that contains the last field of a path.
fn parent<'m>(message: &'m mut DynamicMessage, path: &FieldPath) -> Option<&'m mut DynamicMessage> {
    let mut within = message;
    for field in path.split_last()?.1 {
        within = within.get_field_mut(field).as_message_mut()?;
    }
    Some(within)
}

fn scalar(kind: &Kind, text: &str) -> Result<Value, Invalid> {
    fn number<N: std::str::FromStr>(text: &str) -> Result<N, Invalid>
    where
        N::Err: Error + Send + Sync + 'static,
    {
        text.parse()
            .map_err(|cause: N::Err| Invalid::Number { text: text.to_owned(), cause: cause.into() })
    }
    Ok(match kind {
        Kind::String => Value::String(text.to_owned()),
        Kind::Bool => match text {
            "true" | "True" | "TRUE" | "t" | "T" | "1" => Value::Bool(true),
            "false" | "False" | "FALSE" | "f" | "F" | "0" => Value::Bool(false),
            _ => return Err(Invalid::Bool(text.to_owned())),
        },
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(number(text)?),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(number(text)?),
        Kind::Uint32 | Kind::Fixed32 => Value::U32(number(text)?),
        Kind::Uint64 | Kind::Fixed64 => Value::U64(number(text)?),
        Kind::Float => Value::F32(number(text)?),
        Kind::Double => Value::F64(number(text)?),
        Kind::Bytes => match typed::bytes(text) {
            Some(bytes) => Value::Bytes(bytes.into()),
            None => return Err(Invalid::Base64(text.to_owned())),
        },
        Kind::Enum(known) => Value::EnumNumber(match text.parse() {
            Ok(number) => number,
            Err(_) => typed::enum_value(known, text)?.number(),
        }),
        // Times, durations and similar messages have a text form.
        Kind::Message(known) => {
            let mut text = serde_json::Value::String(text.to_owned());
            typed::canonical(&mut text, known)?;
            Value::Message(DynamicMessage::deserialize(known.clone(), text)?)
        }
    })
}
