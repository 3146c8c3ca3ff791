//! What people type in place of the canonical JSON of a message: spans and times in words, short names of values, and mistakes.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE, URL_SAFE_NO_PAD};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use prost_reflect::{
    DynamicMessage, EnumDescriptor, EnumValueDescriptor, FieldDescriptor, Kind, MessageDescriptor,
};
use serde_json::{Map, Value};
use text::{mistyped, typed};

pub(super) const PAYLOAD: &str = "temporal.api.common.v1.Payload";
pub(super) const PAYLOADS: &str = "temporal.api.common.v1.Payloads";
const DURATION: &str = "google.protobuf.Duration";
const TIMESTAMP: &str = "google.protobuf.Timestamp";
/// How much of a wrong name or value a message repeats.
const SHOWN_MAX: usize = 60;

/// Why a text is no value of its type.
#[derive(Debug, thiserror::Error)]
pub(super) enum ValueError {
    #[error(transparent)]
    Mistake(#[from] typed::Mistake),
    #[error("write \"{0} ago\", \"in {0}\" or a date")]
    SpanForTime(String),
    #[error("\"{name}\" is not a valid value; use one of {}", valid.join(", "))]
    NotInEnum { name: String, valid: Vec<String> },
}

/// Gives a duration such as `"1h"`, or a time such as `"2026-03-17"`, its canonical form. All other values stay as they are.
///
/// # Errors
/// If it is a text that cannot be read.
pub(super) fn canonical(value: &mut Value, message: &MessageDescriptor) -> Result<(), ValueError> {
    if ![DURATION, TIMESTAMP].contains(&message.full_name()) || fits(value, message) {
        return Ok(());
    }
    let Value::String(text) = value else { return Ok(()) };
    *text = match (message.full_name(), typed::span(text)) {
        (DURATION, Ok(span)) => format!("{}.{:09}s", span.as_secs(), span.subsec_nanos()),
        (DURATION, Err(mistake)) => return Err(mistake.into()),
        // A field may be about the past or about the future.
        (_, Ok(_)) => return Err(ValueError::SpanForTime(text.clone())),
        (_, Err(_)) => typed::moment(text, Timestamp::now(), &TimeZone::UTC)?.to_string(),
    };
    Ok(())
}

/// Decodes any variant of base64, with or without padding.
pub(super) fn bytes(text: &str) -> Option<Vec<u8>> {
    let padded = text.len().is_multiple_of(4);
    let read = match (text.contains(['-', '_']), padded) {
        (false, true) => STANDARD.decode(text),
        (false, false) => STANDARD_NO_PAD.decode(text),
        (true, true) => URL_SAFE.decode(text),
        (true, false) => URL_SAFE_NO_PAD.decode(text),
    };
    read.ok()
}

/// A value of an enum by its full or its short name, in any letter case: `UseExisting` for `WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING`.
///
/// # Errors
/// If the enum has no such value.
pub(super) fn enum_value(
    known: &EnumDescriptor,
    name: &str,
) -> Result<EnumValueDescriptor, ValueError> {
    if let Some(value) = known.get_value_by_name(name) {
        return Ok(value);
    }
    let prefix = format!("{}_", upper_snake(known.name()));
    let letters = |name: &str| name.replace(['_', '-', ' '], "").to_ascii_uppercase();
    let typed = letters(name);
    let found = known.values().find(|value| {
        let short = value.name().strip_prefix(&prefix);
        letters(value.name()) == typed || short.is_some_and(|short| letters(short) == typed)
    });
    found.ok_or_else(|| {
        let names = known.values().map(|value| value.name().to_owned());
        let valid = names.filter(|name| !name.ends_with("_UNSPECIFIED")).collect();
        ValueError::NotInEnum { name: name.to_owned(), valid }
    })
}

fn upper_snake(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_uppercase());
    }
    snake
}

fn fits(value: &Value, message: &MessageDescriptor) -> bool {
    DynamicMessage::deserialize(message.clone(), value).is_ok()
}

/// What is wrong with a body that the parser has refused.
#[derive(Debug, thiserror::Error)]
pub(super) enum ShapeError {
    #[error("the body must be a JSON object, such as {{}}")]
    NoObject,
    #[error("field \"{path}\": {why}")]
    Field { path: String, why: String },
}

/// Names the field because of which the parser has refused a message, and a right form. `None` if no rule here finds it.
pub(super) fn mistake(value: &Value, message: &MessageDescriptor) -> Option<ShapeError> {
    let Value::Object(fields) = value else {
        return Some(ShapeError::NoObject);
    };
    let Wrong { path, why } = in_fields(fields, message).err()?;
    Some(ShapeError::Field { path: path.trim_start_matches('.').to_owned(), why })
}

struct Wrong {
    /// Such as `.retryPolicy.initialInterval` or `.links[0]`.
    path: String,
    why: String,
}

impl Wrong {
    fn new(why: impl Into<String>) -> Self {
        Self { path: String::new(), why: why.into() }
    }

    fn below(self, name: &str) -> Self {
        Self { path: format!(".{}{}", text::cut(name, SHOWN_MAX), self.path), ..self }
    }

