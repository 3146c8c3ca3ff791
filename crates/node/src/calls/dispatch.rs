//! The span of a task, from when it was ready until a worker has it (docs/reference/traces.md#spans).

use engine::execution::Kind;
use telemetry::call_context::CallContext;
use telemetry::traces::{self, SpanKind};

use crate::matching::{Delivery, Poll, Task};

/// A poll has got a task. The span is in the trace of the call that has made the task ready, and it and the poll link to
/// each other. If there is no such trace, for example after a timer, it is in that of the poll.
pub(crate) fn trace(delivery: &Delivery, poll: &Poll, name: &str) {
    let polling = CallContext::current().trace;
    let task = match delivery.task() {
        Some(Task::Execution(task)) => Some(task),
        Some(Task::Query(_) | Task::Nexus(_)) | None => None,
    };
    let ready = || {
        let waited = u64::try_from(delivery.waited().as_nanos());
        traces::now().saturating_sub(waited.unwrap_or_default())
    };
    let span = match (task.and_then(|task| task.span.as_ref()), &polling) {
        (Some(cause), _) => {
            let mut span = cause.child(name.to_owned(), SpanKind::Internal, ready());
            if let Some(polling) = &polling {
                span.link(polling.context());
                polling.describe(|polling| polling.link(span.context()));
            }
            Some(span)
        }
        (None, Some(polling)) => polling.child(name, ready()),
        (None, None) => None,
    };
    let Some(mut span) = span else { return };
    span.text("steadfast.task_queue", &poll.task_queue);
    span.text("steadfast.worker", &poll.identity);
    if let Some(task) = task {
        let (kind, id, run_id) = (Kind::of(task.key.kind), &task.key.id, Some(task.key.run_id));
        span.execution(kind, id, run_id);
        span.number("steadfast.attempt", task.attempt);
        if let Some(polling) = polling {
            polling.is_about(kind, id, run_id);
        }
    }
}
