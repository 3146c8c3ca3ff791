//! Finds out whether a connection has a backend of its own.
//!
//! At the login, the database announces the id of the backend's process, for requests to cancel. A pooler does not know yet
//! which backends will serve the client, so it invents the id. The answer depends neither on its mode nor on its load.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use tokio_postgres::{Client, SimpleQueryMessage};

use crate::postgres::failure::Failure;
use crate::sync::lock;

pub(super) struct Backend {
    /// Whether it is the one that was announced at the login.
    pub(super) is_own: bool,
    pub(super) is_standby: bool,
    /// Its current role, quoted, if that may use the schema and the role of the login may not. A pooler may set one on each
    /// backend, as PgBouncer does with `connect_query`.
    pub(super) needed_role: Option<String>,
}

impl Backend {
    /// This leaves nothing behind on the backend.
    pub(super) async fn of(client: &Client, schema: &str) -> Result<Self, Failure> {
        let ask = format!(
            "SELECT pg_catalog.pg_backend_pid(), pg_catalog.pg_is_in_recovery(), \
             (SELECT pg_catalog.quote_ident(current_user) FROM pg_catalog.pg_namespace \
             WHERE nspname = '{schema}' AND pg_catalog.has_schema_privilege(oid, 'USAGE') \
             AND NOT pg_catalog.has_schema_privilege(session_user, oid, 'USAGE'))"
        );
        let announced = announced_id(client).await?.map(|id| id.to_string());
        let messages = client.simple_query(&ask).await?;
        let column = |index: usize| {
            messages.iter().find_map(|message| match message {
                SimpleQueryMessage::Row(row) => row.try_get(index).ok()?,
                _ => None,
            })
        };
        let is_own = announced.is_some_and(|id| column(0) == Some(&*id));
        let needed_role = column(2).map(str::to_owned);
        Ok(Self { is_own, is_standby: column(1) == Some("t"), needed_role })
    }
}

/// The driver shows the id only in a request to cancel. This one goes into a buffer, and never to the database.
async fn announced_id(client: &Client) -> Result<Option<i32>, Failure> {
    let recorder = Recorder::default();
    client.cancel_token().cancel_query_raw(recorder.clone(), Unencrypted).await?;
    let request = lock(&recorder.0);
    // It ends with the id and a secret, of four bytes each.
    let id = request.last_chunk::<8>().and_then(|end| end.first_chunk::<4>());
    Ok(id.copied().map(i32::from_be_bytes))
}

/// Keeps what is written to it, and agrees to a request for TLS.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Vec<u8>>>);

impl AsyncRead for Recorder {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut &b"S"[..]).poll_read(context, buffer)
    }
}

impl AsyncWrite for Recorder {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        lock(&self.0).extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl TlsStream for Recorder {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

/// Stands in for TLS, so that the [`Recorder`] can read the request of a connection that has TLS.
struct Unencrypted;

impl TlsConnect<Recorder> for Unencrypted {
    type Stream = Recorder;
    type Error = Infallible;
    type Future = Ready<Result<Recorder, Infallible>>;

    fn connect(self, stream: Recorder) -> Self::Future {
        ready(Ok(stream))
    }
}
