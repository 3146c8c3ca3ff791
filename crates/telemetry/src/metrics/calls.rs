//! The calls of the API in a namespace: how many, how long, and with which errors.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use engine::values::spelling::camel;
use proto::temporal::api::enums::v1::{ResourceExhaustedCause, ResourceExhaustedScope};
use rpc::error::WireError;
use tokio::time::Instant;
use tonic::Code;
use uuid::Uuid;

use super::exposition::{Exposition, Labels};
use super::histogram::Histogram;
use super::{Counts, Metrics, names};

/// The operation that needs no credential.
const PUBLIC: &str = "GetSystemInfo";

/// The calls that count as actions when they succeed.
const ACTIONS: [&str; 12] = [
    "CreateSchedule",
    "DeleteSchedule",
    "PatchSchedule",
    "QueryWorkflow",
    "RecordActivityTaskHeartbeat",
    "RecordActivityTaskHeartbeatById",
    "ResetWorkflowExecution",
    "SignalWithStartWorkflowExecution",
    "SignalWorkflowExecution",
    "StartWorkflowExecution",
    "UpdateSchedule",
    "UpdateWorkflowExecution",
];

/// What a call does. Its label is the prefix and the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// A small number that no other operation has.
    pub index: usize,
    pub name: &'static str,
    pub prefix: &'static str,
    /// Whether it may wait for a task, an event or a worker. Then its duration says nothing about the server.
    pub waits: bool,
}

/// By the indexes of the operations. `None` if there was no such call.
#[derive(Clone, Default)]
pub(super) struct Calls(Vec<Option<Box<(Operation, OfOperation)>>>);

#[derive(Clone, Default)]
struct OfOperation {
    begun: u64,
    /// Of all calls that have ended.
    took: Histogram,
    /// Errors that are not the caller's fault.
    unexpected: u64,
    /// Those of them that no caller can provoke, as it can with a short deadline.
    failures: u64,
    errors: BTreeMap<String, u64>,
    exhausted: BTreeMap<(ResourceExhaustedCause, ResourceExhaustedScope), u64>,
}

/// A call in progress. If it is dropped without an answer, its caller has left, and it counts as canceled.
pub struct CountedCall<'m> {
    metrics: &'m Metrics,
    operation: Operation,
    started: Instant,
    /// Those of its namespace.
    counts: Option<Arc<Counts>>,
    is_answered: bool,
}

impl<'m> CountedCall<'m> {
    pub fn new(metrics: &'m Metrics, operation: Operation, started: Instant) -> Self {
        Self { metrics, operation, started, counts: None, is_answered: false }
    }

    /// The server knows the call's namespace, or that it has none. From now on, the call is pending.
    pub fn belongs_to(&mut self, namespace: Option<Uuid>) {
        self.counts(namespace);
    }

    pub fn answered(mut self, took: Duration, error: Option<&WireError>) {
        self.end(took, error);
    }

    fn counts(&mut self, namespace: Option<Uuid>) -> &Counts {
        self.counts.get_or_insert_with(|| {
            let counts = self.metrics.count_in(namespace, Arc::clone);
            lock(&counts.calls).of(self.operation).begun += 1;
            counts
        })
    }

    fn end(&mut self, took: Duration, error: Option<&WireError>) {
        self.is_answered = true;
        let operation = self.operation;
        let mut calls = lock(&self.counts(None).calls);
        let counts = calls.of(operation);
        counts.took.add(took);
        if let Some(error) = error {
            counts.failed(error);
        }
    }
}

impl Metrics {
    /// Counts a call that the server has refused before it became a [`CountedCall`].
    pub fn refused(&self, operation: Operation, refusal: &WireError) {
        CountedCall::new(self, operation, Instant::now()).answered(Duration::ZERO, Some(refusal));
    }
}

impl Drop for CountedCall<'_> {
    fn drop(&mut self) {
        if !self.is_answered {
            self.end(self.started.elapsed(), Some(&WireError::new(Code::Cancelled, "")));
        }
    }
}

impl OfOperation {
    #[cold]
    fn failed(&mut self, error: &WireError) {
        *self.errors.entry(error_type(error)).or_default() += 1;
        if let Some(detail) = error.exhaustion() {
            *self.exhausted.entry((detail.cause(), detail.scope())).or_default() += 1;
        }
        self.unexpected += u64::from(error.is_server_fault());
        let is_failure = matches!(error.code, Code::Unknown | Code::Unavailable | Code::DataLoss);
        self.failures += u64::from(is_failure && error.is_server_fault());
    }
}

