//! A piece of work in a trace.

use std::sync::Arc;
use std::time::SystemTime;

use engine::execution::Kind;
use prost::Message as _;
use uuid::Uuid;

use super::otlp;
use super::otlp::{KeyValue, Value};
use super::queue::Queue;

/// The wall clock, in nanoseconds since the epoch. The server's own time may differ from that of the other spans in a trace.
pub fn now() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos() as u64)
}

/// With the numbers of OTLP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SpanKind {
    Internal = 1,
    Server = 2,
}

/// What a child needs of its parent. It may outlive the parent.
#[derive(Debug, Clone)]
pub struct SpanContext {
    pub(super) queue: Arc<Queue>,
    pub(super) trace_id: u128,
    /// 0 stands for the parent of a trace's first span.
    pub(super) span_id: u64,
    pub(super) state: Option<Arc<str>>,
}

/// A span that has begun. It ends when it is dropped.
#[derive(Debug)]
pub struct Span {
    context: SpanContext,
    data: otlp::Span,
    is_discarded: bool,
}

impl SpanContext {
    /// The header `traceparent` for a child on another node.
    pub fn trace_parent(&self) -> String {
        format!("00-{:032x}-{:016x}-01", self.trace_id, self.span_id)
    }

    /// A child that began at `start`, a value of [`now`].
    pub fn child(&self, name: String, kind: SpanKind, start: u64) -> Span {
        let context = Self { span_id: fastrand::u64(1..), ..self.clone() };
        let parent = (self.span_id != 0).then(|| self.span_id.to_be_bytes().to_vec());
        let is_remote = kind == SpanKind::Server && parent.is_some();
        let data = otlp::Span {
            trace_id: context.trace_id.to_be_bytes().to_vec(),
            span_id: context.span_id.to_be_bytes().to_vec(),
            trace_state: self.state.as_deref().unwrap_or_default().to_owned(),
            parent_span_id: parent.unwrap_or_default(),
            name,
            kind: kind as i32,
            start_time_unix_nano: start,
            flags: otlp::FLAGS | if is_remote { otlp::FLAG_REMOTE } else { 0 },
            ..otlp::Span::default()
        };
        Span { context, data, is_discarded: false }
    }
}

impl Span {
    pub fn context(&self) -> &SpanContext {
        &self.context
    }

    /// Adds an attribute, unless the span has one of this name, or the text is empty.
    pub fn text(&mut self, key: &str, text: &str) {
        if !text.is_empty() && self.data.attributes.iter().all(|it| it.key != key) {
            self.data.attributes.push(KeyValue::text(key, text));
        }
    }

    pub fn number(&mut self, key: &str, number: impl TryInto<i64>) {
        let number = Value::Number(number.try_into().unwrap_or(i64::MAX));
        self.data.attributes.push(KeyValue::new(key, number));
    }

    /// Names the execution that the span is about. For workflows, the names are those that Temporal's SDKs give their
    /// spans, so one search finds both.
    pub fn execution(&mut self, kind: Option<Kind>, id: &str, run_id: Option<Uuid>) {
        let key = match kind {
            Some(Kind::Workflow) => "temporalWorkflowID",
            _ => "steadfast.execution.id",
        };
        self.text(key, id);
        if let Some(run_id) = run_id {
            self.text(
                "temporalRunID",
                run_id.hyphenated().encode_lower(&mut Uuid::encode_buffer()),
            );
        }
    }

    pub fn link(&mut self, other: &SpanContext) {
        let trace_id = other.trace_id.to_be_bytes().to_vec();
        self.data
            .links
            .push(otlp::Link { trace_id, span_id: other.span_id.to_be_bytes().to_vec() });
    }

    /// Sets or removes the error. It is a fixed text, because the messages of errors may quote payloads.
    pub fn set_error(&mut self, error: Option<&'static str>) {
        let status =
            |error: &str| otlp::Status { message: error.to_owned(), code: otlp::STATUS_ERROR };
        self.data.status = error.map(status);
    }

    pub(super) fn discard(mut self) {
        self.is_discarded = true;
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        if !self.is_discarded {
            self.data.end_time_unix_nano = now().max(self.data.start_time_unix_nano);
            self.context.queue.push(self.data.encode_to_vec());
        }
    }
}
