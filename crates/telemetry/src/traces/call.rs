//! The span of a call of the API, and what other parts of the server add to it.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use base::sync::{Mutex, lock};
use engine::execution::Kind;
use tonic::Code;
use uuid::Uuid;

use super::span::{Span, SpanContext, SpanKind, now};

/// How many children a call gets. A few calls read hundreds of executions.
const CHILDREN_MAX: u32 = 64;

/// Ends the span of a call when it is dropped. Without an answer, the caller has left.
pub struct ServerSpan {
    call: Arc<CallTrace>,
    code: Code,
    is_server_fault: bool,
    /// Whether it is a poll for tasks. If it gets one, it has a child.
    is_poll: bool,
}

/// The part of a traced call that travels with it.
#[derive(Debug)]
pub struct CallTrace {
    context: Arc<SpanContext>,
    /// `None` when the call has ended.
    span: Mutex<Option<Span>>,
    /// The id of the execution that the request names.
    execution: OnceLock<Box<str>>,
    child_count: AtomicU32,
}

impl ServerSpan {
    pub(super) fn begin(parent: &SpanContext, service: &str, method: &str) -> Self {
        let mut span = parent.child(format!("{service}/{method}"), SpanKind::Server, now());
        span.text("rpc.system", "grpc");
        span.text("rpc.service", service);
        span.text("rpc.method", method);
        let call = CallTrace {
            context: Arc::new(span.context().clone()),
            span: Mutex::new(Some(span)),
            execution: OnceLock::new(),
            child_count: AtomicU32::new(0),
        };
        let is_poll = method.starts_with("Poll") && method.ends_with("TaskQueue");
        Self { call: Arc::new(call), code: Code::Cancelled, is_server_fault: false, is_poll }
    }

    pub fn call(&self) -> &Arc<CallTrace> {
        &self.call
    }

    pub fn end(mut self, code: Code, is_server_fault: bool) {
        (self.code, self.is_server_fault) = (code, is_server_fault);
    }
}

impl Drop for ServerSpan {
    fn drop(&mut self) {
        let Some(mut span) = lock(&self.call.span).take() else { return };
        // Idle workers poll all day. Their spans would drown the others.
        let has_worked = self.call.child_count.load(Ordering::Relaxed) > 0;
        if self.is_poll && !has_worked && matches!(self.code, Code::Ok | Code::Cancelled) {
            return span.discard();
        }
        span.number("rpc.grpc.status_code", self.code as i32);
        // By the conventions for gRPC, a mistake of the caller is no error of the server's span.
        span.set_error(self.is_server_fault.then(|| self.code.description()));
    }
}

impl CallTrace {
    /// For children that begin when the call may be over.
    pub fn context(&self) -> &Arc<SpanContext> {
        &self.context
    }

    /// Changes the call's own span, unless it has ended.
    pub fn describe(&self, change: impl FnOnce(&mut Span)) {
        if let Some(span) = &mut *lock(&self.span) {
            change(span);
        }
    }

    /// Names the execution that the call is about. Only the first one counts.
    pub fn is_about(&self, kind: Option<Kind>, id: &str, run_id: Option<Uuid>) {
        if **self.execution.get_or_init(|| id.into()) == *id {
            self.describe(|span| span.execution(kind, id, run_id));
        }
    }

    /// The call has reached a run. If that is of the execution that the request names, the span names the run.
    pub fn reached(&self, kind: Option<Kind>, id: &str, run_id: Option<Uuid>) {
        if self.execution.get().is_some() {
            self.is_about(kind, id, run_id);
        }
    }

    /// A child that began at `start`, a value of [`now`]. `None` if the call has too many.
    pub fn child(&self, name: &str, start: u64) -> Option<Span> {
        let has_room = self.child_count.fetch_add(1, Ordering::Relaxed) < CHILDREN_MAX;
        has_room.then(|| self.context.child(name.to_owned(), SpanKind::Internal, start))
    }
}
