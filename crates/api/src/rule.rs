//! What a call needs. [`super::table`] has the rules of the API's methods, and this file those of all other calls.

use proto::Request;
use telemetry::audit::action;

/// What a call needs.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    pub method: &'static str,
    pub scope: Scope,
    pub access: Access,
}

impl Rule {
    const fn new(method: &'static str, scope: Scope, access: Access) -> Self {
        Self { method, scope, access }
    }

    pub(crate) fn is_poll_for_tasks(self) -> bool {
        self.access == Access::Worker && self.method.starts_with("Poll")
    }

    /// For a handler that decides by itself whether its call needs an admin.
    pub const fn admin<R: Request>() -> Self {
        Self::new(R::METHOD, Scope::Cluster, Access::Admin)
    }
}

/// The rules by which services outside the API are admitted.
pub(crate) const HEALTH: Rule = Rule::new("Health", Scope::Public, Access::Read);
pub(crate) const REFLECTION: Rule = Rule::new(action::REFLECTION, Scope::Caller, Access::Read);
pub(crate) const MULTIPLEX: Rule = Rule::new(action::MULTIPLEX, Scope::Caller, Access::Read);
pub(crate) const TEST_SERVICE: Rule =
    Rule::new(action::TEST_SERVICE, Scope::Cluster, Access::Admin);
pub const DISPATCH_NEXUS_TASK: Rule =
    Rule::new(action::DISPATCH_NEXUS_TASK, Scope::Namespace, Access::Write);
pub const COMPLETE_NEXUS_OPERATION: Rule =
    Rule::new(action::COMPLETE_NEXUS_OPERATION, Scope::Namespace, Access::Write);
pub const METRICS: Rule = Rule::new(action::METRICS, Scope::Cluster, Access::Read);
pub(crate) const ATTEND_AS_WORKER: Rule =
    Rule::new(action::ATTEND_AS_WORKER, Scope::Namespace, Access::Worker);
pub(crate) const USE_FAKE_CLOCK: Rule =
    Rule::new(action::USE_FAKE_CLOCK, Scope::Namespace, Access::Write);
/// The socket of a worker that has registered its apps.
pub const CONNECT: Rule = Rule::new(action::CONNECT, Scope::Namespace, Access::Write);
pub(crate) const ATTACH_CALLBACK: Rule =
    Rule::new(action::ATTACH_CALLBACK, Scope::Namespace, Access::Write);
/// The rule for parts of a request that take effect in another namespace, such as the start of a child workflow.
pub(crate) const ELSEWHERE: Rule = Rule::new(action::ELSEWHERE, Scope::Namespace, Access::Write);

/// Where a call takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Nowhere: it returns what every client may know.
    Public,
    /// Every known caller may call it. Its handler decides what this caller gets.
    Caller,
    /// In all namespaces, or in what they share.
    Cluster,
    /// In the namespace that it names. If it names none, it needs its role in all namespaces.
    Namespace,
    /// As `Namespace`, but the namespace must not be deprecated. Temporal's server demands this for some of the calls
    /// that open executions.
    Registered,
    /// In the namespace that it names, which need not exist.
    Name,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Read,
    /// Read what a worker needs for its tasks. Both roles may do this.
    ReadOrWork,
    /// Start, change and end executions.
    Write,
    /// Take tasks and report on them.
    Worker,
    /// Change settings that affect others.
    Admin,
}
