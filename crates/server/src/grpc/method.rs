//! A method of the API: what it needs, and how an encoded request becomes a framed answer.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use engine::Namespace;
use engine::execution::Kind;
use engine::execution::token::{
    self, ActivityTaskToken, NexusTaskToken, QueryTaskToken, WorkflowTaskToken,
};
use engine::rejection::Rejection;
use futures_util::future::BoxFuture;
use pin_project_lite::pin_project;
use proto::{HasTaskToken, Request};
use uuid::Uuid;

use super::Frontend;
use super::about::About;
use super::admission::{Admitted, In};
use super::audit::{audited, describer, source_of};
use super::call::{Call, Metadata};
use super::forward::{Forwardable, Forwarding};
use super::quota::{Claim, Counts};
use super::rule::{Access, Rule, Scope};
use crate::audit::PendingEntry;
use crate::call_context::CallContext;
use crate::connections::Priority;
use crate::error::{CallError, Redirect, WireError};
use crate::fair_semaphore::Permit;
use crate::metrics::CountedCall;
use crate::namespaces::Entry;
use crate::peers::Peers;
use crate::wire::{self, Encode};

/// The size limit of small requests in bytes.
const SMALL_RECEIVE_MAX: usize = 64 << 10;
/// Requests with fewer bytes than this never wait for others.
const LARGE: usize = 1 << 20;

/// A framed answer, and the namespace that the call was for.
pub(super) struct Answer {
    pub(super) namespace: Option<Arc<str>>,
    pub(super) result: Result<Bytes, WireError>,
}

impl From<WireError> for Answer {
    fn from(error: WireError) -> Self {
        Self { namespace: None, result: Err(error) }
    }
}

/// An admitted call: the namespace that it is for, and the future that answers it.
pub(super) struct Admission {
    pub(super) entry: Option<Arc<Entry>>,
    /// The entry for the audit log, if it records the call.
    pub(super) audit: Option<Arc<PendingEntry>>,
    /// What it needs of the quotas, if one may refuse it.
    pub(super) claim: Option<Box<Claim>>,
    pub(super) answering: BoxFuture<'static, Result<Bytes, WireError>>,
}

/// Decodes a request, admits its call, and begins to answer it.
///
/// The compiler makes a copy for each method, so it only does what depends on the type of the request. All else is in
/// [`Method::call`].
pub(super) type Handler = Box<
    dyn Fn(&Arc<Frontend>, Arc<Metadata>, Counts, Bytes) -> Result<Admission, WireError>
        + Send
        + Sync,
>;

pub(super) struct Method {
    /// Its place in the table, counted from 0.
    pub(super) row: usize,
    pub(super) service: &'static str,
    pub(super) rule: Rule,
    handler: Handler,
    requests: Requests,
    pub(super) counts: Counts,
    asks_worker: bool,
    /// Whether a call ends when this node stops, although another node answers it.
    ends_with_node: bool,
    /// Whether a call may wait for a change or for a worker.
    pub(super) waits: bool,
    runs_to_end: bool,
    on_all_nodes: bool,
}

/// What the requests of a method contain. Their size limit and their priority depend on it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Requests {
    Any,
    Small,
    Large,
    Reports,
}

/// A method whose requests contain their subject.
pub(super) fn rpc<R, N, A, F>(
    handle: impl Fn(Call<R, N>) -> F + Send + Sync + 'static,
    scope: Scope,
    about: fn(&R) -> About<'_>,
    access: Access,
) -> Method
where
    R: Request + Send + 'static,
    N: Admitted,
    A: Encode,
    F: Future<Output = Result<A, WireError>> + Send + 'static,
{
    rpc_or_worker(handle, scope, about, access, |_| false)
}

