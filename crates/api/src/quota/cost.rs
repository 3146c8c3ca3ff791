//! What a call costs its namespace and its caller (docs/reference/quotas.md#what-counts). Only admitted calls get here, so a caller
//! without a role uses up nobody's share.

use std::any::Any;
use std::sync::Arc;

use access::{Role, Target};
use engine::Namespace;
use engine::execution::Kind;
use engine::jobs::api::operation;
use futures_util::future::BoxFuture;
use node::quotas::{Charge, Cost, Holder, InProgress, Limit, Refusal};
use node::registry::namespaces::Entry;
use proto::steadfast::api::v1::{
    AppendLogRequest, AppendStreamRequest, CreateStreamRequest, ReadJobsRequest,
};
use proto::temporal::api::enums::v1::ResourceExhaustedCause;
use rpc::connections::ClientConnection;

use crate::rule::{Access, Rule, Scope};
use crate::{About, Caller, Frontend, Metadata, WireError, api};

/// What the calls of a method count as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counts {
    /// Work in progress needs them, or the operator who wants to change a quota.
    Never,
    /// They change settings and roles. A flood in a namespace must not keep its admin from revoking a key.
    AsAdministration,
    /// They change something and answer at once. They need no place among the concurrent requests, because the calls that
    /// hold all places may be waiting for this very change.
    AsChange,
    /// Autoscalers make them, and a flooded namespace needs its workers most.
    AsScaling,
    AsRequest,
    AsStart,
}

impl Counts {
    /// For a method whose row in the table has no mark that says otherwise.
    pub(crate) fn by_default(rule: Rule) -> Self {
        match rule.access {
            _ if rule.scope == Scope::Public => Self::Never,
            Access::Worker => Self::Never,
            Access::Admin => Self::AsAdministration,
            Access::Write => Self::AsChange,
            Access::Read | Access::ReadOrWork => Self::AsRequest,
        }
    }
}

/// What an admitted call needs of the quotas.
pub struct CallCost {
    charge: Charge,
    namespace: Option<Arc<Namespace>>,
    /// The execution that the call may open.
    opens: Option<(Kind, Arc<str>)>,
}

/// Whether a worker reads a history, which it needs for a task. Clients make the same call, and no role tells them apart
/// on a server without access control. But only a worker's connection has polled for tasks.
fn is_replay(request: &dyn Any, caller: &Caller) -> bool {
    let read = request.downcast_ref::<api::GetWorkflowExecutionHistoryRequest>();
    read.is_some_and(|read| !read.wait_new_event)
        && caller.connection().is_some_and(ClientConnection::has_polled)
}

/// Whether a worker for jobs or an app needs the call for its work, although the method is also for readers.
fn is_for_work(request: &dyn Any, metadata: &Metadata, entry: Option<&Entry>) -> bool {
    let batch = request.downcast_ref::<ReadJobsRequest>().and_then(|read| read.batch.as_ref());
    let is_heartbeat = match batch.and_then(|batch| batch.operations.first()?.kind.as_ref()) {
        Some(operation::Kind::Attend(it)) => it.client.as_ref().is_some_and(|it| it.is_worker),
        _ => false,
    };
    let may_work =
        |it: &Entry| metadata.principal.has(Role::Worker, Target::Namespace(&it.namespace));
    (is_heartbeat || metadata.is_replay) && entry.is_some_and(may_work)
}

/// Whether the call writes to the stream of an owner. That is a part of the owner's work, which the limits of streams bound.
fn is_output(request: &dyn Any, about: &About<'_>) -> bool {
    let About::Stream(to) = about else { return false };
    let owners = [&to.workflow_id, &to.activity_id, &to.job_id, &to.function_run_id];
    (request.is::<CreateStreamRequest>()
        || request.is::<AppendStreamRequest>()
        || request.is::<AppendLogRequest>())
        && owners.iter().any(|id| !id.is_empty())
}

