//! Compares the roles of a caller with what its call needs (docs/operate/access-control.md#roles). All refusals are made here.

use std::convert::Infallible;
use std::sync::Arc;

use access::{Principal, Role, Target, Unknown, role_name};
use clock::wall_time;
use engine::Namespace;
use engine::execution::{Kind, Reset};
use engine::values::rejection::Rejection;
use engine::workflows::nexus::callback::{CallbackToken, SYSTEM_URL, TOKEN_HEADER};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use node::outbound::callback_tokens::TokenHolder;
use node::outbound::nexus::endpoints::{self, Endpoint};
use node::registry::namespaces::Entry;
use proto::Request as _;
use proto::temporal::api::common::v1::Callback;
use proto::temporal::api::common::v1::callback::Variant;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;
use rpc::connections::{ClientConnection, MayPoll};
use rpc::error::WireError;
use telemetry::audit::{Event, action};
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::Frontend;
use super::about::About;
use super::call::{Caller, Metadata};
use super::rule::{ATTACH_CALLBACK, Access, Rule, Scope};

const NEEDS: &str = " needs ";

impl Access {
    /// The least role that allows it.
    fn role(self) -> Role {
        match self {
            Self::Read | Self::ReadOrWork => Role::Read,
            Self::Worker => Role::Worker,
            Self::Write => Role::Write,
            Self::Admin => Role::Admin,
        }
    }

    /// Whether a caller has a role that gives this access.
    pub(crate) fn is_given(self, to: &Principal, target: Target<'_>) -> bool {
        to.has(self.role(), target) || (self == Self::ReadOrWork && to.has(Role::Worker, target))
    }
}

/// Why a rule refuses a caller. The text must be the same whether a namespace exists or not, unless the caller has a role
/// in it.
fn refusal(principal: &Principal, rule: Rule, target: Target<'_>) -> Option<String> {
    match (rule.scope, principal.unknown) {
        (Scope::Public, _) | (Scope::Caller, None) => return None,
        (_, Some(why)) => return Some(why.to_string()),
        _ if rule.access.is_given(principal, target) => return None,
        _ => {}
    }
    let mut roles: Vec<_> = principal.roles(target).map(role_name).collect();
    roles.sort_unstable();
    roles.dedup();
    let has = match (target, roles.join(" and ")) {
        (Target::Server, none) if none.is_empty() => "no role for the whole server (*)".to_owned(),
        (_, none) if none.is_empty() => "no role in this namespace".to_owned(),
        (_, roles) => format!("the role {roles} in {}", target.name()),
    };
    let needs = match rule.access {
        Access::ReadOrWork => "read or worker",
        access => role_name(access.role()),
    };
    Some(format!("{} has {has}; {}{NEEDS}{needs}", principal.name, rule.method))
}

/// Whether an SDK makes the call on a worker's connection. Its activity may then fail with the text of a refusal, which is all that
/// people see of it.
fn is_from_worker_process(metadata: &Metadata) -> bool {
    let has_polled = metadata.caller.connection().is_some_and(ClientConnection::has_polled);
    has_polled && !metadata.client_name.is_empty()
}

fn target_of(entry: Option<&Entry>) -> Target<'_> {
    entry.map_or(Target::Server, |entry| Target::Namespace(&entry.namespace))
}

/// Whether the reason of a refusal says that a known caller lacks a role.
pub fn is_about_role(reason: &str) -> bool {
    reason.contains(NEEDS)
}

impl Frontend {
    /// Reads what a request over the network says about itself, and finds out who sent it.
    pub async fn identify(&self, caller: Caller, headers: &HeaderMap, now: Instant) -> Metadata {
        let mut metadata = Metadata::read(caller, headers, now);
        metadata.trace_parent = self.trace_parent(headers);
        if let (true, Caller::Client(_, connection)) = (self.access.is_on(), &metadata.caller) {
            let checking =
                self.access.credential(headers.get(AUTHORIZATION), connection.certificate_name());
            // Boxed, so that calls without access control do not carry this future.
            metadata.credential = Box::pin(checking).await;
        }
        self.update_principal(&mut metadata);
        metadata
    }

    /// Looks up the caller's present roles. A call must do this after each wait before its admission, because they may have changed.
    pub fn update_principal(&self, metadata: &mut Metadata) {
        metadata.revision = self.access.revision();
        metadata.principal = self.access.principal(&metadata.credential);
    }

    /// # Errors
    /// PERMISSION_DENIED if the caller lacks what the rule needs at the target.
    pub fn authorize(
        &self,
        metadata: &Metadata,
        rule: Rule,
        target: Target<'_>,
        about: &About<'_>,
    ) -> Result<(), WireError> {
        match refusal(&metadata.principal, rule, target) {
            None => Ok(()),
            Some(reason) => Err(self.refuse(metadata, rule, target, about, reason)),
        }
    }

    /// Refuses an unknown caller before the server spends memory or time on its message.
    ///
    /// # Errors
    /// PERMISSION_DENIED, unless the method is public.
    pub fn refuse_unknown(&self, metadata: &Metadata, rule: Rule) -> Result<(), WireError> {
        match metadata.principal.unknown {
            Some(_) => self.authorize(metadata, rule, Target::Server, &About::Nothing),
            None => Ok(()),
        }
    }

