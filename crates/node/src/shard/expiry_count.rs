//! How many runs a retention removes.

use std::time::Duration;

use store::{Column, Comparison, Filter, StoreError, Value};
use uuid::Uuid;

use super::expiry::KINDS;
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
        let value = Value::Int(self.clock().now().before(retention).0);
        let is_old = Filter::Compare { column: Column::CloseTime, op: Comparison::Le, value };
        let mut count = 0;
        for kind in KINDS {
            let division = kind.division().map(|division| Filter::Compare {
                column: Column::Division,
                op: Comparison::Eq,
                value: Value::Text(division.to_owned()),
            });
            let filter = Filter::all(division.into_iter().chain([is_old.clone()]).collect());
            let groups = self.store().count(namespace, &filter, &[]).await?;
            count += groups.iter().map(|(_, count)| count).sum::<u64>();
        }
        Ok(count)
    }
}