/// As [`rpc`]. The role `worker` is enough for a request that `is_of_sdk` knows as one that an SDK makes for its worker.
pub(super) fn rpc_or_worker<R, N, A, F>(
    handle: impl Fn(Call<R, N>) -> F + Send + Sync + 'static,
    scope: Scope,
    about: fn(&R) -> About<'_>,
    access: Access,
    is_of_sdk: fn(&R) -> bool,
) -> Method
where
    R: Request + Send + 'static,
    N: Admitted,
    A: Encode,
    F: Future<Output = Result<A, WireError>> + Send + 'static,
{
    let rule = Rule { method: R::METHOD, scope, access };
    let describer = describer(R::METHOD);
    let handler: Handler = Box::new(move |frontend, metadata, counts, message| {
        let request: R = wire::decode(message)?;
        let named = In::Name(request.namespace());
        let about = about(&request);
        let rule = if is_of_sdk(&request) { Rule { access: Access::Worker, ..rule } } else { rule };
        let entry = frontend.admit(&metadata, rule, named, &about)?;
        let audit =
            frontend.pending_entry(describer, &request, &metadata, entry.as_deref(), &about);
        let claim = frontend.claim(counts, &request, &metadata, entry.as_deref(), &about);
        let namespace = N::of(entry.as_ref())?;
        let call = Call { frontend: frontend.clone(), request, metadata, namespace };
        Ok(Admission { entry, audit, claim, answering: Framed::boxed(handle(call)) })
    });
    Method::new(R::SERVICE, rule, handler)
}

/// A method by which a worker reports on a task. The request contains the task's token, which also names the subject. The
/// handler gets the decoded token.
pub(super) fn task<R, T, A, F>(handle: impl Fn(Call<R>, T) -> F + Send + Sync + 'static) -> Method
where
    R: HasTaskToken + Send + 'static,
    T: Token,
    A: Encode,
    F: Future<Output = Result<A, WireError>> + Send + 'static,
{
    let rule = Rule { method: R::METHOD, scope: Scope::Namespace, access: Access::Worker };
    let handler: Handler = Box::new(move |frontend, metadata, _, message| {
        let request: R = wire::decode(message)?;
        let read = T::read(request.task_token());
        let id = read.as_ref().map(|(_, id)| *id).map_err(Clone::clone);
        let about = read.as_ref().map_or(About::Nothing, |(token, _)| token.about());
        let entry = frontend.admit(&metadata, rule, In::Token(request.namespace(), id), &about)?;
        let namespace = Arc::<Namespace>::of(entry.as_ref())?;
        let call = Call { frontend: frontend.clone(), request, metadata, namespace };
        let (token, _) = read?;
        let answering = match token.node().filter(|node| Some(*node) != frontend.node.id()) {
            Some(node) => {
                let gone =
                    WireError::not_found("the task has expired, or its caller's node has stopped");
                Box::pin(std::future::ready(Err(gone.redirect(Redirect::Node(node)))))
            }
            None => Framed::boxed(handle(call, token)),
        };
        Ok(Admission { entry, audit: None, claim: None, answering })
    });
    Method::new(R::SERVICE, rule, handler).report()
}

pin_project! {
    /// Frames the reply of a handler.
    ///
    /// The futures of handlers are large, and an async block would copy them.
    struct Framed<F> {
        #[pin]
        handling: F,
    }
}

impl<A: Encode, F> Framed<F>
where
    F: Future<Output = Result<A, WireError>> + Send + 'static,
{
    fn boxed(handling: F) -> BoxFuture<'static, Result<Bytes, WireError>> {
        Box::pin(Self { handling })
    }
}

impl<A: Encode, F: Future<Output = Result<A, WireError>>> Future for Framed<F> {
    type Output = Result<Bytes, WireError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.project().handling.poll(context).map_ok(|reply| wire::frame(&reply))
    }
}

impl Method {
    pub(super) fn new(service: &'static str, rule: Rule, handler: Handler) -> Self {
        Self {
            row: 0,
            service,
            rule,
            handler,
            requests: Requests::Any,
            counts: Counts::by_default(rule),
            asks_worker: false,
            ends_with_node: false,
            waits: false,
            runs_to_end: false,
            on_all_nodes: false,
        }
    }

    /// For methods that start an execution: quotas count their calls as starts.
    pub(super) fn starts(self) -> Self {
        Self { counts: Counts::AsStart, ..self }
    }