    /// Whether a call that has waited since its admission may still take effect. `entry` is the namespace that admitted it.
    pub(crate) fn is_still_admitted(
        &self,
        metadata: &Metadata,
        rule: Rule,
        entry: Option<&Entry>,
    ) -> bool {
        if !self.access.is_on() {
            return true;
        }
        let session = self.sign_in.as_ref().zip(metadata.session.as_ref());
        let has_signed_out =
            session.is_some_and(|(sign_in, id)| !sign_in.sessions.is_live(id, wall_time()));
        let present = self.access.admitted_principal(&metadata.credential);
        // Some callers need no role here, such as a user who changes their own password.
        let may = |principal: &Principal| rule.access.is_given(principal, target_of(entry));
        !has_signed_out && present.unknown.is_none() && (may(&present) || !may(&metadata.principal))
    }

    /// The error for a call that is not [still admitted](Self::is_still_admitted).
    pub(crate) fn refuse_revoked(
        &self,
        metadata: &Metadata,
        rule: Rule,
        entry: Option<&Entry>,
        about: &About<'_>,
    ) -> WireError {
        let reason = "the caller has lost its credential, its session or its role during the call";
        self.refuse(metadata, rule, target_of(entry), about, reason.to_owned())
    }

    /// The error for a refused call.
    pub fn refuse(
        &self,
        metadata: &Metadata,
        rule: Rule,
        target: Target<'_>,
        about: &About<'_>,
        reason: String,
    ) -> WireError {
        if rule.is_poll_for_tasks()
            && let Some(connection) = metadata.caller.connection()
        {
            connection.poll_refused(self.node.clock.now().0);
        }
        let namespace = match target {
            Target::Namespace(namespace) => Some(namespace),
            Target::Server | Target::Name(_) => None,
        };
        let mut event = about.in_event(metadata.audit_event(rule.method), namespace);
        if let Target::Name(name) = target {
            event.namespace = name.into();
        }
        event.detail.clone_from(&reason);
        self.audit_refusal(event, metadata.principal.is_authenticated());
        match metadata.principal.unknown {
            // Workers stop for good after a minute of PERMISSION_DENIED, but they outlast any UNAVAILABLE.
            Some(Unknown::KeysUnread) => WireError::unavailable(reason),
            None if is_from_worker_process(metadata) => WireError::unauthorized_because(reason),
            _ => WireError::unauthorized(reason),
        }
    }

    fn may_poll(&self, metadata: &Metadata, namespace: &Arc<Namespace>) -> MayPoll {
        let (access, credential) = (Arc::clone(&self.access), metadata.credential.clone());
        let namespace = Arc::clone(namespace);
        Box::new(move || {
            Access::Worker.is_given(&access.principal(&credential), Target::Namespace(&namespace))
        })
    }

    /// Waits until the caller of an admitted call loses its role, or until its credential expires. Otherwise the caller could
    /// still get a task, through a poll that began before.
    ///
    /// The connection remembers the caller of a poll, so that it can judge a refused poll later.
    pub async fn until_revoked(
        &self,
        metadata: &Metadata,
        rule: Rule,
        namespace: &Arc<Namespace>,
    ) -> Result<Infallible, WireError> {
        if rule.is_poll_for_tasks()
            && let Some(connection) = metadata.caller.connection()
        {
            connection.poll_admitted(&metadata.principal.name, namespace.id, || {
                self.may_poll(metadata, namespace)
            });
        }
        Box::pin(self.check_after_each_change(metadata, rule, namespace)).await
    }

    async fn check_after_each_change(
        &self,
        metadata: &Metadata,
        rule: Rule,
        namespace: &Namespace,
    ) -> Result<Infallible, WireError> {
        let (mut seen, mut expires) = (metadata.revision, metadata.principal.expires);
        loop {
            let end = expires.and_then(|end| Instant::now().checked_add(end.since(wall_time())));
            let changed = self.access.revision_after(seen);
            // Most calls end earlier, and need no timer.
            seen = match end.filter(|end| metadata.deadline.is_none_or(|deadline| *end < deadline))
            {
                None => changed.await,
                Some(end) => {
                    timeout_at(end, changed).await.map_err(|_| WireError::credential_expired())?
                }
            };
            let principal = self.access.admitted_principal(&metadata.credential);
            let target = Target::Namespace(namespace);
            if let Some(reason) = refusal(&principal, rule, target) {
                // The audit log shows which revoked key was still in use.
                let name = Arc::clone(&metadata.principal.name);
                let principal =
                    principal.unknown.map_or(principal, |why| Principal::rejected(name, why));
                let metadata = Metadata { principal, ..metadata.clone() };
                return Err(self.refuse(&metadata, rule, target, &About::Nothing, reason));
            }
            expires = principal.expires;
        }
    }

