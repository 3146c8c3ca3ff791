//! A socket with time limits: it fails if the client does not send or receive what it should.

use std::io::{self, ErrorKind, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use super::frames::Frames;
use super::socket::Socket;
use super::{Connection, Held, Port};

/// The head of an HTTP/1 request must arrive within this time, and so must the first byte of a gRPC connection.
const HEAD_TIME: Duration = Duration::from_secs(10);
/// The most bytes of one read on an HTTP/1 connection. Hyper doubles its buffer whenever a read fills it, and keeps it while the
/// connection is open. No limit counts that memory, so the buffer must stop at 16 KiB.
const HTTP_READ_MAX: usize = 15 << 10;
/// How long an HTTP/1 connection may be idle between two requests. Clients that reuse connections close idle ones
/// earlier, mostly after 90 s.
const REST_TIME: Duration = Duration::from_secs(180);
/// A client that receives nothing for this long, though an answer waits, is gone or malicious.
const STALL_TIME: Duration = Duration::from_secs(30);

/// The incomplete head of a request counts only if it has more bytes than this.
const HEAD_UNCOUNTED: usize = 16 << 10;

/// These tell HTTP/1 from HTTP/2.
const FIRST_BYTES: usize = 3;

pub struct Stream {
    socket: Socket,
    peer: SocketAddr,
    connection: Arc<Connection>,
    frames: Frames,
    /// What [`Self::first_bytes`] has taken from the socket.
    unread: Vec<u8>,
    expected: Expected,
    /// Calls that had begun when a request was last expected.
    begun: u64,
    /// Bytes of a request's head, as long as it is not complete.
    head: usize,
    /// Counts the bytes of `head` if they are many. No other part of the server sees them yet.
    held: Option<Held>,
    /// Ends when the expected data must have arrived.
    deadline: Pin<Box<Sleep>>,
    /// Runs while the client receives nothing.
    stalled: Option<Pin<Box<Sleep>>>,
}

/// What the client should send next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    /// The rest of a request's head.
    Head,
    /// Nothing, until it has another request.
    Request,
    /// Data with other time limits: the body of a request, or anything of HTTP/2, which regularly checks that the
    /// client still answers.
    Other,
}

impl Stream {
    pub(super) fn new(socket: Socket, peer: SocketAddr, connection: Arc<Connection>) -> Self {
        Self {
            socket,
            peer,
            connection,
            frames: Frames::new(),
            unread: Vec::new(),
            expected: Expected::Head,
            begun: 0,
            head: 0,
            held: None,
            deadline: Box::pin(sleep(HEAD_TIME)),
            stalled: None,
        }
    }

    pub fn peer(&self) -> SocketAddr {
        self.peer
    }

    pub fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    /// Waits for the first bytes, which later reads still get. There are fewer if the connection has ended.
    pub async fn first_bytes(&mut self) -> &[u8] {
        let mut first = Vec::with_capacity(FIRST_BYTES);
        // The protocol meets the same error when it reads.
        let _ = (&mut *self).take(FIRST_BYTES as u64).read_to_end(&mut first).await;
        self.unread = first;
        &self.unread
    }

    fn heard(&mut self, bytes: &[u8]) {
        self.connection.moved(bytes.len());
        match self.connection.port {
            Port::Grpc => {
                self.expected = Expected::Other;
                let resets = self.frames.resets(bytes);
                if resets > 0 {
                    self.connection.reset(resets);
                }
                if self.frames.goes_away {
                    self.connection.client().goes_away();
                }
                self.count_head(self.frames.headers);
            }
            Port::Http => {
                if self.expected == Expected::Request {
                    self.expect(Expected::Head, HEAD_TIME);
                }
                if self.expected == Expected::Head {
                    self.count_head(self.head + bytes.len());
                }
            }
        }
    }

    fn count_head(&mut self, bytes: usize) {
        if bytes != self.head {
            self.head = bytes;
            let many = bytes > HEAD_UNCOUNTED;
            self.held = many.then(|| self.connection.hold(None, bytes));
        }
    }

    fn expect(&mut self, expected: Expected, time: Duration) {
        self.expected = expected;
        self.deadline.as_mut().reset(Instant::now() + time);
    }

    /// Called while the client sends nothing. Fails if the client should have sent something by now.
    fn poll_silence(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.connection.port == Port::Http {
            let (begun, busy) = self.connection.progress();
            if busy {
                self.expected = Expected::Other;
                self.count_head(0);
            } else if begun > self.begun || self.expected == Expected::Other {
                self.begun = begun;
                self.count_head(0);
                self.expect(Expected::Request, REST_TIME);
            }
        }
        if self.expected == Expected::Other {
            return Poll::Pending;
        }
        ready!(self.deadline.as_mut().poll(context));
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }

    /// The outcome of a write. Fails if the client has received nothing for too long.
    fn written(
        &mut self,
        written: Poll<io::Result<usize>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(outcome) = &written {
            self.connection.moved(outcome.as_ref().copied().unwrap_or_default());
            self.stalled = None;
            if self.expected == Expected::Request {
                // The client still receives its last answer.
                self.expect(Expected::Request, REST_TIME);
            }
            return written;
        }
        self.poll_stall(context)
    }

    /// Called while the client receives nothing. Fails if that has lasted too long.
    fn poll_stall<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        let stalled = &mut self.stalled;
        let stalled = stalled.get_or_insert_with(|| Box::pin(sleep(STALL_TIME)));
        ready!(stalled.as_mut().poll(context));
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }

    fn poll_read_limited(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.connection().port == Port::Grpc || buffer.remaining() <= HTTP_READ_MAX {
            return self.socket.io().poll_read(context, buffer);
        }
        let mut part = ReadBuf::new(buffer.initialize_unfilled_to(HTTP_READ_MAX));
        ready!(self.socket.io().poll_read(context, &mut part))?;
        let read = part.filled().len();
        buffer.advance(read);
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.unread.is_empty() {
            let count = self.unread.len().min(buffer.remaining());
            buffer.put_slice(self.unread.drain(..count).as_slice());
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        match self.poll_read_limited(context, buffer) {
            Poll::Ready(read) => {
                self.heard(&buffer.filled()[before..]);
                Poll::Ready(read)
            }
            Poll::Pending => self.poll_silence(context),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = self.socket.io().poll_write(context, bytes);
        self.written(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = self.socket.io().poll_write_vectored(context, slices);
        self.written(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // TLS takes bytes into a buffer of its own, so the end of an answer waits here.
        let flushed = self.socket.io().poll_flush(context);
        if flushed.is_ready() { flushed } else { self.poll_stall(context) }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = self.socket.io().poll_shutdown(context);
        if closed.is_ready() { closed } else { self.poll_stall(context) }
    }
}
