//! A `connect` of another process, while the kernel holds it.

use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::fs::FileExt as _;

use nix::errno::Errno;
use nix::libc::{self, seccomp_notif};
use socket2::{Domain, Socket, Type};

use super::seccomp::{Listener, Verdict};

pub(super) struct Connect<'a> {
    listener: &'a Listener,
    notification: &'a seccomp_notif,
}

impl<'a> Connect<'a> {
    pub(super) fn new(listener: &'a Listener, notification: &'a seccomp_notif) -> Self {
        Self { listener, notification }
    }

    /// `None` unless it is one of IPv4 or IPv6.
    pub(super) fn address(&self) -> io::Result<Option<SocketAddr>> {
        let [_, pointer, length, ..] = self.notification.data.args;
        let mut bytes = vec![0; size_of::<libc::sockaddr_in6>().min(length as u32 as usize)];
        let memory = File::open(format!("/proc/{}/mem", self.notification.pid))?;
        memory.read_exact_at(&mut bytes, pointer)?;
        Ok(parse(&bytes))
    }

    /// Connects the caller's own socket, so that its options and its place in an epoll set stay.
    pub(super) fn redirect(&self, to: SocketAddr) -> io::Result<Verdict> {
        let socket = self.socket()?;
        // A resolver connects datagram sockets to sort its results.
        if socket.r#type()? != Type::STREAM {
            return Ok(Verdict::Continue);
        }
        let ip = match to.ip() {
            IpAddr::V4(ip) if socket.domain()? == Domain::IPV6 => {
                // It fails for a socket that is bound, and then the connection may fail, too.
                let _ = socket.set_only_v6(false);
                IpAddr::V6(ip.to_ipv6_mapped())
            }
            ip => ip,
        };
        Ok(match socket.connect(&SocketAddr::new(ip, to.port()).into()) {
            Ok(()) => Verdict::Succeed,
            Err(cause) => Verdict::Fail(cause.raw_os_error().unwrap_or(libc::ECONNREFUSED)),
        })
    }

    #[expect(unsafe_code, reason = "the standard library has no pidfd")]
    fn socket(&self) -> io::Result<Socket> {
        // SAFETY: each of these calls returns an error, or a descriptor that nothing else owns.
        let own =
            |result| Errno::result(result).map(|it| unsafe { OwnedFd::from_raw_fd(it as RawFd) });
        let process = self.process()?;
        // SAFETY: it takes only integers.
        let process = own(unsafe { libc::syscall(libc::SYS_pidfd_open, process, 0) })?;
        if !self.listener.holds(self.notification) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let [socket, ..] = self.notification.data.args;
        // SAFETY: it takes only integers.
        let copy = unsafe { libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), socket, 0) };
        Ok(own(copy)?.into())
    }

    /// A notification names a thread.
    fn process(&self) -> io::Result<libc::pid_t> {
        let status = fs::read(format!("/proc/{}/status", self.notification.pid))?;
        let status = String::from_utf8_lossy(&status);
        let id = status.lines().find_map(|line| line.strip_prefix("Tgid:")?.trim().parse().ok());
        id.ok_or_else(|| io::ErrorKind::InvalidData.into())
    }
}

/// Reads a `sockaddr_in` or a `sockaddr_in6`.
fn parse(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let ip = match i32::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET => IpAddr::from(*rest.first_chunk::<4>()?),
        // The flow label comes first.
        libc::AF_INET6 => IpAddr::from(*rest.get(4..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*port)))
}
