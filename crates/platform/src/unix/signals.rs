//! The signals that this process receives. Once one is watched, it no longer ends the process. Each function needs a runtime.

use std::io;
use std::mem::MaybeUninit;

use nix::libc;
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

    pub fn quit() -> io::Result<Self> {
        signal(SignalKind::quit()).map(Self)
    }

    pub fn user_defined2() -> io::Result<Self> {
        signal(SignalKind::user_defined2()).map(Self)
    }

    /// `None` if no more can come.
    pub async fn recv(&mut self) -> Option<()> {
        self.0.recv().await
    }
}

/// Whether the process was started with `nohup`. Ask before [`Signal::hangup`], which ends that.
#[expect(unsafe_code, reason = "nix can only read an action by replacing it")]
pub fn ignores_hangups() -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: without a new action, the call only writes the present one, which is read only after a success.
    unsafe {
        libc::sigaction(libc::SIGHUP, std::ptr::null(), action.as_mut_ptr()) == 0
            && action.assume_init_ref().sa_sigaction == libc::SIG_IGN
    }
}

/// When a file reaches the process's limit on file sizes, the write must fail as on a full disk. By default, the system
/// sends a signal that ends the process. Tokio's handler replaces that default for good, so the receiver can be dropped.
pub fn survive_file_size_limits() -> io::Result<()> {
    signal(SignalKind::from_raw(libc::SIGXFSZ)).map(drop)
}
