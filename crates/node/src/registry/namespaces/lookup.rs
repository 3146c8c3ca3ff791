//! Namespaces by their ids.

use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use store::StoreError;
use tokio::sync::Notify;
use uuid::Uuid;

/// Finds namespaces for deadlines, loads and messages between executions, which have only an id.
pub trait NamespaceById: Send + Sync {
    /// A known namespace never becomes unknown.
    fn namespace_by_id(&self, id: Uuid) -> NamespaceLookup;

    /// Whether its failed runs stay for [`FAILURE_RETENTION`](super::FAILURE_RETENTION).
    fn keeps_failures(&self, id: Uuid) -> bool;

    /// All that are [known](NamespaceLookup::Known), except those whose runs all stay because their archival has just ended.
    fn expiring(&self) -> Vec<Arc<Namespace>>;

    /// Puts an earlier, longer retention back in force for a grace period. `None` if the present one has had its grace period.
    fn grant_grace(
        &self,
        id: Uuid,
        earlier: Duration,
        now: Timestamp,
    ) -> Option<BoxFuture<'_, Result<(), StoreError>>>;

    /// Tells one task when a namespace has changed.
    fn changes(&self) -> &Notify;

    /// Reads all changes that other servers have made before this call.
    fn refresh(&self) -> BoxFuture<'_, Result<(), StoreError>>;
}

#[derive(Debug, Clone)]
pub enum NamespaceLookup {
    Known(Arc<Namespace>),
    /// It is deleted. The server deletes its executions, each as soon as it has told others that it has ended.
    Deleted(Arc<Namespace>),
    /// The server has not heard of it, or cannot read it. The shard must keep its work and look again later.
    Unknown,
}

impl NamespaceLookup {
    pub fn known(self) -> Option<Arc<Namespace>> {
        match self {
            Self::Known(namespace) => Some(namespace),
            Self::Deleted(_) | Self::Unknown => None,
        }
    }
}
