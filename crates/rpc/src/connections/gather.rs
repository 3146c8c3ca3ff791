//! Gathers the small writes of an HTTP/2 connection into one.
//!
//! The HTTP/2 library flushes after each message of more than 256 bytes, so the trailers of an answer and each further answer would
//! get a packet of their own. Each packet costs a system call on both sides, and may wake the client.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use base::sync::{Mutex, lock};
use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The most bytes that wait. It is the size of a TLS record.
const GATHERED_MAX: usize = 16 << 10;

/// A stream that does not flush by itself. Its clones are the same stream.
///
/// The task of the connection must call [`poll_send`](Self::poll_send) each time before it sleeps.
pub struct Gathering<S>(Arc<Mutex<Buffered<S>>>);

struct Buffered<S> {
    stream: S,
    waiting: BytesMut,
}

impl<S> Clone for Gathering<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: AsyncWrite + Unpin> Gathering<S> {
    pub fn new(stream: S) -> Self {
        Self(Arc::new(Mutex::new(Buffered { stream, waiting: BytesMut::new() })))
    }

    /// Writes and flushes all that waits.
    pub fn poll_send(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut buffered = lock(&self.0);
        ready!(buffered.poll_write_waiting(context))?;
        Pin::new(&mut buffered.stream).poll_flush(context)
    }
}

impl<S: AsyncWrite + Unpin> Buffered<S> {
    fn poll_write_waiting(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.waiting.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.waiting))? {
                0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                written => self.waiting.advance(written),
            }
        }
        // An idle connection keeps no buffer.
        self.waiting = BytesMut::new();
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Gathering<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.0).stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Gathering<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut buffered = lock(&self.0);
        let length = slices.iter().map(|slice| slice.len()).sum();
        if buffered.waiting.len() + length > GATHERED_MAX {
            ready!(buffered.poll_write_waiting(context))?;
        }
        if length > GATHERED_MAX {
            return Pin::new(&mut buffered.stream).poll_write_vectored(context, slices);
        }
        // With room for the trailers.
        buffered.waiting.reserve(length + 64);
        slices.iter().for_each(|slice| buffered.waiting.extend_from_slice(slice));
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut lock(&self.0).stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures_util::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn small_writes_wait_until_they_are_sent_together() {
        let (server, mut client) = duplex(1 << 20);
        let mut server = Gathering::new(server);
        for part in ["message", "trailers"] {
            server.write_all(part.as_bytes()).await.unwrap();
            server.flush().await.unwrap();
        }
        let mut received = Vec::new();
        assert!(client.read_buf(&mut received).now_or_never().is_none());
        poll_fn(|context| server.poll_send(context)).await.unwrap();
        client.read_buf(&mut received).await.unwrap();
        assert_eq!(received, b"messagetrailers");
    }

    #[tokio::test]
    async fn a_slow_client_gets_all_bytes_in_their_order() {
        let (server, mut client) = duplex(100);
        let sizes = [1, GATHERED_MAX, 300, GATHERED_MAX + 1, 5, 3 * GATHERED_MAX, 7];
        let parts: Vec<_> = (1..).zip(sizes).map(|(byte, size)| vec![byte; size]).collect();
        let send = async {
            let mut server = Gathering::new(server);
            for part in &parts {
                server.write_all(part).await.unwrap();
                assert!(lock(&server.0).waiting.len() <= GATHERED_MAX);
            }
            server.shutdown().await.unwrap();
        };
        let mut received = Vec::new();
        tokio::join!(send, client.read_to_end(&mut received)).1.unwrap();
        assert_eq!(received, parts.concat());
    }
}
