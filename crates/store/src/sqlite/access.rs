//! How a call reaches the writer or a reader, and when a read waits for the redo log.

use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use bytes::Bytes;
use rusqlite::Connection;
use uuid::Uuid;

use super::point;
use super::queue::Request;
use super::reader::{Failure, Readers, ScanPool};
use super::redo::Unapplied;
use super::unreadable::Unreadable;
use crate::item::{Counters, Item, Reply, reply};
use crate::model::{ExecutionKey, FoundRows, RowQuery};
use crate::{StoreFuture, ready};

/// It does not keep the store open.
#[derive(Clone)]
pub(super) struct Access {
    pub(super) writer: Sender<Request>,
    pub(super) readers: Arc<Readers>,
    pub(super) unapplied: Arc<Unapplied>,
    pub(super) unreadable: Arc<Unreadable>,
    pub(super) counters: Arc<Counters>,
}

impl Access {
    /// Queues a request at once, and returns its result.
    pub(super) fn send<T: Send + 'static>(
        &self,
        request: impl FnOnce(Reply<T>) -> Request,
    ) -> StoreFuture<T> {
        let (reply, answer) = reply();
        // If the writer is gone, the request is dropped, and with it the reply.
        drop(self.writer.send(request(reply)));
        answer
    }

    /// As [`send`](Self::send), for an item that becomes part of a transaction.
    pub(super) fn queue<T: Send + 'static>(
        &self,
        item: impl FnOnce(Reply<T>) -> Item,
    ) -> StoreFuture<T> {
        self.counters.queue();
        self.send(|reply| Request::Write(item(reply)))
    }

    /// A short read, on the caller's thread.
    pub(super) fn point<T: Send + 'static>(
        &self,
        needs_redo: bool,
        read: impl Fn(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        if !needs_redo {
            return ready(self.readers.point(read));
        }
        self.after_redo(read, |readers, read| ready(readers.point(read)))
    }

    /// A read that may take long, on a thread of the pool.
    pub(super) fn scan<T: Send + 'static>(
        &self,
        needs_redo: bool,
        pool: ScanPool,
        read: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> StoreFuture<T> {
        if !needs_redo {
            return self.readers.scan(pool, read);
        }
        self.after_redo(read, move |readers, read| readers.scan(pool, read))
    }

    /// Has the writer apply the redo log, and then starts a read. If the writer cannot do that, it runs the read itself.
    fn after_redo<T, E, R>(
        &self,
        read: R,
        start: impl FnOnce(&Readers, R) -> StoreFuture<T> + Send + 'static,
    ) -> StoreFuture<T>
    where
        T: Send + 'static,
        E: Into<Failure>,
        R: Fn(&Connection) -> Result<T, E> + Send + 'static,
    {
        let applied = self.send(Request::Apply);
        let (readers, writer) = (Arc::clone(&self.readers), self.writer.clone());
        Box::pin(async move {
            if applied.await.is_ok() {
                return start(&readers, read).await;
            }
            let (job, answer) = readers.preview(move |conn| read(conn).map_err(Into::into));
            drop(writer.send(Request::Preview(job)));
            answer.await
        })
    }

    /// Answers a query from the `unchanged` beginnings of its ranges, if they have enough rows. A queue is read at its beginning
    /// and written at its end, so it rarely has to wait for the redo log.
    pub(super) fn rows_before_changes(
        &self,
        key: &ExecutionKey,
        query: &RowQuery,
        unchanged: Vec<Range<Bytes>>,
    ) -> Option<FoundRows> {
        if query.reverse || !query.is_short() {
            return None;
        }
        let part = RowQuery { ranges: unchanged, ..*query };
        let found = self.readers.point(|conn| point::owned_rows(conn, key, &part)).ok()?;
        let mut ranges = query.ranges.iter().zip(&part.ranges).zip(&found);
        ranges.all(|((wanted, read), rows)| wanted == read || query.is_cut(rows)).then_some(found)
    }

    /// A scan of a namespace, which any commit may change.
    pub(super) fn scan_namespace<T: Send + 'static>(
        &self,
        namespace: Uuid,
        read: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> StoreFuture<T> {
        self.scan(self.unapplied.has_any(), ScanPool::Lists(namespace), read)
    }
}
