//! How many runs a retention removes.

use std::time::Duration;

use store::StoreError;
use uuid::Uuid;

use super::expiry::count_closed;
use super::shards::Shards;

impl Shards {
    /// How many closed runs of all kinds are older than this retention, in the whole cluster.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn count_expired(
        &self,
        namespace: Uuid,
        retention: Duration,
    ) -> Result<u64, StoreError> {
        let until = self.clock().now().before(retention);
        count_closed(self.store(), namespace, until).await
    }
}
