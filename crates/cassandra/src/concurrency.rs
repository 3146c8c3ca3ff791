//! Runs statements side by side, with a limit.

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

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
    Box::pin(stream::iter(Vec::from_iter(futures)).buffered(limit).try_collect())
}
