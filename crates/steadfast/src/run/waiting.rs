//! Answers on the ports while the node does not work. It has a runtime of its own, because each start of the node has a new one.

use std::sync::Arc;

use api::waiting::Reason;
use clock::SystemClock;
use futures_util::future::{join, join_all};
use net::tls::{Tls, TlsPort};
use rpc::connections::{Connections, Listener, connections_max};
use tokio::sync::watch;

use super::sockets::{SharedSockets, Sockets};
use crate::error::ProcessError;
use crate::server::Ports;

/// When this is dropped, it accepts no more connections, and closes those that it has.
pub(super) struct Waiting {
    reason: watch::Sender<Reason>,
    stopping: watch::Sender<bool>,
}

impl Waiting {
    pub(super) fn begin(sockets: &Sockets, reason: Reason) -> Result<Self, ProcessError> {
        let (reason, reasons) = watch::channel(reason);
        let (stopping, is_stopping) = watch::channel(false);
        let (shared, tls) = (sockets.share()?, sockets.addresses.tls.clone());
        let work = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let served =
                runtime.and_then(|it| it.block_on(serve(shared, tls, reasons, is_stopping)));
            if let Err(error) = served {
                tracing::warn!(%error, "the ports do not answer while this node waits");
            }
        };
        let thread = std::thread::Builder::new().name("waiting".to_owned()).spawn(work);
        thread.map_err(ProcessError::Threads)?;
        Ok(Self { reason, stopping })
    }

    pub(super) fn explain(&self, reason: Reason) {
        self.reason.send_replace(reason);
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.stopping.send_replace(true);
    }
}

async fn serve(
    sockets: SharedSockets,
    tls: Option<Arc<Tls>>,
    reason: watch::Receiver<Reason>,
    stopping: watch::Receiver<bool>,
) -> std::io::Result<()> {
    let Ports { grpc, http, ui, metrics } = sockets.into_ports()?;
    if let Some(tls) = &tls {
        // The files may have changed while the node worked.
        tls.reload();
        tokio::spawn(Arc::clone(tls).watch());
    }
    let connections = Connections::new(connections_max(), Arc::new(SystemClock::default()));
    let http = [(TlsPort::Http, Some(http)), (TlsPort::Ui, ui), (TlsPort::Metrics, metrics)];
    let http = join_all(http.into_iter().filter_map(|(port, socket)| {
        let (listener, connections) =
            (Listener::new(socket?, port, tls.as_ref()), connections.clone());
        Some(http_port::waiting::serve(
            listener,
            port,
            reason.clone(),
            connections,
            stopping.clone(),
        ))
    }));
    let grpc = Listener::new(grpc, TlsPort::Grpc, tls.as_ref());
    join(http, api::waiting::serve(grpc, reason, connections, stopping)).await;
    Ok(())
}
