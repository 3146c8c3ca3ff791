//! Keeps the worker from the real server: its connections to that go to the stand-in (docs/reference/replay.md#isolation).

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use platform::sandbox::Sandbox;

/// Many unrelated hosts use these ports, and an address without a port has one of them.
const WEB_PORTS: [u16; 2] = [80, 443];

pub(crate) struct Isolation {
    pub(super) sandbox: Sandbox,
    has_connected: Arc<AtomicBool>,
}

impl Isolation {
    /// `other_ports` are those at which the server says that it listens.
    pub(crate) fn new(server: &str, other_ports: &[u16], stand_in: SocketAddr) -> io::Result<Self> {
        let server = RealServer::new(server, other_ports);
        let has_connected = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&has_connected);
        let sandbox = Sandbox::new(move |address| {
            let is_redirected = address != stand_in && server.is_at(address);
            seen.fetch_or(is_redirected || address.port() == stand_in.port(), Ordering::Relaxed);
            is_redirected.then_some(stand_in)
        })?;
        Ok(Self { sandbox, has_connected })
    }

    pub(crate) fn refusals(&self) -> Vec<String> {
        self.sandbox.refusals()
    }

    /// Whether a process in the sandbox has connected to the stand-in. A worker that a daemon starts, as Docker's does, is outside.
    pub(crate) fn has_worker(&self) -> bool {
        self.has_connected.load(Ordering::Relaxed)
    }
}

struct RealServer {
    host: String,
    /// What the host resolved to at the start.
    addresses: Vec<IpAddr>,
    /// It counts on every host, because other nodes and forwarded ports have it, too.
    own_port: Option<u16>,
    /// They count on the server's host.
    ports: Vec<u16>,
}

impl RealServer {
    fn new(address: &str, other_ports: &[u16]) -> Self {
        let uri: http::Uri = address.parse().unwrap_or_default();
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let ports = uri.port_u16().map_or(WEB_PORTS.to_vec(), |port| vec![port]);
        Self {
            addresses: resolve(&host).collect(),
            host,
            own_port: uri.port_u16().filter(|port| !WEB_PORTS.contains(port)),
            ports: [&ports, other_ports].concat(),
        }
    }

    fn is_at(&self, address: SocketAddr) -> bool {
        self.own_port == Some(address.port())
            || (self.ports.contains(&address.port()) && self.has_host(address.ip()))
    }

    /// The name is resolved again, because the addresses of a load balancer change.
    fn has_host(&self, ip: IpAddr) -> bool {
        let mut addresses = self.addresses.iter().copied().chain(resolve(&self.host));
        addresses.any(|known| known == ip || (is_local(known) && is_local(ip)))
    }
}

fn resolve(host: &str) -> impl Iterator<Item = IpAddr> + use<> {
    (host, 0).to_socket_addrs().into_iter().flatten().map(|it| it.ip().to_canonical())
}

/// Only an address of this machine can be bound.
fn is_local(ip: IpAddr) -> bool {
    ip.is_loopback() || UdpSocket::bind((ip, 0)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::RealServer;

    fn is_at(server: &str, address: &str) -> bool {
        RealServer::new(server, &[7243]).is_at(address.parse().unwrap())
    }

    #[test]
    fn the_port_of_the_address_counts_on_every_host() {
        assert!(is_at("localhost:7233", "127.0.0.9:7233"));
        assert!(is_at("http://[::1]:7233/", "203.0.113.5:7233"));
        assert!(!is_at("127.0.0.1:7233", "127.0.0.1:5432"));
    }

    #[test]
    fn web_ports_and_other_ports_count_on_the_servers_host() {
        assert!(is_at("203.0.113.5:443", "203.0.113.5:443"));
        assert!(is_at("203.0.113.5", "203.0.113.5:443"));
        assert!(!is_at("203.0.113.5:443", "203.0.113.6:443"));
        assert!(is_at("127.0.0.1:7233", "[::1]:7243"));
        assert!(!is_at("203.0.113.5:7233", "127.0.0.1:7243"));
    }
}