/// The name of an error in Temporal's server: that of its detail message if it has one, else that of its code.
fn error_type(error: &WireError) -> String {
    let detail = error.details.as_ref().and_then(|detail| detail.type_url.rsplit('.').next());
    match (detail, error.code) {
        // Alerts count `Unavailable` as a failure of the server, but tokens expire all the time.
        _ if error.is_callers_fault => "CredentialExpired".to_owned(),
        (Some(detail), _) => detail.trim_end_matches("Failure").to_owned(),
        (None, Code::Cancelled) => "Canceled".to_owned(),
        // `WireError::internal` has this code.
        (None, Code::Unknown) => "Internal".to_owned(),
        // `WireError::malformed` has this code.
        (None, Code::Internal) => "InvalidArgument".to_owned(),
        (None, code) => format!("{code:?}"),
    }
}

impl Calls {
    fn of(&mut self, operation: Operation) -> &mut OfOperation {
        if self.0.len() <= operation.index {
            self.0.resize(operation.index + 1, None);
        }
        let new = || Box::new((operation, OfOperation::default()));
        &mut self.0[operation.index].get_or_insert_with(new).1
    }

    fn iter(&self) -> impl Iterator<Item = &(Operation, OfOperation)> {
        self.0.iter().filter_map(Option::as_deref)
    }

    /// For each operation: how many calls have ended, and how many of them the server has failed. The calls that a stranger can
    /// make do not count, because they would make the share of failures small.
    pub(super) fn totals(&self) -> impl Iterator<Item = (u64, u64)> {
        self.iter().filter(|(operation, _)| operation.name != PUBLIC).map(|(_, counts)| {
            let denied = counts.errors.get("PermissionDenied").unwrap_or(&0);
            (counts.took.count() - denied, counts.failures)
        })
    }

    pub(super) fn expose(&self, namespace: &Labels, out: &mut Exposition) {
        for (Operation { prefix, name, waits, .. }, counts) in self.iter() {
            let labels = namespace.of("frontend", &format!("{prefix}{name}"));
            out.count(&names::SERVICE_REQUESTS, &labels, counts.begun);
            let pending = counts.begun - counts.took.count();
            out.count(&names::SERVICE_PENDING_REQUESTS, &labels, pending);
            out.merge(&names::SERVICE_LATENCY, &labels, &counts.took);
            out.merge(&names::SERVICE_LATENCY_NO_USER_LATENCY, &labels, &counts.took);
            if !waits {
                out.merge(&names::CALL_DURATION, namespace, &counts.took);
            }
            if ACTIONS.contains(name) {
                let action = labels.with("action_type", &format!("grpc_{name}"));
                let succeeded = counts.took.count() - counts.errors.values().sum::<u64>();
                out.count(&names::ACTION, &action, succeeded);
            }
            counts.expose_errors(&labels, out);
        }
    }
}

impl OfOperation {
    fn expose_errors(&self, labels: &Labels, out: &mut Exposition) {
        out.count(&names::SERVICE_ERRORS, labels, self.unexpected);
        for (error_type, count) in &self.errors {
            let with_type = labels.with("error_type", &format!("serviceerror_{error_type}"));
            out.count(&names::SERVICE_ERROR_WITH_TYPE, &with_type, *count);
            match error_type.as_str() {
                "NotFound" => out.count(&names::SERVICE_ERRORS_NOT_FOUND, labels, *count),
                "WorkflowExecutionAlreadyStarted" => {
                    out.count(&names::SERVICE_ERRORS_ALREADY_STARTED, labels, *count);
                }
                _ => {}
            }
        }
        for ((cause, scope), count) in &self.exhausted {
            let cause = camel(cause.as_str_name(), "RESOURCE_EXHAUSTED_CAUSE_");
            let scope = camel(scope.as_str_name(), "RESOURCE_EXHAUSTED_SCOPE_");
            let labels = labels.with("resource_exhausted_cause", &cause);
            let labels = labels.with("resource_exhausted_scope", &scope);
            out.count(&names::SERVICE_ERRORS_RESOURCE_EXHAUSTED, &labels, *count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_request_is_no_failure_of_the_server_and_those_of_strangers_do_not_count() {
        let metrics = Metrics::new();
        let operation = Operation { index: 0, prefix: "", name: "ListNamespaces", waits: false };
        for error in [
            WireError::malformed("unexpected EOF"),
            WireError::unavailable("no room"),
            WireError::unauthorized(String::new()),
        ] {
            let call = CountedCall::new(&metrics, operation, Instant::now());
            call.answered(Duration::ZERO, Some(&error));
        }
        let public = Operation { index: 1, name: PUBLIC, ..operation };
        CountedCall::new(&metrics, public, Instant::now()).answered(Duration::ZERO, None);
        assert_eq!(metrics.calls_and_failures(), (2, 1));
    }

    #[test]
    fn an_expired_token_has_no_type_that_the_alert_rules_count() {
        assert_eq!(error_type(&WireError::credential_expired()), "CredentialExpired");
    }
}