impl Frontend {
    /// `None` if no quota can refuse the call.
    pub fn cost(
        &self,
        counts: Counts,
        request: &dyn Any,
        metadata: &Metadata,
        entry: Option<&Entry>,
        about: &About<'_>,
    ) -> Option<Box<CallCost>> {
        let caller = &metadata.caller;
        // A batch operation waits before each call instead (`Quotas::pace_batch`).
        if counts == Counts::Never
            || !self.node.quotas.are_set()
            || metadata.forwarded.is_some()
            || matches!(caller, Caller::Batch { .. })
            || is_replay(request, caller)
            || is_for_work(request, metadata, entry)
            || is_output(request, about)
        {
            return None;
        }
        let start = counts == Counts::AsStart;
        let opens = match *about {
            About::Execution(kind @ (Kind::Workflow | Kind::Activity), id) if start => {
                Some((kind, id.into()))
            }
            _ => None,
        };
        let needs_place = matches!(counts, Counts::AsScaling | Counts::AsRequest | Counts::AsStart);
        let cost = Cost { request: true, needs_place, start, opens: false };
        let is_operator =
            self.access.is_on() && metadata.principal.has(Role::Admin, Target::Server);
        let in_namespace = match counts {
            Counts::AsAdministration | Counts::AsScaling => Cost::default(),
            // People must be able to look at a namespace that is flooded, and to end its workflows.
            _ if metadata.is_person || is_operator => {
                Cost { start, opens: opens.is_some(), ..Cost::default() }
            }
            _ => Cost { opens: opens.is_some(), ..cost },
        };
        let namespace = entry.map(|entry| Arc::clone(&entry.namespace));
        let charge = Charge {
            namespace: namespace.as_ref().map(|namespace| (namespace.id, in_namespace)),
            caller: caller.connection().map(|_| (Arc::clone(&metadata.principal.name), cost)),
        };
        Some(Box::new(CallCost { charge, namespace, opens }))
    }

    /// What a request to a Nexus handler over HTTP needs.
    pub fn cost_of_nexus(&self, metadata: &Metadata, entry: &Entry) -> Option<Box<CallCost>> {
        self.cost(Counts::AsRequest, &(), metadata, Some(entry), &About::Nothing)
    }

    /// Counts a call until the result is dropped.
    ///
    /// # Errors
    /// RESOURCE_EXHAUSTED if a quota refuses it, UNAVAILABLE if the store cannot count open executions.
    pub fn within_quotas(&self, cost: CallCost) -> BoxFuture<'_, Result<InProgress, WireError>> {
        Box::pin(async move {
            let CallCost { charge, namespace, opens } = cost;
            let is_open = async {
                let (Some(namespace), Some((kind, id))) = (&namespace, opens) else { return false };
                self.is_open(namespace, kind, id).await.unwrap_or(false)
            };
            let begun = self.node.quotas.begin(charge, is_open).await?;
            begun.map_err(|refusal| exhausted(&refusal, namespace.as_deref()))
        })
    }
}

fn exhausted(refusal: &Refusal, namespace: Option<&Namespace>) -> WireError {
    use ResourceExhaustedCause::{ConcurrentLimit, RpsLimit};
    let Refusal { holder, quota, limit, retry_after } = refusal;
    let (cause, max, unit) = match limit {
        Limit::RequestsPerSecond => (RpsLimit, quota.requests_per_second, "requests per second"),
        Limit::StartsPerSecond => (RpsLimit, quota.starts_per_second, "starts per second"),
        Limit::ConcurrentRequests => {
            (ConcurrentLimit, quota.concurrent_requests as f64, "concurrent requests")
        }
        Limit::OpenExecutions => (ConcurrentLimit, quota.open_executions as f64, "open executions"),
    };
    let whose = match holder {
        Holder::Caller(name) => format!("the caller {name}"),
        _ => format!("the namespace {}", namespace.map_or("", |namespace| &namespace.name)),
    };
    let text = format!("The quota of {whose} is used up: its limit of {unit} is {max}.");
    WireError::exhausted(text, cause).retry_after(*retry_after)
}
