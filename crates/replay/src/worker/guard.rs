//! Notices a worker that has the server's address in its code, and so would deploy itself. It reads Linux's `/proc`, and finds
//! nothing on other systems.

use std::collections::HashSet;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use platform::processes::ProcessTree;

/// The intervals between looks. A program that has called the stand-in may still have a second connection.
pub(super) const AT_START: Duration = Duration::from_millis(5);
pub(super) const LATER: Duration = Duration::from_millis(250);

pub(super) struct Guard {
    server: Vec<SocketAddr>,
}

impl Guard {
    pub(super) async fn new(server: &str, stand_in: SocketAddr) -> Self {
        let server = server.split_once("://").map_or(server, |(_, address)| address);
        let addresses = tokio::net::lookup_host(server.trim_end_matches('/')).await;
        Self { server: addresses.into_iter().flatten().filter(|it| *it != stand_in).collect() }
    }

    /// Returns when a process of this tree has a connection to the server.
    pub(super) async fn connection_of(&self, tree: &ProcessTree, interval: Duration) -> SocketAddr {
        let mut examined = HashSet::new();
        loop {
            let mut connections = self.connections();
            connections.retain(|(_, inode)| examined.insert(inode.clone()));
            if !connections.is_empty() {
                let sockets = sockets_of(tree);
                if let Some((address, _)) =
                    connections.iter().find(|(_, inode)| sockets.contains(inode))
                {
                    return *address;
                }
            }
            tokio::time::sleep(interval).await;
        }
    }

    /// All connections of this machine to the server, with the inodes of their sockets.
    fn connections(&self) -> Vec<(SocketAddr, String)> {
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"]
            .map(|it| fs::read_to_string(it).unwrap_or_default());
        let rows = tables.iter().flat_map(|table| table.lines()).filter_map(connection);
        rows.filter(|(remote, _)| self.server.contains(remote)).collect()
    }
}

/// The remote address and the inode in a row. An address is written as words of 32 bits, in the machine's byte order.
fn connection(row: &str) -> Option<(SocketAddr, String)> {
    let mut columns = row.split_whitespace();
    let (host, port) = columns.nth(2)?.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..host.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(host.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some((SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?), columns.nth(6)?.to_owned()))
}

fn sockets_of(tree: &ProcessTree) -> HashSet<String> {
    let members = tree.members().into_iter();
    let files = members.flat_map(|id| fs::read_dir(format!("/proc/{id}/fd"))).flatten().flatten();
    let targets = files.filter_map(|file| fs::read_link(file.path()).ok());
    targets
        .filter_map(|it| Some(it.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned()))
        .collect()
}