    fn at(self, index: usize) -> Self {
        Self { path: format!("[{index}]{}", self.path), ..self }
    }
}

fn in_fields(fields: &Map<String, Value>, message: &MessageDescriptor) -> Result<(), Wrong> {
    fields.iter().try_for_each(|(name, value)| {
        let field =
            message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name));
        let checked = match field {
            Some(field) => in_field(value, &field),
            None => Err(unknown(name, message)),
        };
        checked.map_err(|wrong| wrong.below(name))
    })
}

fn unknown(name: &str, message: &MessageDescriptor) -> Wrong {
    let fields: Vec<FieldDescriptor> = message.fields().collect();
    let names = || fields.iter().map(FieldDescriptor::json_name);
    let advice = match mistyped::similar(name, names()).first() {
        Some(meant) => format!("did you mean \"{meant}\"?"),
        None => format!("its fields are {}", Vec::from_iter(names()).join(", ")),
    };
    Wrong::new(format!("{} has no such field; {advice}", message.name()))
}

fn in_field(value: &Value, field: &FieldDescriptor) -> Result<(), Wrong> {
    match (value, field.kind()) {
        (Value::Null, _) => Ok(()),
        (Value::Object(entries), Kind::Message(entry)) if field.is_map() => {
            let kind = entry.map_entry_value_field().kind();
            let mut entries = entries.iter();
            entries.try_for_each(|(key, value)| single(value, &kind).map_err(|it| it.below(key)))
        }
        _ if field.is_map() => Err(Wrong::new(r#"this must be an object, as in {"key": …}"#)),
        (Value::Array(items), kind) if field.is_list() => {
            let mut items = items.iter().enumerate();
            items.try_for_each(|(index, item)| single(item, &kind).map_err(|it| it.at(index)))
        }
        _ if field.is_list() => Err(Wrong::new(format!("this must be a list: [{}]", shown(value)))),
        (_, kind) => single(value, &kind),
    }
}

fn single(value: &Value, kind: &Kind) -> Result<(), Wrong> {
    let is_number = |is_right: fn(f64) -> bool| {
        value.as_f64().or_else(|| value.as_str()?.parse().ok()).is_some_and(is_right)
    };
    let (is_right, form) = match (kind, value) {
        (Kind::Message(message), _) => return in_message(value, message),
        (Kind::Enum(known), Value::String(name)) => {
            return enum_value(known, name).map(drop).map_err(|why| Wrong::new(why.to_string()));
        }
        (Kind::Enum(_), _) => (value.is_i64(), "the name of a value, in quotes"),
        (Kind::String, _) => (value.is_string(), "a text in quotes"),
        (Kind::Bool, _) => (value.is_boolean(), "true or false, without quotes"),
        (Kind::Bytes, _) => (value.as_str().and_then(bytes).is_some(), "a text in base64"),
        (Kind::Float | Kind::Double, _) => (is_number(|_| true), "a number"),
        (Kind::Int32 | Kind::Sint32 | Kind::Sfixed32, _) => {
            (is_number(|it| f64::from(it as i32) == it), "a whole number of 32 bits")
        }
        (Kind::Int64 | Kind::Sint64 | Kind::Sfixed64, _) => {
            (is_number(|it| it.fract() == 0.0), "a whole number")
        }
        _ => (is_number(|it| it.fract() == 0.0 && it >= 0.0), "a whole number from 0"),
    };
    if is_right { Ok(()) } else { Err(must_be(form, value)) }
}

fn in_message(value: &Value, message: &MessageDescriptor) -> Result<(), Wrong> {
    match (message.full_name(), value) {
        (DURATION | TIMESTAMP | PAYLOAD | PAYLOADS, _) if fits(value, message) => Ok(()),
        (DURATION | TIMESTAMP, Value::String(_)) => {
            let why = canonical(&mut value.clone(), message).err().map(|why| why.to_string());
            Err(Wrong::new(why.unwrap_or_else(|| "this is out of range".to_owned())))
        }
        (DURATION, _) => Err(must_be(r#"a span in quotes, such as "3600s" or "1h""#, value)),
        (TIMESTAMP, _) => Err(must_be(r#"a time such as "2026-03-17T04:00:00Z""#, value)),
        (PAYLOADS, Value::Array(_)) => Err(must_be(r#"in the long form {"payloads": […]}"#, value)),
        (PAYLOADS, _) if value.get("payloads").is_none() => Err(Wrong::new(format!(
            "this must be a list with one item for each argument: [{}]",
            shown(value)
        ))),
        (name, _) if name.starts_with("google.protobuf.") => Ok(()),
        (_, Value::Object(fields)) => in_fields(fields, message),
        _ => {
            let first = message.fields().next();
            let example = first.map(|it| format!("\"{}\": …", it.json_name())).unwrap_or_default();
            Err(must_be(&format!("an object such as {{{example}}}"), value))
        }
    }
}

fn must_be(form: &str, value: &Value) -> Wrong {
    Wrong::new(format!("this must be {form}, not {}", shown(value)))
}

fn shown(value: &Value) -> String {
    text::cut(&value.to_string(), SHOWN_MAX)
}
