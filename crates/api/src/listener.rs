//! The gRPC port: HTTP/2, with limits that suit workers.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::Request;
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use rpc::connections::{
    CallExecutor, Connections, Gathering, Listener, Port, STOP_GRACE, STREAM_WINDOW_MAX, Stream,
    WAITING_MAX, accept, stream_window, with_calls,
};
use tokio::sync::{Semaphore, watch};

use super::multiplex::{self, Multiplexer};
use super::{Caller, Frontend, wrong_port};

/// A worker needs a stream for every poll, so one connection may have thousands of them.
const STREAMS_MAX: u32 = 100_000;
/// How much a connection may send for all messages together. Requests of both priorities that wait for memory keep what
/// they have sent, and those that have memory must be able to send the rest.
const CONNECTION_WINDOW: u32 = 2 * WAITING_MAX * STREAM_WINDOW_MAX + (8 << 20);
/// The size limit of a request's headers in bytes, with 32 more for each header: many small headers cost more than a
/// long one. A token that lists many groups has about 100 KB.
pub(super) const HEADERS_MAX: u32 = 512 << 10;

/// Serves until `stopping` is true, and then closes all connections gracefully.
///
/// The future is boxed so that the HTTP/2 server is compiled here, and not in each crate that awaits it.
pub fn serve(
    listener: Listener,
    frontend: Arc<Frontend>,
    connections: Arc<Connections>,
    stopping: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(serve_with(listener, frontend, connections, stopping, connection))
}

/// Gives each connection to `handle`, with a copy of `shared`.
pub(super) async fn serve_with<T, F>(
    listener: Listener,
    shared: T,
    connections: Arc<Connections>,
    stopping: watch::Receiver<bool>,
    handle: fn(Stream, CallExecutor, T, watch::Receiver<bool>) -> F,
) where
    T: Clone + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let until = stopping.clone();
    accept(listener, Port::Grpc, connections, stopping, move |stream| {
        let (shared, until) = (shared.clone(), until.clone());
        with_calls(stream.connection().clone(), move |executor| {
            handle(stream, executor, shared, until)
        })
    })
    .await;
}

async fn connection(
    stream: Stream,
    executor: CallExecutor,
    frontend: Arc<Frontend>,
    mut stopping: watch::Receiver<bool>,
) {
    let Some(stream) =
        Box::pin(wrong_port::refuse_http(stream, &frontend.addresses, &mut stopping)).await
    else {
        return;
    };
    let counted = stream.connection().clone();
    let (client, peers) = (counted.client().clone(), frontend.node.peers.clone());
    let keep_alive = counted.keep_alive();
    let caller = Caller::Client(stream.peer(), counted.client().clone());
    let multiplexer = Arc::new(Multiplexer {
        frontend: frontend.clone(),
        caller: caller.clone(),
        connection: counted.clone(),
        executor: executor.clone(),
        permits: Arc::new(Semaphore::new(STREAMS_MAX as usize)),
    });
    let mut builder = hyper::server::conn::http2::Builder::new(executor);
    builder
        .timer(TokioTimer::new())
        .auto_date_header(false)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEADERS_MAX)
        .initial_stream_window_size(stream_window())
        .initial_connection_window_size(CONNECTION_WINDOW)
        .keep_alive_interval(keep_alive.ping_after)
        .keep_alive_timeout(keep_alive.ping_timeout)
        // Calls that clients cancel are counted in `connections`, which recognises a worker that shuts down.
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        .max_local_error_reset_streams(10_000);
    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        // Boxed, because the future is large and hyper moves it several times before it runs.
        let call = if request.uri().path() == multiplex::PATH {
            multiplexer.clone().serve(request).boxed()
        } else {
            super::service::serve(frontend.clone(), caller.clone(), counted.clone(), request)
                .boxed()
        };
        async move { Ok::<_, Infallible>(call.await) }
    });
    let stream = Gathering::new(stream);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream.clone()), service));
    let is_old = async {
        tokio::time::sleep(keep_alive.random_age()).await;
        client.may_retire().await;
    };
    let retires = async {
        match &peers {
            Some(peers) => {
                tokio::select! { () = is_old => {}, () = peers.clients_sent_away() => {} }
            }
            None => is_old.await,
        }
    };
    let grace = tokio::select! {
        ended = drive(connection.as_mut(), &stream) => {
            // Disconnected clients are normal.
            if let Err(error) = ended {
                tracing::debug!(%error, "a connection ended with an error");
            }
            return;
        }
        _ = stopping.wait_for(|stopping| *stopping) => STOP_GRACE,
        () = retires => {
            client.retire();
            keep_alive.age_grace
        }
    };
    connection.as_mut().graceful_shutdown();
    tokio::select! {
        _ = drive(connection.as_mut(), &stream) => {}
        () = tokio::time::sleep(grace) => {}
        _ = async {
            let _ = stopping.wait_for(|stopping| *stopping).await;
            tokio::time::sleep(STOP_GRACE).await;
        } => {}
    }
}

/// Runs a connection to its end, and sends what it has written each time before it waits.
async fn drive(
    mut connection: Pin<&mut impl Future<Output = hyper::Result<()>>>,
    stream: &Gathering<Stream>,
) -> io::Result<()> {
    poll_fn(|context| match (connection.as_mut().poll(context), stream.poll_send(context)) {
        (Poll::Pending, Poll::Ready(Err(error))) => Poll::Ready(Err(error)),
        (ended, _) => ended.map_err(io::Error::other),
    })
    .await
}
