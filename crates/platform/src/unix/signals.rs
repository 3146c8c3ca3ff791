//! The signals that this process receives. Once one is watched, it no longer ends the process. Each function needs a runtime.

use std::io;

use tokio::signal::unix::{SignalKind, signal};

pub struct Signal(tokio::signal::unix::Signal);

impl Signal {
    /// Ctrl-C.
    pub fn interrupt() -> io::Result<Self> {
        signal(SignalKind::interrupt()).map(Self)
    }

    pub fn terminate() -> io::Result<Self> {
        signal(SignalKind::terminate()).map(Self)
    }

    /// The terminal has closed, or a supervisor asks for a reload.
    pub fn hangup() -> io::Result<Self> {
        signal(SignalKind::hangup()).map(Self)
    }

    pub fn user_defined2() -> io::Result<Self> {
        signal(SignalKind::user_defined2()).map(Self)
    }

    /// `None` if no more can come.
    pub async fn recv(&mut self) -> Option<()> {
        self.0.recv().await
    }
}

/// When a file reaches the process's limit on file sizes, the write must fail as on a full disk. By default, the system
/// sends a signal that ends the process. Tokio's handler replaces that default for good, so the receiver can be dropped.
pub fn survive_file_size_limits() -> io::Result<()> {
    signal(SignalKind::from_raw(nix::libc::SIGXFSZ)).map(drop)
}