    /// The Nexus endpoint with this name, if this caller may call it from this namespace.
    pub fn endpoint(
        &self,
        metadata: &Metadata,
        from: &Namespace,
        name: &str,
    ) -> Option<Arc<Endpoint>> {
        let endpoint = self.node.nexus.endpoints.named(name)?;
        self.may_call(&metadata.principal, from, &endpoint)?.then_some(endpoint)
    }

    /// As [`Self::endpoint`], for a caller that starts an operation. The audit log gets a refusal.
    pub(crate) fn admit_to_endpoint(
        &self,
        metadata: &Metadata,
        from: &Namespace,
        name: &str,
    ) -> Option<Arc<Endpoint>> {
        let endpoint = self.node.nexus.endpoints.named(name)?;
        if self.may_call(&metadata.principal, from, &endpoint)? {
            return Some(endpoint);
        }
        // The entry has no namespace, because the admins of `from` must not learn that the endpoint exists.
        let event = Event {
            subject: format!("NexusEndpoint {name}"),
            detail: format!("the namespace {} is not among its callers", from.name),
            ..metadata.audit_event(action::CALL_NEXUS_ENDPOINT)
        };
        self.audit_refusal(event, metadata.principal.is_authenticated());
        None
    }

    /// `None` if the namespace of its handlers is deleted.
    fn may_call(
        &self,
        principal: &Principal,
        from: &Namespace,
        endpoint: &Endpoint,
    ) -> Option<bool> {
        let handlers = match &endpoint.target {
            Some(endpoints::Target::Worker(worker)) => {
                Some(self.namespaces.by_id(worker.namespace()).filter(|it| !it.is_deleted())?)
            }
            Some(endpoints::Target::External(_)) | None => None,
        };
        let target =
            handlers.as_ref().map_or(Target::Server, |it| Target::Namespace(&it.namespace));
        Some(endpoint.is_open_to(from.id) || principal.has(Role::Write, target))
    }

    /// A reset repeats the Nexus operations whose answers it leaves out, so its caller must still be allowed to call them.
    ///
    /// # Errors
    /// PERMISSION_DENIED if it is not.
    pub(crate) fn authorize_reset(
        &self,
        metadata: &Metadata,
        namespace: &Namespace,
        workflow_id: &str,
        reset: &Reset,
    ) -> Result<(), Rejection> {
        if !self.access.is_on() {
            return Ok(());
        }
        // A batch operation does not keep the roles of its caller.
        let is_batch = matches!(metadata.caller, Caller::Batch { .. });
        let principal = if is_batch { &Principal::anonymous() } else { &metadata.principal };
        let ids = reset.called_endpoints()?;
        let mut endpoints = ids.iter().filter_map(|id| self.node.nexus.endpoints.get(id));
        if endpoints.all(|it| self.may_call(principal, namespace, &it) != Some(false)) {
            return Ok(());
        }
        let reason = "The new run would repeat a Nexus operation whose endpoint this namespace may not call. Reset to a point before that operation.";
        let about = About::Execution(Kind::Workflow, workflow_id);
        let event = metadata.audit_event(ResetWorkflowExecutionRequest::METHOD);
        let event = Event { detail: reason.to_owned(), ..about.in_event(event, Some(namespace)) };
        self.audit_refusal(event, metadata.principal.is_authenticated());
        Err(Rejection::PermissionDenied(reason.to_owned()))
    }

    /// Whether this server gave the token of a Nexus callback to this caller.
    pub fn holds_callback_token(&self, metadata: &Metadata, token: &str) -> bool {
        match self.access.callback_tokens().and_then(|tokens| tokens.holder(token)) {
            None => false,
            Some(TokenHolder::External) => true,
            Some(TokenHolder::Namespace(id)) => self.namespaces.by_id(id).is_some_and(|handlers| {
                metadata.principal.has(Role::Worker, Target::Namespace(&handlers.namespace))
            }),
        }
    }

    /// Checks the completion callbacks of a request. One that leads to another namespace needs a token that this server gave
    /// to the caller.
    ///
    /// # Errors
    /// PERMISSION_DENIED for a forged token.
    pub(crate) fn authorize_callbacks(
        &self,
        metadata: &Metadata,
        namespace: &Namespace,
        callbacks: &[Callback],
    ) -> Result<(), WireError> {
        if !self.access.is_on() {
            return Ok(());
        }
        let is_own = |token: &str| {
            let token = CallbackToken::decode_header(token);
            token.is_none_or(|token| Uuid::parse_str(&token.namespace_id) == Ok(namespace.id))
        };
        let is_forged = |callback: &Callback| match &callback.variant {
            Some(Variant::Nexus(nexus)) if nexus.url == SYSTEM_URL => {
                nexus.header.iter().any(|(name, token)| {
                    name.to_lowercase() == TOKEN_HEADER
                        && !is_own(token)
                        && !self.holds_callback_token(metadata, token)
                })
            }
            _ => false,
        };
        if !callbacks.iter().any(is_forged) {
            return Ok(());
        }
        let reason = "this server did not give the callback's token to this caller".to_owned();
        let target = Target::Namespace(namespace);
        Err(self.refuse(metadata, ATTACH_CALLBACK, target, &About::Nothing, reason))
    }
}
