//! Reads the rows of queue sets from the store.

use engine::jobs::RowQuery;
use futures_util::future::try_join_all;
use store::{ExecutionKey, FoundRows, Store, StoreFuture};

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
