//! What travels with a call from the frontend to the commit that it causes.
//!
//! The frontend runs a handler in the scope of a context. The shards' handle and the registry read it from there, so
//! handlers need no code for it. A task that a handler spawns has no context.

use std::sync::Arc;

use crate::audit::PendingEntry;
use crate::traces::CallTrace;

tokio::task_local! {
    static CURRENT: CallContext;
}

/// The default is the context of work that no caller has asked for. Cheap to clone.
#[derive(Clone, Default)]
pub struct CallContext {
    /// The first write that the call causes takes it.
    pub audit: Option<Arc<PendingEntry>>,
    /// Set if the call is traced.
    pub trace: Option<Arc<CallTrace>>,
    /// When a traced call was sent to its shard, as a value of [`crate::traces::now`].
    pub sent: u64,
}

impl CallContext {
    /// The context of the call that this task works for.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Makes this the current context while `work` runs.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }
}
