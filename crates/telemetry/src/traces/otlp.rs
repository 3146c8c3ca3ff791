//! The messages of OTLP for traces (`otlp.proto`), and the values that the server puts into them.

pub(super) use crate::schemas::otlp::any_value::Value;
pub(super) use crate::schemas::otlp::*;

/// `Span.flags`: the trace is sampled, and the span says whether its parent is in another process.
pub(super) const FLAGS: u32 = 0x101;
/// `Span.flags`: the parent is in another process.
pub(super) const FLAG_REMOTE: u32 = 0x200;
pub(super) const STATUS_ERROR: i32 = 2;
/// In characters. Callers choose many of the values.
pub(super) const TEXT_MAX: usize = 256;

impl KeyValue {
    pub(super) fn text(key: &str, text: &str) -> Self {
        let end = text.char_indices().nth(TEXT_MAX).map_or(text.len(), |(end, _)| end);
        Self::new(key, Value::Text(text[..end].to_owned()))
    }

    pub(super) fn new(key: &str, value: Value) -> Self {
        Self { key: key.to_owned(), value: Some(AnyValue { value: Some(value) }) }
    }
}
