//! Reads the rows of queue sets and event buses from the store.

use engine::owned_rows::RowQuery;
use futures_util::future::try_join_all;
use ring::digest::{SHA256, digest};
use store::{ExecutionKey, FoundRows, Store, StoreFuture};
use uuid::Uuid;

/// The run id follows from the names, so a read does not need the owner. It never changes: stored keys have it. The id of a
/// set begins with a brace, so it is never that of the bus.
pub(super) fn run_of_owner(namespace: Uuid, id: &str) -> Uuid {
    let digest = digest(&SHA256, &[namespace.as_bytes(), id.as_bytes()].concat());
    uuid::Builder::from_custom_bytes(std::array::from_fn(|index| digest.as_ref()[index]))
        .into_uuid()
}

/// The results are in the order of the queries.
pub(super) fn read_rows(
    store: &dyn Store,
    key: &ExecutionKey,
    queries: Vec<RowQuery>,
) -> StoreFuture<Vec<FoundRows>> {
    let read = |RowQuery { ranges, reverse, skip, count_max, bytes_max }| {
        store.owned_rows(key, store::RowQuery { ranges, reverse, skip, count_max, bytes_max })
    };
    Box::pin(try_join_all(queries.into_iter().map(read)))
}
