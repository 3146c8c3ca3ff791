//! Runs statements side by side, with a limit.

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};

use crate::error::Result;

/// How many statements one task has in flight.
pub(crate) const STATEMENTS: usize = 16;

/// The results in their order. The first error cancels the rest.
pub(crate) fn concurrently<'a, T, F, I>(limit: usize, futures: I) -> BoxFuture<'a, Result<Vec<T>>>
where
    T: Send + 'a,
    F: Future<Output = Result<T>> + Send + 'a,
    I: IntoIterator<Item = F>,
{
    let numbered = |(index, future): (usize, F)| future.map_ok(move |result| (index, result));
    let futures = Vec::from_iter(futures.into_iter().enumerate().map(numbered));
    // With `buffered`, the hits of the cache behind a miss would take up the limit.
    let results = stream::iter(futures).buffer_unordered(limit).try_collect();
    Box::pin(results.map_ok(in_order))
}

/// The numbers count from 0, without a gap.
fn in_order<T>(numbered: Vec<(usize, T)>) -> Vec<T> {
    let mut places = Vec::from_iter(numbered.iter().map(|_| None));
    numbered.into_iter().for_each(|(index, result)| places[index] = Some(result));
    places.into_iter().flatten().collect()
}