    /// For methods that no quota may refuse. The operator must be able to change a quota, a worker describes its namespace
    /// before it polls, and each page describes its visitor.
    pub(super) fn no_quota(self) -> Self {
        Self { counts: Counts::Never, ..self }
    }

    /// For methods from which autoscalers read a backlog. Only the quota of the caller counts them.
    pub(super) fn for_scaling(self) -> Self {
        Self { counts: Counts::AsScaling, ..self }
    }

    /// For methods whose calls may wait for a change. Metrics do not count that time as the server's latency.
    pub(super) fn waits(self) -> Self {
        Self { waits: true, ..self }
    }

    /// Makes a method continue when its caller has disconnected. Used for changes that become durable before they take
    /// effect: if one stopped in between, it would take effect at the next start of the server.
    pub(super) fn runs_to_end(self) -> Self {
        Self { runs_to_end: true, ..self }
    }

    /// For long polls that their callers repeat without harm. The node that answers one does not end it when this node stops.
    pub(super) fn ends_with_node(self) -> Self {
        Self { ends_with_node: true, ..self }
    }

    /// For methods that change what each node of a cluster has in memory.
    pub(super) fn on_all_nodes(self) -> Self {
        Self { on_all_nodes: true, ..self }
    }

    /// For long polls: a request stays in memory while its caller waits. It only needs names, and the worker's description
    /// of itself.
    pub(super) fn small(self) -> Self {
        Self { requests: Requests::Small, ..self.waits() }
    }

    /// For requests with jobs, which may be as large as reports.
    pub(super) fn large(self) -> Self {
        Self { requests: Requests::Large, ..self }
    }

    /// For the reports of workers: calls in progress may wait for them, so they go before new requests.
    pub(super) fn report(self) -> Self {
        Self { requests: Requests::Reports, ..self }
    }

    /// For methods that a worker answers. It may need other requests first, and it must not be asked twice.
    pub(super) fn asks_worker(self) -> Self {
        // A change that waits needs a place among the concurrent requests.
        let counts = if self.counts == Counts::AsChange { Counts::AsRequest } else { self.counts };
        Self { asks_worker: true, counts, ..self.waits() }
    }

    /// Admits and answers a call, or has another node answer it.
    pub(super) async fn call(
        &self,
        frontend: &Arc<Frontend>,
        metadata: &Arc<Metadata>,
        message: Bytes,
        counted: Option<&mut CountedCall<'_>>,
    ) -> Answer {
        let (size, is_own) = (message.len(), metadata.forwarded.is_none());
        let may_wait = self.waits || self.only_reads() || self.rule.access == Access::Worker;
        let is_watched =
            is_own && frontend.access.is_on() && may_wait && self.requests != Requests::Reports;
        let _counted = frontend.node.peers.as_deref().map(Peers::count_call);
        let forwarding = frontend.node.peers.as_deref().map(|peers| {
            Box::new(Forwarding {
                peers,
                rule: self.forwarding_rule(),
                metadata: Arc::clone(metadata),
                message: message.clone(),
            })
        });
        let mut admitted = (self.handler)(frontend, Arc::clone(metadata), self.counts, message);
        // This node may have been frozen or cut off when another one announced the namespace.
        if let (Some(call), Err(error)) = (&forwarding, &admitted)
            && error.is_namespace_not_found()
        {
            admitted = match Box::pin(frontend.namespaces.catch_up()).await {
                Ok(()) => {
                    let mut metadata = Metadata::clone(metadata);
                    frontend.update_principal(&mut metadata);
                    (self.handler)(frontend, metadata.into(), self.counts, call.message.clone())
                }
                Err(error) => Err(error.into()),
            };
        }
        let forwarding = forwarding.filter(|_| is_own);
        let mut admission = match admitted {
            Ok(admission) => admission,
            Err(error) => return Answer::from(error),
        };
        let entry = admission.entry.clone();
        if let Some(counted) = counted {
            counted.belongs_to(entry.as_ref().map(|entry| entry.namespace.id));
        }
        let _in_progress = match admission.claim.take() {
            // Boxed, so that calls without a quota do not carry this future.
            Some(claim) => match Box::pin(frontend.within_quotas(*claim)).await {
                Ok(in_progress) => Some(in_progress),
                Err(refusal) => {
                    let namespace = entry.map(|entry| entry.namespace.name.clone());
                    return Answer { namespace, result: Err(refusal) };
                }
            },
            None => None,
        };
        let answering = async {
            let result = self.run(frontend, admission, metadata, size).await;
            match forwarding {
                Some(forwarding)
                    if self.on_all_nodes
                        || result.as_ref().is_err_and(|error| error.redirect.is_some()) =>
                {
                    Box::pin(self.forward(frontend, &forwarding, result)).await
                }
                _ => result,
            }
        };
        let result = match &entry {
            Some(entry) if is_watched => tokio::select! {
                biased;
                Err(refusal) = frontend.until_revoked(metadata, self.rule, &entry.namespace) => Err(refusal),
                result = answering => result,
            },
            _ => answering.await,
        };
        Answer { namespace: entry.map(|entry| entry.namespace.name.clone()), result }
    }

