//! Carries out the lookups of the engine in the rows of a queue set or of the bus.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Kind;
use engine::owned_rows::{FoundRows, RowQuery};

use super::CallError;
use super::owned_rows::{read_rows, run_of_owner};
use super::shards::{Shards, target};

impl Shards {
    /// Reads the rows that `look` asks for until it has its answer, on any node.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn look_up<T>(
        &self,
        namespace: &Arc<Namespace>,
        (kind, id): (Kind, &str),
        look: impl Fn(&[FoundRows]) -> Result<T, RowQuery>,
    ) -> Result<T, CallError> {
        let run_id = run_of_owner(namespace.id, id);
        let (key, mut found) =
            (target(namespace, kind, id.into(), Some(run_id)).key(run_id), Vec::new());
        loop {
            match look(&found) {
                Ok(answer) => return Ok(answer),
                Err(query) => found.extend(read_rows(self.store(), &key, vec![query]).await?),
            }
        }
    }
}
