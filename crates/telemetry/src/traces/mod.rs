//! OpenTelemetry traces (docs/operate/traces.md).
//!
//! The frontend begins a [`ServerSpan`] for each call that the [`Sampler`] takes. Its [`CallTrace`] travels in the call's
//! context, and the shard, the commit and the dispatch add their spans to it. A span that has ended waits in a bounded
//! queue until the [`Exporter`] sends it. If traces are off, there is no [`Tracer`], and each of these places finds `None`.
//!
//! The `opentelemetry` crates would add a dozen crates to the build, an SDK for metrics among them. What we need of them is
//! small and stable: a few messages ([`otlp`]) and one header ([`parent`]).
//!
//! May use `net`.

mod answer;
mod call;
mod export;
mod otlp;
mod parent;
mod queue;
mod sampler;
mod span;

use std::sync::Arc;

pub use self::call::{CallTrace, ServerSpan};
pub use self::export::{Collector, Exporter, Protocol};
pub use self::parent::TraceParent;
use self::queue::Queue;
pub use self::sampler::Sampler;
pub use self::span::{Span, SpanContext, SpanKind, now};

/// Which calls are traced, and where their spans go. The command line makes it.
pub struct TraceOptions {
    pub collector: Collector,
    pub sampler: Sampler,
    /// Attributes of the whole server, such as `service.name`.
    pub resource: Vec<(String, String)>,
}

pub struct Tracer {
    sampler: Sampler,
    queue: Arc<Queue>,
}

impl Tracer {
    /// Begins to export on the current runtime.
    pub fn start(options: TraceOptions) -> (Self, Exporter) {
        let queue = Arc::new(Queue::default());
        let exporter = Exporter::start(options.collector, options.resource, Arc::clone(&queue));
        (Self { sampler: options.sampler, queue }, exporter)
    }

    /// Begins the span of a call, unless the sampler leaves the call out.
    pub fn begin(
        &self,
        service: &str,
        method: &str,
        parent: Option<&TraceParent>,
    ) -> Option<ServerSpan> {
        let trace_id = parent.map_or_else(|| fastrand::u128(1..), |parent| parent.trace_id);
        self.sampler.takes(trace_id, parent.map(|parent| parent.is_sampled)).then(|| {
            let outside = SpanContext {
                queue: Arc::clone(&self.queue),
                trace_id,
                span_id: parent.map_or(0, |parent| parent.span_id),
                state: parent.and_then(|parent| parent.state.clone()),
            };
            ServerSpan::begin(&outside, service, method)
        })
    }
}