    /// Runs the handler of an admitted call on this node. `size` is that of its request, in bytes.
    async fn run(
        &self,
        frontend: &Arc<Frontend>,
        Admission { entry, audit, mut answering, .. }: Admission,
        metadata: &Metadata,
        size: usize,
    ) -> Result<Bytes, WireError> {
        if let (Some(audit), Some(log)) = (audit, &frontend.audit) {
            answering = Box::pin(audited(Arc::clone(log), audit, answering));
        }
        if metadata.trace.is_some() {
            let trace = metadata.trace.clone();
            answering = Box::pin(CallContext { trace, ..CallContext::default() }.scope(answering));
        }
        // Large changes wait for their namespace's turn, because all callers wait for the commit that contains them.
        let large_write = match &entry {
            Some(entry) if size > LARGE && !self.waits && !self.only_reads() => {
                Some(frontend.large_writes.take(entry.namespace.id).await)
            }
            _ => None,
        };
        let turn = match self.runs_to_end {
            true => Some(
                frontend.changing.take(Changer::of(metadata, self.rule, entry.as_deref())).await,
            ),
            false => None,
        };
        // A caller can make its own call wait, until after its revocation.
        if (large_write.is_some() || turn.is_some())
            && !frontend.is_still_admitted(metadata, self.rule, entry.as_deref())
        {
            return Err(frontend.refuse_revoked(
                metadata,
                self.rule,
                entry.as_deref(),
                &About::Nothing,
            ));
        }
        match turn {
            Some(turn) => to_end(turn, answering).await,
            None => answering.await,
        }
    }

    /// Goes on with a call that needs other nodes. `here` is the result on this one.
    async fn forward(
        &self,
        frontend: &Arc<Frontend>,
        call: &Forwarding<'_>,
        here: Result<Bytes, WireError>,
    ) -> Result<Bytes, WireError> {
        let again = || async {
            let admission = (self.handler)(
                frontend,
                call.metadata.clone(),
                Counts::Never,
                call.message.clone(),
            )?;
            self.run(frontend, admission, &call.metadata, call.message.len()).await
        };
        match here {
            Ok(reply) => {
                call.to_all().await;
                Ok(reply)
            }
            // The owner does not end a wait when this node stops, so the call would delay the stop.
            Err(error) if self.only_reads() || self.asks_worker || self.ends_with_node => {
                let mut stopping = frontend.stopping.clone();
                tokio::select! {
                    biased;
                    result = call.follow(error, again) => result,
                    Ok(_) = stopping.wait_for(|stopping| *stopping) => Err(CallError::stopping().into()),
                }
            }
            Err(error) => call.follow(error, again).await,
        }
    }

    fn forwarding_rule(&self) -> Forwardable {
        Forwardable {
            service: self.service,
            method: self.rule.method,
            is_repeatable: self.is_repeatable(),
        }
    }

    pub(super) fn receive_max(&self) -> usize {
        match self.requests {
            Requests::Any => wire::RECEIVE_MAX,
            Requests::Small => SMALL_RECEIVE_MAX,
            Requests::Large | Requests::Reports => wire::REPORT_RECEIVE_MAX,
        }
    }

