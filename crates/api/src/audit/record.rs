//! Makes the audit entries of calls, of refusals, and of events outside the API.

use std::any::Any;
use std::sync::Arc;

use access::changes::KEY;
use engine::Namespace;
use engine::execution::Kind;
use node::registry::namespaces::Entry;
use telemetry::audit::{AuditLog, Event, PendingEntry};
use telemetry::call_context::CallContext;

use super::describe::Describer;
use super::description::Description;
use crate::about::About;
use crate::call::{Caller, Metadata};
use crate::{Frontend, WireError};

impl Metadata {
    /// What the audit log says about this caller. The rest of the event is empty.
    pub fn audit_event(&self, action: &'static str) -> Event {
        let address = match &self.caller {
            Caller::Client(address, ..) => Some(address.ip()),
            Caller::Program | Caller::Batch { .. } => None,
        };
        let (principal, client) = ((*self.principal.name).into(), self.client_name.clone());
        Event { principal, action, address, client, ..Event::default() }
    }
}

impl About<'_> {
    /// Makes this the subject of an event.
    pub fn in_event(&self, mut event: Event, namespace: Option<&Namespace>) -> Event {
        if let Some(namespace) = namespace {
            event.namespace_id = namespace.id;
            event.namespace = (*namespace.name).into();
        }
        event.subject = match self {
            // Each start has this subject, and the formatter would take a fifth of the time for its entry.
            Self::Execution(Kind::Workflow, id) => ["Workflow ", id].concat(),
            Self::TaskQueue(name) => format!("TaskQueue {name}"),
            Self::Principal { .. } => format!("Principal {self}"),
            Self::Endpoint(name) => format!("NexusEndpoint {name}"),
            Self::NamespaceId("") => String::new(),
            _ => self.to_string(),
        };
        event
    }
}

impl Frontend {
    /// Records something that changes nothing in the store, such as a sign-in. The entry is durable when this returns.
    /// [`Metadata::audit_event`] begins an event.
    ///
    /// # Errors
    /// The store cannot write it.
    pub async fn audit_done(&self, event: Event) -> Result<(), WireError> {
        match &self.audit {
            Some(log) => Ok(log.record(event).await?),
            None => Ok(()),
        }
    }

    /// Records a refusal by access control, with the reason as its detail. Never waits, and a flood does no harm.
    /// `is_authenticated` says whether the server has checked the principal's name. If the event only has the name of its
    /// namespace, the namespace that has this name now gets the entry. A stranger's entry has no namespace and no subject.
    pub fn audit_refusal(&self, mut event: Event, is_authenticated: bool) {
        let Some(log) = &self.audit else { return };
        if is_authenticated {
            self.find_namespace(&mut event);
            let source = source_of(&event.principal);
            log.refused(event, Some(source));
        } else {
            // Otherwise anybody on the network could write into the log of a namespace.
            let Event { principal, action, detail, address, client, .. } = event;
            let event = Event { principal, action, detail, address, client, ..Event::default() };
            log.refused(event, None);
        }
    }

    /// The entry of an admitted call, unless the audit log is off or does not record the call.
    pub(crate) fn pending_entry(
        &self,
        describer: Option<Describer>,
        request: &dyn Any,
        metadata: &Metadata,
        namespace: Option<&Entry>,
        about: &About<'_>,
    ) -> Option<Arc<PendingEntry>> {
        let (log, describer) = (self.audit.as_ref()?, describer?);
        // The start of a batch operation has an entry, which says what all its steps do.
        if matches!(metadata.caller, Caller::Batch { .. }) {
            return None;
        }
        let namespace = namespace.map(|entry| &*entry.namespace);
        let mut event = about.in_event(metadata.audit_event(describer.method), namespace);
        let Description { subject, detail, further, namespace: named } =
            describer.describe(request, self);
        event.subject = subject.unwrap_or(event.subject);
        event.detail = detail.into();
        if let Some(named) = named.filter(|_| namespace.is_none()) {
            event.namespace = named.into();
            self.find_namespace(&mut event);
        }
        if event.subject.is_empty() || matches!(about, About::NamespaceId(_)) {
            event.subject = match &*event.namespace {
                "" => String::new(),
                name => format!("Namespace {name}"),
            };
        }
        Some(log.pending(event, further))
    }

    fn find_namespace(&self, event: &mut Event) {
        if event.namespace_id.is_nil()
            && let Some(entry) = self.namespaces.by_name(&event.namespace)
        {
            event.namespace_id = entry.namespace.id;
        }
    }

    /// Makes a change outside the table of the API. Its first write takes the entry of `event`.
    pub async fn audit_change<F: Future>(&self, event: Event, change: F) -> F::Output {
        let mut context = CallContext::current();
        context.audit = self.audit.as_ref().map(|log| log.pending(event, Vec::new()));
        context.scope(change).await
    }
}

/// Whose allowance a principal uses, for example for its refusals. The admin of a namespace can make many keys, so they share one.
pub(crate) fn source_of(principal: &str) -> String {
    match principal.rsplit_once('/') {
        Some((namespace, _)) if principal.starts_with(KEY) => format!("{namespace}/*"),
        _ => principal.to_owned(),
    }
}

/// Answers a call with its entry in the context. If the call took effect, the entry is durable before the answer.
pub(crate) async fn audited<T>(
    log: Arc<AuditLog>,
    entry: Arc<PendingEntry>,
    answering: impl Future<Output = Result<T, WireError>>,
) -> Result<T, WireError> {
    let mut context = CallContext::current();
    context.audit = Some(Arc::clone(&entry));
    let answer = context.scope(answering).await?;
    log.finish(&entry).await?;
    Ok(answer)
}
