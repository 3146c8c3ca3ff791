//! Calls to the executions that own rows, [job queues](jobs) and [event buses](event_bus), and lookups in their rows.

mod event_bus;
mod jobs;

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Kind;
use engine::owned_rows::{FoundRows, RowQuery};

use super::{Shards, target};
use crate::shard::CallError;
use crate::shard::row_reads::{read_rows, run_of_owner};

impl Shards {
    /// Reads the rows that `read` asks for until it has its answer, on any node.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn look_up<T>(
        &self,
        namespace: &Arc<Namespace>,
        (kind, id): (Kind, &str),
        read: impl Fn(&[FoundRows]) -> Result<T, RowQuery>,
    ) -> Result<T, CallError> {
        let run_id = run_of_owner(namespace.id, id);
        let (key, mut found) =
            (target(namespace, kind, id.into(), Some(run_id)).key(run_id), Vec::new());
        loop {
            match read(&found) {
                Ok(answer) => return Ok(answer),
                Err(query) => found.extend(read_rows(self.store(), &key, vec![query]).await?),
            }
        }
    }
}