    /// The priority with which a large request waits for memory.
    pub(super) fn priority(&self) -> Priority {
        if self.requests == Requests::Reports { Priority::Awaited } else { Priority::New }
    }

    /// Whether it changes nothing and needs no worker, so that it may be called again if there was no memory for its
    /// answer.
    pub(super) fn is_repeatable(&self) -> bool {
        self.only_reads() && !self.asks_worker
    }

    fn only_reads(&self) -> bool {
        matches!(self.rule.access, Access::Read | Access::ReadOrWork)
    }
}

/// The error for the caller of a handler that panicked.
pub(super) fn panicked() -> WireError {
    WireError::internal("a handler panicked")
}

/// Callers take turns at changes, so that a flood does not delay the admin who revokes its key. Calls with equal values share
/// their turns. All keys of a namespace have one `source`, so a tenant cannot get more turns with more keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Changer {
    namespace: Option<Uuid>,
    administers: bool,
    source: String,
}

impl Changer {
    fn of(metadata: &Metadata, rule: Rule, entry: Option<&Entry>) -> Self {
        Self {
            namespace: entry.map(|entry| entry.namespace.id),
            administers: rule.access == Access::Admin,
            source: source_of(&metadata.principal.name),
        }
    }
}

/// Answers a call even if its caller disconnects. The turns limit how many changes callers can leave behind in this way.
async fn to_end(
    turn: Permit<Changer>,
    answering: BoxFuture<'static, Result<Bytes, WireError>>,
) -> Result<Bytes, WireError> {
    let context = CallContext::current();
    let change = tokio::spawn(async move {
        let result = context.scope(answering).await;
        drop(turn);
        result
    });
    change.await.unwrap_or_else(|_| Err(panicked()))
}

/// A decoded task token.
pub(super) trait Token: Sized + Send + 'static {
    /// Decodes a token. Also returns the id of its namespace.
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection>;
    /// Some tokens only have a meaning for the server that waits for the answer. They have no subject here.
    fn about(&self) -> About<'_> {
        About::Nothing
    }
    /// That server, if it is a node of a cluster.
    fn node(&self) -> Option<Uuid> {
        None
    }
}

impl Token for WorkflowTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::workflow_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn about(&self) -> About<'_> {
        About::Execution(Kind::Workflow, &self.workflow_id)
    }
}

impl Token for ActivityTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::activity_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn about(&self) -> About<'_> {
        let kind = u8::try_from(self.kind).ok().and_then(Kind::of);
        About::Execution(kind.unwrap_or(Kind::Workflow), &self.id)
    }
}

impl Token for QueryTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::query_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn node(&self) -> Option<Uuid> {
        Uuid::from_slice(&self.node).ok()
    }
}

impl Token for NexusTaskToken {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        token::nexus_task(bytes).map(|token| with_id(token, |token| &token.namespace_id))
    }

    fn node(&self) -> Option<Uuid> {
        Uuid::from_slice(&self.node).ok()
    }
}

fn with_id<T>(token: T, id: fn(&T) -> &Bytes) -> (T, Uuid) {
    let id = token::id(id(&token));
    (token, id)
}

/// A task that a worker got from a poll for workflow tasks.
pub(super) enum HeldTask {
    Workflow(WorkflowTaskToken),
    Query(QueryTaskToken),
}

impl Token for HeldTask {
    fn read(bytes: &Bytes) -> Result<(Self, Uuid), Rejection> {
        match QueryTaskToken::read(bytes) {
            Ok((token, id)) => Ok((Self::Query(token), id)),
            Err(_) => WorkflowTaskToken::read(bytes).map(|(token, id)| (Self::Workflow(token), id)),
        }
    }

    fn about(&self) -> About<'_> {
        match self {
            Self::Workflow(token) => token.about(),
            Self::Query(token) => token.about(),
        }
    }

    fn node(&self) -> Option<Uuid> {
        match self {
            Self::Workflow(_) => None,
            Self::Query(token) => token.node(),
        }
    }
}
