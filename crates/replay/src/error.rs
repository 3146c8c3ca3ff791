//! Why a check is incomplete.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use text::duration::precise;

pub(crate) type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("{text}")]
    Call { code: tonic::Code, text: String },
    #[error("{}: {cause}", path.display())]
    File { path: PathBuf, cause: io::Error },
    #[error("{} is no history: {cause}; use a file of --save, or of `temporal workflow show --output json`", path.display())]
    NoHistory { path: PathBuf, cause: String },
    #[error("{} has no .json file", .0.display())]
    NoFiles(PathBuf),
    #[error(
        "nothing was checked: {polled} has no runs, though the check found {others}; to accept an empty queue of a server, name it with --task-queue"
    )]
    OnlyElsewhere { polled: String, others: String },
    #[error("--query matches no run at all; if it is not mistyped, --task-queue accepts that")]
    NoMatch,
    #[error("the history of {workflow_id} cannot be used: {cause}")]
    BadHistory { workflow_id: String, cause: String },
    #[error("the stand-in cannot listen at {address}: {cause}")]
    Listen { address: SocketAddr, cause: io::Error },
    #[error("the worker {program:?} cannot be started: {cause}")]
    Start { program: String, cause: io::Error },
    #[error("the worker has ended before the check was complete ({0})")]
    Ended(ExitStatus),
    #[error(
        "no worker has connected to {address} within {}; it must take that address from TEMPORAL_ADDRESS, and --timeout gives it more time",
        precise(*.timeout)
    )]
    NotConnected { address: SocketAddr, timeout: Duration },
    #[error(
        "the worker uses TLS, but the stand-in speaks plain text; turn TLS off in the worker if TEMPORAL_TLS is false"
    )]
    Tls,
    #[error("the worker has connected, but has not polled for workflow tasks within {}", precise(*.0))]
    NoPoll(Duration),
    #[error("the worker has not polled the task queue {queue:?} within {}", precise(*.timeout))]
    QueueNotPolled { queue: String, timeout: Duration },
    #[error(
        "the worker polls the namespace {theirs:?}, but the check is for {ours:?}; name the worker's with --namespace"
    )]
    OtherNamespace { theirs: String, ours: String },
    #[error(
        "the worker has not answered for {workflow_id} within {}; it may hang or have ended, and --timeout gives it more time",
        precise(*.timeout)
    )]
    NoAnswer { workflow_id: String, timeout: Duration },
    #[error(
        "the worker has dropped a recorded signal, so its run may wait for ever. If the old code drops it too, use --allow-lost-signal. It said: {0}"
    )]
    DroppedSignal(String),
    #[error("a signal has interrupted the check")]
    Interrupted,
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |cause| Self::File { path: path.to_owned(), cause }
    }

    /// Whether the worker's output may explain it.
    pub(crate) fn is_about_worker(&self) -> bool {
        use Error::{Ended, NoAnswer, NoPoll, NotConnected, QueueNotPolled};
        matches!(
            self,
            Ended(_) | NotConnected { .. } | NoPoll(_) | QueueNotPolled { .. } | NoAnswer { .. }
        )
    }
}
