//! The ports for clients. They stay open while a node waits or starts again, so that probes and clients always get an answer.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::Arc;

use net::tls::Tls;

use crate::config::Dev;
use crate::error::ProcessError;
use crate::server::Ports;

pub(super) struct Sockets {
    kept: SharedSockets,
    pub(super) addresses: Addresses,
}

/// Handles of the sockets that belong to no runtime. A port closes with its last handle.
pub(super) struct SharedSockets {
    grpc: TcpListener,
    http: TcpListener,
    ui: Option<TcpListener>,
    metrics: Option<TcpListener>,
}

/// Where the server listens.
pub(super) struct Addresses {
    pub(super) grpc: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) ui: Option<SocketAddr>,
    pub(super) tls: Option<Arc<Tls>>,
}

impl Sockets {
    pub(super) async fn open(dev: &Dev) -> Result<Self, ProcessError> {
        // The server reads the files, too, but a wrong one must not leave a new database behind.
        let tls = dev.tls.options().map(Tls::open).transpose()?;
        let grpc = bind(dev.ip, dev.port, "--port").await?;
        let (http_port, is_set) = dev.http_port();
        let http = bind_default(dev.ip, http_port, is_set, "--http-port").await?;
        let ui = match dev.ui() {
            Some((ip, port, is_set)) => Some(bind_default(ip, port, is_set, "--ui-port").await?),
            None => None,
        };
        let metrics = match dev.metrics_port() {
            Some(port) => Some(bind(dev.ip, port, "--metrics-port").await?),
            None => None,
        };
        Self::keep(Ports { grpc, http, ui, metrics }, tls).map_err(ProcessError::PortUnusable)
    }

    fn keep(Ports { grpc, http, ui, metrics }: Ports, tls: Option<Arc<Tls>>) -> io::Result<Self> {
        let addresses = Addresses {
            grpc: grpc.local_addr()?,
            http: http.local_addr()?,
            ui: ui.as_ref().map(|ui| ui.local_addr()).transpose()?,
            tls,
        };
        let kept = SharedSockets {
            grpc: grpc.into_std()?,
            http: http.into_std()?,
            ui: ui.map(|ui| ui.into_std()).transpose()?,
            metrics: metrics.map(|metrics| metrics.into_std()).transpose()?,
        };
        Ok(Self { kept, addresses })
    }

    pub(super) fn share(&self) -> Result<SharedSockets, ProcessError> {
        let share = |socket: &TcpListener| socket.try_clone().map_err(ProcessError::PortUnusable);
        let SharedSockets { grpc, http, ui, metrics } = &self.kept;
        Ok(SharedSockets {
            grpc: share(grpc)?,
            http: share(http)?,
            ui: ui.as_ref().map(share).transpose()?,
            metrics: metrics.as_ref().map(share).transpose()?,
        })
    }

    /// For a server on the current runtime.
    pub(super) fn ports(&self) -> Result<Ports, ProcessError> {
        self.share()?.into_ports().map_err(ProcessError::PortUnusable)
    }
}

impl SharedSockets {
    /// For the current runtime.
    pub(super) fn into_ports(self) -> io::Result<Ports> {
        let register = |socket: TcpListener| {
            // Windows does not promise that a clone keeps this mode.
            socket.set_nonblocking(true)?;
            tokio::net::TcpListener::from_std(socket)
        };
        Ok(Ports {
            grpc: register(self.grpc)?,
            http: register(self.http)?,
            ui: self.ui.map(register).transpose()?,
            metrics: self.metrics.map(register).transpose()?,
        })
    }
}

/// The cluster port. It closes with each membership, so that peers notice at once.
pub(super) async fn bind_for_peers(dev: &Dev) -> Result<tokio::net::TcpListener, ProcessError> {
    let (port, is_chosen) = dev.cluster.port(dev.port);
    // A firewall between machines would not let the peers reach any other port.
    bind_default(dev.ip, port, is_chosen || !dev.ip.is_loopback(), "--cluster-port").await
}

async fn bind(
    ip: IpAddr,
    port: u16,
    flag: &'static str,
) -> Result<tokio::net::TcpListener, ProcessError> {
    tokio::net::TcpListener::bind((ip, port)).await.map_err(|cause| match cause.kind() {
        io::ErrorKind::AddrInUse => ProcessError::PortInUse { ip, port, flag },
        _ => ProcessError::PortNotOpened { ip, port, flag, cause },
    })
}

/// A port that the user has chosen must be free. Instead of a default one, any free port will do.
async fn bind_default(
    ip: IpAddr,
    port: u16,
    is_set: bool,
    flag: &'static str,
) -> Result<tokio::net::TcpListener, ProcessError> {
    match bind(ip, port, flag).await {
        Err(_) if !is_set => bind(ip, 0, flag).await,
        bound => bound,
    }
}
