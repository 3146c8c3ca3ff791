//! Begins the span of a call, and says who calls and about what (docs/reference/traces.md#spans).

use std::sync::Arc;

use access::{Principal, Target};
use http::HeaderMap;
use telemetry::traces::{CallTrace, ServerSpan, TraceParent};

use super::Frontend;
use super::about::About;
use super::call::{Caller, Metadata};

impl Frontend {
    /// The caller's span, if traces are on.
    pub(crate) fn trace_parent(&self, headers: &HeaderMap) -> Option<Arc<TraceParent>> {
        self.tracer.as_ref().and_then(|_| TraceParent::read(headers)).map(Arc::new)
    }

    /// `None` if the call is not traced. `transport` says how it came, if it came from a client.
    pub fn begin_span(
        &self,
        metadata: &mut Metadata,
        service: &str,
        method: &str,
        transport: &str,
    ) -> Option<ServerSpan> {
        let span =
            self.tracer.as_ref()?.begin(service, method, metadata.trace_parent.as_deref())?;
        span.call().describe(|span| {
            let transport = match &metadata.caller {
                Caller::Client(address, _) => {
                    span.text("client.address", &address.ip().to_string());
                    transport
                }
                Caller::Program => "program",
                Caller::Batch { .. } => "batch",
            };
            span.text("steadfast.transport", transport);
            span.text("steadfast.client", &metadata.client_name);
        });
        describe_principal(span.call(), &metadata.principal);
        metadata.trace = Some(Arc::clone(span.call()));
        Some(span)
    }
}

pub(crate) fn describe_principal(call: &CallTrace, principal: &Principal) {
    if principal.unknown.is_none() {
        call.describe(|span| span.text("steadfast.principal", &principal.name));
    }
}

/// Names the subject of a call, whether it will be admitted or not.
pub(crate) fn describe(call: &CallTrace, target: Target<'_>, about: &About<'_>) {
    let namespace = match target {
        Target::Namespace(namespace) => &*namespace.name,
        Target::Name(name) => name,
        _ => "",
    };
    call.describe(|span| span.text("steadfast.namespace", namespace));
    match about {
        About::Execution(kind, id) => call.is_about(Some(*kind), id, None),
        About::TaskQueue(name) => call.describe(|span| span.text("steadfast.task_queue", name)),
        _ => {}
    }
}
