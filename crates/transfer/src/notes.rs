//! The notes by which imports and servers know of each other.

use store::{Store, StoreError};

/// From its first write to its last, an import keeps this note. Its value is [`OF_EXPORT`] or [`OF_TEMPORAL`].
pub(crate) const UNFINISHED: &str = "import/unfinished";
pub(crate) const OF_EXPORT: &str = "export";
pub(crate) const OF_TEMPORAL: &str = "temporal";

/// An import from Temporal also keeps a note with this prefix and the name of each namespace that it has not finished.
pub(crate) const UNFINISHED_NAMESPACE: &str = "import/unfinished/";

/// An id that imports from Temporal share until a server starts. They may replace what they have written under it.
pub(crate) const UNSERVED: &str = "import/unserved";

/// Called before a server writes to a store. Returns why it must not, and closes the store then.
///
/// # Errors
/// The store cannot be read or written.
pub async fn admit_server(store: &dyn Store) -> Result<Result<(), &'static str>, StoreError> {
    if store.meta_get(UNFINISHED).await?.is_some() {
        // A node that does not leave its cluster would hold up the next import.
        store.close().await?;
        return Ok(Err(
            "the store has an import that has not finished; wait for `steadfast import`, or run it again",
        ));
    }
    if store.meta_get(UNSERVED).await?.is_some() {
        store.meta_put(vec![(UNSERVED.to_owned(), None)]).await?;
    }
    Ok(Ok(()))
}
